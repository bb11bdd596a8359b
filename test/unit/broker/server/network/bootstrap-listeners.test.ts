import { Kafka, logLevel } from 'kafkajs';
import { describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type { EndPoint } from '../../../../../src/common/config/listeners.ts';
import { BootstrapListeners } from '../../../../../src/broker/server/network/bootstrap-listeners.ts';
import { freePort } from '../../../../support/processes/free-ports.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';

const LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';

function kafka(port: number, password: string): Kafka {
  return new Kafka({
    brokers: [`127.0.0.1:${port}`],
    sasl: { mechanism: 'plain', username: 'alice', password },
    retry: { retries: 0 },
    logLevel: logLevel.NOTHING,
  });
}

describe('a port for bootstrapping', () => {
  test('has the logins of its listener, and clients are told the port of that', async () => {
    const port = await freePort();
    const broker = await TestBroker.start({
      properties: {
        listeners: 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
        // So a client is told the address that it has dialled, but for the port.
        'advertised.listeners': 'auto',
        'bootstrap.listeners': `CLIENTS://127.0.0.1:${port}`,
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
        'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.clients.plain.sasl.jaas.config': `${LOGIN} user_alice="a secret";`,
      },
    });
    try {
      const admin = kafka(port, 'a secret').admin();
      await admin.connect();
      const { brokers } = await admin.describeCluster();
      expect(brokers).toEqual([{ nodeId: 1, host: '127.0.0.1', port: broker.portOf('CLIENTS') }]);
      await admin.disconnect();
      await expect(kafka(port, 'another').admin().connect()).rejects.toThrow(/authentication/i);
    } finally {
      await broker.close();
    }
  });

  test('that another process has is taken over when it is free', async () => {
    const runtime = new ManualRuntime();
    const logger = new MemoryLogger();
    let isTaken = true;
    let closed = 0;
    const listeners = new BootstrapListeners(runtime, logger, {
      listenToo: async (_name, { port }) => {
        if (isTaken) throw Object.assign(new Error('taken'), { code: 'EADDRINUSE' });
        return { port, close: async () => void closed++ };
      },
    });
    const endPoint: EndPoint = {
      listenerName: 'PLAINTEXT',
      securityProtocol: 'PLAINTEXT',
      host: '',
      port: 9092,
    };
    await listeners.open([endPoint]);
    await runtime.pass(5_000);
    expect(logger.entries.map(({ message }) => message)).toEqual([
      'another process has a port for bootstrapping, which this one takes when it is free',
    ]);
    isTaken = false;
    await runtime.pass(1_000);
    expect(logger.entries.at(-1)?.message).toBe('listening for clients that bootstrap');
    await listeners.close();
    expect([closed, runtime.pendingTimers]).toEqual([1, 0]);
  });
});
