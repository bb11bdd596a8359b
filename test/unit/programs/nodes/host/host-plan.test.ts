import { describe, expect, test } from 'vitest';
import { loadKafkaConfig } from '../../../../../src/common/config/loader/config-loader.ts';
import type { KafkaConfig } from '../../../../../src/common/config/kafka-config.ts';
import { parsePropertiesFile } from '../../../../../src/common/config/properties/properties-file.ts';
import { planHost } from '../../../../../src/programs/nodes/host/host-plan.ts';

const FILE = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=localhost:9093
log.dirs=/disk/a/node-1,/disk/b/node-1
`;

function load(text: string, overrides: readonly string[] = []): KafkaConfig {
  const pairs = overrides.map((each): [string, string] => {
    const equals = each.indexOf('=');
    return [each.slice(0, equals), each.slice(equals + 1)];
  });
  const file = parsePropertiesFile('server.properties', Buffer.from(text));
  return loadKafkaConfig({ file, overrides: pairs, workingDirectory: '/srv', hostName: 'host.example' })
    .config;
}

/** Each broker's configuration as it would start with it. */
function hostOf(text: string, count: number): KafkaConfig[] {
  return planHost(load(text), count).map(overrides => load(text, overrides));
}

describe('the brokers of a host', () => {
  test('do not join the quorum with the first one', () => {
    const key = 'controller.quorum.auto.join.enable';
    expect(hostOf(`${FILE}${key}=true\n`, 2).map(config => config.boolean(key))).toEqual([true, false]);
  });

  test('are the node of the file, and brokers whose ids, ports and directories count up from its own', () => {
    const brokers = hostOf(FILE, 3);
    expect(brokers.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3]);
    expect(brokers.map(({ processRoles }) => [...processRoles])).toEqual([
      ['broker', 'controller'],
      ['broker'],
      ['broker'],
    ]);
    expect(brokers.map(({ listeners }) => listeners.map(({ port }) => port))).toEqual([
      [9092, 9093],
      [9094],
      [9095],
    ]);
    expect(brokers[2]!.logDirs).toEqual(['/disk/a/node-1-3', '/disk/b/node-1-3']);
  });

  test('stay the same when others are added', () => {
    expect(planHost(load(FILE), 8).slice(1, 4).map(withoutLimits)).toEqual(
      planHost(load(FILE), 4).slice(1).map(withoutLimits),
    );
  });

  test('are one broker as the file has it on a machine with one core', () => {
    expect(planHost(load(FILE), 1)).toEqual([[]]);
  });

  test('tell clients ports that count up in the same way', () => {
    const text = `${FILE.replace('PLAINTEXT://:9092', 'IN://:9092,OUT://:9094')}
listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=IN
advertised.listeners=IN://10.0.0.1:9092,OUT://[2001:db8::1]:29094
`;
    const second = hostOf(text, 2)[1]!;
    expect(second.listeners.map(({ port }) => port)).toEqual([9095, 9096]);
    expect(second.advertisedListeners.map(({ host, port }) => [host, port])).toEqual([
      ['10.0.0.1', 9095],
      ['2001:db8::1', 29096],
    ]);
  });

  test('share the limits of the host', () => {
    const brokers = hostOf(
      `${FILE}max.connections=1000\nlog.cleaner.threads=4\nqueued.max.request.bytes=800\n`,
      4,
    );
    expect(brokers.map(config => config.long('queued.max.request.bytes'))).toEqual([200, 200, 200, 200]);
    expect(brokers.map(config => config.int('max.connections'))).toEqual([250, 250, 250, 250]);
    expect(brokers.map(config => config.int('log.cleaner.threads'))).toEqual([1, 1, 1, 1]);
    expect(brokers.map(config => config.long('log.cleaner.dedupe.buffer.size'))).toEqual(
      Array.from({ length: 4 }, () => 134_217_728 / 4),
    );
    expect(brokers.map(config => config.int('max.connections.per.ip'))).toEqual(
      Array.from({ length: 4 }, () => 2_147_483_647),
    );
  });

  test('share limits of listeners and of the cleaner, and count the free space of the disk together', () => {
    const limits = `listener.name.plaintext.max.connections=100
log.cleaner.io.max.bytes.per.second=1000000
log.cleaner.dedupe.buffer.size=8589934592
max.connections=0
log.dirs.min.free.bytes=1000000
`;
    for (const config of hostOf(FILE + limits, 4)) {
      expect(config.listenerInt('PLAINTEXT', 'max.connections')).toBe(25);
      expect(config.double('log.cleaner.io.max.bytes.per.second')).toBe(250_000);
      expect(config.long('log.cleaner.dedupe.buffer.size')).toBe(2_147_483_648);
      expect(config.int('max.connections')).toBe(0);
      expect(config.long('log.dirs.min.free.bytes')).toBe(1_000_000);
    }
  });

  test('have ports for metrics of their own, and the ones for bootstrapping together', () => {
    const brokers = hostOf(`${FILE}metrics.listener=9094\nbootstrap.listeners=PLAINTEXT://:9095\n`, 3);
    expect(brokers.map(({ metricsListener }) => metricsListener)).toEqual([
      { host: '127.0.0.1', port: 9094 },
      { host: '127.0.0.1', port: 9097 },
      { host: '127.0.0.1', port: 9099 },
    ]);
    expect(brokers.map(({ brokerListeners: [first] }) => first!.port)).toEqual([9092, 9096, 9098]);
    for (const { bootstrapListeners } of brokers) {
      expect(bootstrapListeners).toMatchObject([{ listenerName: 'PLAINTEXT', port: 9095 }]);
    }
  });

  test.each([
    [
      'a controller alone',
      FILE.replace('broker,controller', 'controller').replace('PLAINTEXT://:9092,', ''),
      'needs a broker',
    ],
    [
      'the id of another voter',
      FILE.replace(
        'controller.quorum.bootstrap.servers=localhost:9093',
        'controller.quorum.voters=1@a:9093,2@b:9093',
      ),
      'Leave room between the ids',
    ],
    ['no port left', FILE.replace(':9092', ':65535'), 'no port left'],
  ])('cannot be with %s', (_what, text, message) => {
    expect(() => planHost(load(text), 2)).toThrow(message);
  });
});

function withoutLimits(overrides: readonly string[]): string[] {
  return overrides.filter(each => !/^(max|log\.cleaner)\./.test(each));
}
