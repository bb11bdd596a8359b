import { describe, expect, test } from 'vitest';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import {
  descriptorLimit,
  descriptorShares,
  openLogFilesMax,
  parseDescriptorLimit,
} from '../../../../../src/broker/server/network/descriptor-limit.ts';
import { listenerLimits } from '../../../../../src/broker/server/network/listener-limits.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const TEXT = `Limit                     Soft Limit           Hard Limit           Units
Max processes             15337                15337                processes
Max open files            1024                 524288               files
Max locked memory         65536                65536                bytes
`;

describe('the limit of open files', () => {
  test('is the soft one of its line', () => {
    expect(parseDescriptorLimit(TEXT)).toBe(1024);
  });

  test('is not known where it is unlimited or missing', () => {
    expect(parseDescriptorLimit(TEXT.replace('1024  ', 'unlimited'))).toBeUndefined();
    expect(parseDescriptorLimit('')).toBeUndefined();
  });

  test.runIf(process.platform === 'linux')('is read from the system', () => {
    expect(descriptorLimit(new NodeRuntime().disk)).toBeGreaterThan(0);
  });
});

describe('the shares of the descriptors', () => {
  function runtimeWith(limit: number, threadsMax = 2): ManualRuntime {
    const runtime = new ManualRuntime();
    runtime.disk.setContent('/proc/self/limits', Buffer.from(TEXT.replace('1024  ', `${limit}  `)));
    Object.assign(runtime.executor, { threadsMax });
    return runtime;
  }

  const CONTROLLER = 'process.roles=controller\nlisteners=C://:9093\n';
  const BROKER = 'process.roles=broker\nlisteners=PLAINTEXT://:9092\ncontroller.quorum.voters=9@other:9093\n';
  const TIER = 'remote.log.storage.system.enable=true\nmetrics.listener=9404\nlog.cleaner.threads=4\n';

  test.each([
    ['both roles', '', 256],
    ['a broker', BROKER, 256],
    ['a controller', CONTROLLER, 256],
    ['a node with a tier and metrics', TIER, 512],
  ])('of %s use the limit and do not exceed it', (_, lines, lowest) => {
    const config = brokerConfig(lines);
    for (let limit = lowest; limit < 2_000_000; limit = Math.ceil(limit * 1.3)) {
      for (const threadsMax of [2, 130]) {
        const runtime = runtimeWith(limit, threadsMax);
        const { fixed, logs, peers } = descriptorShares(runtime, config);
        let total = fixed + logs + peers;
        for (const role of config.processRoles) {
          const { maxConnections, surplusMax } = listenerLimits(runtime, config, role);
          total += maxConnections + surplusMax!;
        }
        expect(total).toBe(limit);
        if (logs > 0) expect(openLogFilesMax(runtime.disk)).toBeLessThan(logs);
      }
    }
  });

  test('leave most of a usual limit to the clients of a broker', () => {
    const runtime = runtimeWith(100_000);
    const { broker } = descriptorShares(runtime, brokerConfig());
    expect([broker.connections > 75_000, openLogFilesMax(runtime.disk)]).toEqual([true, 8_192]);
  });

  test('let a node work with a limit that is too low', () => {
    const { broker, controller, logs } = descriptorShares(runtimeWith(64), brokerConfig());
    expect([broker.connections, controller.connections, logs]).toEqual([16, 16, 16]);
  });

  test('restrict only the open files of the logs if the limit is not known', () => {
    const runtime = new ManualRuntime();
    const { broker, logs } = descriptorShares(runtime, brokerConfig());
    expect([broker.connections, logs, openLogFilesMax(runtime.disk)]).toEqual([Infinity, Infinity, 512]);
  });
});
