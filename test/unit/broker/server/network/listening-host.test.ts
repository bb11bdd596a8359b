import { once } from 'node:events';
import { connect } from 'node:net';
import { networkInterfaces } from 'node:os';
import { expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { listeningHost } from '../../../../../src/broker/server/network/listening-host.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';

test('0.0.0.0 means all interfaces, unless a listener with an IPv6 address has the same port', () => {
  const any = { host: '0.0.0.0', port: 9092 };
  expect(listeningHost(any, [any, { host: '::1', port: 9093 }])).toBe('');
  expect(listeningHost(any, [any, { host: '::1', port: 9092 }])).toBe('0.0.0.0');
  expect(listeningHost({ host: '127.0.0.1', port: 9092 })).toBe('127.0.0.1');
});

test('the listeners at 0.0.0.0 take both families, and an IPv4 client keeps its plain address', async () => {
  const logger = new MemoryLogger();
  const properties = {
    listeners: 'PLAINTEXT://0.0.0.0:0,CONTROLLER://0.0.0.0:0',
    'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
    'metrics.listener': '0.0.0.0:0',
  };
  const broker = await TestBroker.start({ properties, logger });
  const hasIpv6 = Object.values(networkInterfaces()).some(all =>
    all?.some(({ address }) => address === '::1'),
  );
  try {
    for (const host of hasIpv6 ? ['127.0.0.1', '::1'] : ['127.0.0.1']) {
      for (const port of [broker.port, broker.controllerPort, broker.metricsPort]) {
        const socket = connect({ host, port });
        await once(socket, 'connect');
        socket.destroy();
      }
    }
    const socket = connect({ host: '127.0.0.1', port: broker.port });
    await once(socket.end('no request').resume(), 'close');
    expect(JSON.stringify(logger.entries)).toContain(`"127.0.0.1:${broker.port}-127.0.0.1:`);
  } finally {
    await broker.close();
  }
});
