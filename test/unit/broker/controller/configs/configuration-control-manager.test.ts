import { beforeEach, describe, expect, it } from 'vitest';
import { LimitedLogger, silentLogger } from '../../../../../src/common/base/logger.ts';
import {
  ConfigOperation,
  ConfigurationControlManager,
} from '../../../../../src/broker/controller/configs/configuration-control-manager.ts';
import { validateConfigs } from '../../../../../src/broker/controller/configs/config-validation.ts';
import { PolicyChecks } from '../../../../../src/broker/controller/policies.ts';
import { OWN_NODE_FEATURE } from '../../../../../src/broker/metadata/features.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { encodeMetadataRecord } from '../../../../../src/broker/metadata/records/metadata-record-serde.ts';
import { errorName } from '../../../../../src/common/protocol/errors.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { ControllerHarness } from '../support/controller-harness.ts';

const { SET, DELETE, APPEND, SUBTRACT } = ConfigOperation;
const TOPIC = 2;
const BROKER = 4;
const CLIENT_METRICS = 16;
const GROUP = 32;

type Change = [name: string, operation: number, value: string | null];

describe('ConfigurationControlManager', () => {
  let harness: ControllerHarness;
  const alter = async (
    type: number,
    name: string,
    changes: Change[],
    validateOnly = false,
  ): Promise<string> => {
    const configs = changes.map(([key, configOperation, value]) => ({ name: key, configOperation, value }));
    const resources = [{ resourceType: type, resourceName: name, configs }];
    const [result] = await harness.controller.incrementalAlterConfigs({ resources, validateOnly });
    expect(result).toMatchObject({ resourceType: type, resourceName: name });
    expect(result!.errorMessage === null).toBe(result!.errorCode === 0);
    return errorName(result!.errorCode);
  };
  const values = (type: number, name: string) =>
    Object.fromEntries(harness.loader.image().configs.values(type, name));

  beforeEach(async () => {
    harness = await ControllerHarness.started([1]);
    await harness.createTopics('__proto__', 'b');
  });

  it('sets, deletes, appends to and subtracts from keys, beginning with the default of a list', async () => {
    expect(
      await alter(TOPIC, '__proto__', [
        ['retention.ms', SET, '7'],
        ['segment.ms', SET, '8'],
      ]),
    ).toBe('NONE');
    expect(values(TOPIC, '__proto__')).toEqual({ 'retention.ms': '7', 'segment.ms': '8' });
    expect(
      await alter(TOPIC, '__proto__', [
        ['retention.ms', DELETE, null],
        ['cleanup.policy', APPEND, 'compact'],
      ]),
    ).toBe('NONE');
    expect(values(TOPIC, '__proto__')).toEqual({ 'segment.ms': '8', 'cleanup.policy': 'delete,compact' });
    await alter(TOPIC, '__proto__', [['cleanup.policy', APPEND, 'compact,delete']]);
    expect(values(TOPIC, '__proto__')['cleanup.policy']).toBe('delete,compact');
    await alter(TOPIC, '__proto__', [['cleanup.policy', SUBTRACT, 'delete']]);
    expect(values(TOPIC, '__proto__')['cleanup.policy']).toBe('compact');
  });

  it('writes no record for a value that is there already, or for a validation', async () => {
    await alter(TOPIC, 'b', [['retention.ms', SET, '7']]);
    const before = harness.quorum.logEndOffset();
    expect(
      await alter(TOPIC, 'b', [
        ['retention.ms', SET, '7'],
        ['segment.ms', DELETE, null],
      ]),
    ).toBe('NONE');
    expect(await alter(TOPIC, 'b', [['retention.ms', SET, '9']], true)).toBe('NONE');
    expect(await alter(TOPIC, 'b', [])).toBe('NONE');
    expect(harness.quorum.logEndOffset()).toBe(before);
  });

  it('writes a record for the same value of a broker: it reads a keystore again', async () => {
    const change: Change[] = [['log.retention.ms', SET, '1000']];
    for (const name of ['', '1']) {
      expect(await alter(BROKER, name, change)).toBe('NONE');
      const before = harness.quorum.logEndOffset();
      expect(await alter(BROKER, name, change)).toBe('NONE');
      expect(harness.quorum.logEndOffset()).toBe(before + 1);
    }
  });

  it.each([
    [TOPIC, 'b', 'retention.ms', { 'message.format.version': '2.8-IV1', 'segment.bytes': '1000' }],
    [BROKER, '', 'log.retention.ms', { 'log.message.format.version': '2.8', 'a.reporter.url': 'x' }],
    [BROKER, '1', 'log.retention.ms', { 'advertised.listeners': 'A://a:1', 'log.segment.bytes': '1000' }],
  ])(
    'alters resource %i %j, which has values of Apache Kafka 3, by both APIs',
    async (type, name, key, old) => {
      const { quorum } = harness;
      quorum.elect(2);
      for (const [each, value] of Object.entries(old)) {
        const fields = { resourceType: type, resourceName: name, name: each, value };
        quorum.append(encodeMetadataRecord(metadataRecord('ConfigRecord', fields)));
      }
      quorum.commit();
      quorum.elect(1);
      const stored = values(type, name);
      expect(stored).toMatchObject(old);
      expect(await alter(type, name, [[key, SET, '7000']])).toBe('NONE');
      expect(values(type, name)).toEqual({ ...stored, [key]: '7000' });

      const all = { ...stored, [key]: '8000' };
      const configs = Object.entries(all).map(([each, value]) => ({ name: each, value }));
      const resources = [{ resourceType: type, resourceName: name, configs }];
      const results = await harness.controller.legacyAlterConfigs({ resources, validateOnly: false });
      expect(results).toMatchObject([{ errorCode: 0, errorMessage: null }]);
      expect(values(type, name)).toEqual(all);

      const [last] = Object.keys(old).slice(-1);
      expect(await alter(type, name, [[last!, SET, '999']])).not.toBe('NONE');
      const deletions = Object.keys(old).map((each): Change => [each, DELETE, null]);
      expect(await alter(type, name, deletions)).toBe('NONE');
      expect(Object.keys(values(type, name)).filter(each => each in old)).toEqual([]);
    },
  );

  it('gives a topic a delay only while all brokers are its own', async () => {
    const delay = (value: string | null) =>
      alter(TOPIC, 'b', [['delivery.delay.ms', value ? SET : DELETE, value]]);
    const own = { name: OWN_NODE_FEATURE, minSupportedVersion: 0, maxSupportedVersion: 0 };
    harness = await ControllerHarness.started([]);
    await harness.join(1, { features: [...harness.registration(1).features, own] });
    await harness.createTopics('b');
    expect(await delay('1000')).toBe('NONE');
    await harness.join(2);
    expect(await delay('2000')).toBe('INVALID_CONFIG');
    expect(await alter(TOPIC, 'b', [['segment.ms', SET, '8']])).toBe('NONE');
    expect(await delay(null)).toBe('NONE');
  });

  it('leaves the configurations of Apache Kafka brokers to them, and checks those of its own', async () => {
    const { features } = harness.registration(3);
    const own = { name: OWN_NODE_FEATURE, minSupportedVersion: 0, maxSupportedVersion: 0 };
    await harness.join(2);
    await harness.join(3, { features: [...features, own] });
    const forJava: Change[] = [
      ['metric.reporters', SET, 'com.example.Reporter'],
      ['com.example.reporter.url', SET, 'x'],
      ['num.io.threads', SET, '64'],
    ];
    for (const change of forJava) expect(await alter(BROKER, '2', [change])).toBe('NONE');
    const reporter = forJava.slice(0, 1);
    for (const name of ['', '1', '3']) expect(await alter(BROKER, name, reporter)).toBe('INVALID_REQUEST');
  });

  it.each<[string, number, string, Change[], string]>([
    ['an unknown key', TOPIC, 'b', [['nope', SET, '1']], 'INVALID_CONFIG'],
    ['a key of every object', TOPIC, 'b', [['__proto__', SET, '1']], 'INVALID_CONFIG'],
    ['a bad value', TOPIC, 'b', [['retention.ms', SET, 'x']], 'INVALID_CONFIG'],
    [
      'values that contradict',
      TOPIC,
      'b',
      [
        ['min.compaction.lag.ms', SET, '2'],
        ['max.compaction.lag.ms', SET, '1'],
      ],
      'INVALID_CONFIG',
    ],
    ['appending to a number', TOPIC, 'b', [['retention.ms', APPEND, '1']], 'INVALID_CONFIG'],
    [
      'a value that is too long',
      TOPIC,
      'b',
      [['follower.replication.throttled.replicas', SET, '1:1,'.repeat(9000)]],
      'INVALID_CONFIG',
    ],
    ['a null value', TOPIC, 'b', [['retention.ms', SET, null]], 'INVALID_REQUEST'],
    [
      'a key twice',
      TOPIC,
      'b',
      [
        ['retention.ms', SET, '1'],
        ['retention.ms', DELETE, null],
      ],
      'INVALID_REQUEST',
    ],
    ['an unknown operation', TOPIC, 'b', [['retention.ms', 9, '1']], 'INVALID_REQUEST'],
    ['an unknown topic', TOPIC, 'nope', [['retention.ms', SET, '1']], 'UNKNOWN_TOPIC_OR_PARTITION'],
    ['an illegal topic', TOPIC, '../x', [['retention.ms', SET, '1']], 'INVALID_TOPIC_EXCEPTION'],
    ['no topic', TOPIC, '', [['retention.ms', SET, '1']], 'INVALID_REQUEST'],
    ['an unknown type of resource', 3, 'b', [['retention.ms', SET, '1']], 'INVALID_REQUEST'],
    ['broker loggers', 8, '1', [['root', SET, 'INFO']], 'INVALID_REQUEST'],
    ['an unknown broker', BROKER, '9', [['log.retention.ms', SET, '1']], 'INVALID_REQUEST'],
    ['a broker that is no number', BROKER, 'x', [['log.retention.ms', SET, '1']], 'INVALID_REQUEST'],
    ['a key that needs a restart', BROKER, '1', [['num.partitions', SET, '2']], 'INVALID_REQUEST'],
    ['an unknown broker key', BROKER, '1', [['nope', SET, '2']], 'INVALID_REQUEST'],
    ['a bad broker value', BROKER, '1', [['log.retention.ms', SET, 'x']], 'INVALID_REQUEST'],
    ['listeners for all brokers', BROKER, '', [['listeners', SET, 'PLAINTEXT://:1']], 'INVALID_REQUEST'],
    ['min.insync.replicas of one broker', BROKER, '1', [['min.insync.replicas', SET, '1']], 'INVALID_CONFIG'],
    ['a bad interval of metrics', CLIENT_METRICS, 'm', [['interval.ms', SET, '1']], 'INVALID_REQUEST'],
    ['a subscription without a name', CLIENT_METRICS, '', [['interval.ms', SET, '1000']], 'INVALID_REQUEST'],
    [
      'more standbys than brokers allow',
      GROUP,
      'g',
      [['streams.num.standby.replicas', SET, '3']],
      'INVALID_CONFIG',
    ],
    ['an unknown group key', GROUP, 'g', [['x', SET, '1']], 'INVALID_CONFIG'],
    [
      'a session below the limit of the broker',
      GROUP,
      'g',
      [['consumer.session.timeout.ms', SET, '1']],
      'INVALID_CONFIG',
    ],
    [
      'a session above the limit of the broker',
      GROUP,
      'g',
      [['consumer.session.timeout.ms', SET, '60001']],
      'INVALID_CONFIG',
    ],
    ['an unknown assignor', GROUP, 'g', [['streams.assignor.name', SET, 'nope']], 'INVALID_CONFIG'],
    [
      'too many reports of offsets',
      GROUP,
      'g',
      [['streams.task.offset.interval.ms', SET, '14999']],
      'INVALID_CONFIG',
    ],
    [
      'an internal topic for dead letters',
      GROUP,
      'g',
      [['errors.deadletterqueue.topic.name', SET, '__d']],
      'INVALID_CONFIG',
    ],
    [
      'a copy after the retention',
      BROKER,
      '',
      [['log.remote.copy.lag.ms', SET, '604800001']],
      'INVALID_REQUEST',
    ],
    ['no group', GROUP, '', [['consumer.session.timeout.ms', SET, '46000']], 'INVALID_REQUEST'],
  ])('refuses %s and writes nothing', async (_what, type, name, changes, expected) => {
    const before = harness.quorum.logEndOffset();
    expect(await alter(type, name, changes)).toBe(expected);
    expect(harness.quorum.logEndOffset()).toBe(before);
  });

  it('refuses a session that is not longer than the time between heartbeats', () => {
    const config = brokerConfig('group.share.min.session.timeout.ms=1000');
    const check = (value: string) => () =>
      validateConfigs(
        { type: GROUP, name: 'g' },
        new Map([['share.session.timeout.ms', value]]),
        config,
        new Map(),
      );
    expect(check('5000')).toThrow('must be more than share.heartbeat.interval.ms, 5000');
    expect(check('5001')).not.toThrow();
  });

  it('changes a key of a group beside a stored value that it would refuse', () => {
    const stored = new Map([['streams.assignor.name', 'custom']]);
    const values = new Map([...stored, ['streams.task.offset.interval.ms', '15000']]);
    expect(() => validateConfigs({ type: GROUP, name: 'g' }, values, brokerConfig(), stored)).not.toThrow();
  });

  it('does the good resources of a request and refuses one that is in it twice', async () => {
    const set = (name: string) => ({
      resourceType: TOPIC,
      resourceName: name,
      configs: [{ name: 'retention.ms', configOperation: SET, value: '5' }],
    });
    const request = { resources: [set('b'), set('__proto__'), set('b')], validateOnly: false };
    const results = await harness.controller.incrementalAlterConfigs(request);
    expect(results.map(result => errorName(result.errorCode))).toEqual([
      'INVALID_REQUEST',
      'NONE',
      'INVALID_REQUEST',
    ]);
    expect(values(TOPIC, '__proto__')).toEqual({ 'retention.ms': '5' });
    expect(values(TOPIC, 'b')).toEqual({});
  });

  it('replaces all values in the old form of the request', async () => {
    await alter(TOPIC, 'b', [
      ['retention.ms', SET, '7'],
      ['segment.ms', SET, '8'],
    ]);
    const configs = [{ name: 'segment.ms', value: '9' }];
    const resources = [{ resourceType: TOPIC, resourceName: 'b', configs }];
    await harness.controller.legacyAlterConfigs({ resources, validateOnly: false });
    expect(values(TOPIC, 'b')).toEqual({ 'segment.ms': '9' });
    await harness.controller.legacyAlterConfigs({
      resources: [{ resourceType: TOPIC, resourceName: 'b', configs: [] }],
      validateOnly: false,
    });
    expect(values(TOPIC, 'b')).toEqual({});
  });

  it('keeps the read-only state of a restored cluster when a legacy AlterConfigs omits it', async () => {
    await alter(BROKER, '', [
      ['backup.restored.from', SET, 'a.b'],
      ['log.retention.ms', SET, '1000'],
    ]);
    const configs = [{ name: 'min.insync.replicas', value: '1' }];
    const resources = [{ resourceType: BROKER, resourceName: '', configs }];
    await harness.controller.legacyAlterConfigs({ resources, validateOnly: false });
    expect(values(BROKER, '')).toEqual({ 'backup.restored.from': 'a.b', 'min.insync.replicas': '1' });
  });

  it('keeps values for brokers, metrics and groups, and gives the broker its own over those of all', async () => {
    await alter(BROKER, '', [
      ['log.retention.ms', SET, '1000'],
      ['message.max.bytes', SET, '2000000'],
    ]);
    await alter(BROKER, '1', [['log.retention.ms', SET, '2000']]);
    await alter(CLIENT_METRICS, 'm', [
      ['interval.ms', SET, '1000'],
      ['metrics', SET, '*'],
    ]);
    await alter(GROUP, '__proto__', [['consumer.session.timeout.ms', SET, '46000']]);
    expect(values(CLIENT_METRICS, 'm')).toEqual({ 'interval.ms': '1000', metrics: '*' });
    expect(values(GROUP, '__proto__')).toEqual({ 'consumer.session.timeout.ms': '46000' });
    const policies = new PolicyChecks(
      harness.clock.clock,
      new LimitedLogger(silentLogger, () => 0, 0),
      undefined,
    );
    const manager = new ConfigurationControlManager(harness.config, policies);
    const config = manager.brokerConfig(harness.loader.image());
    expect(config.effectiveNumber('log.retention.ms')).toBe(2000);
    expect(config.int('message.max.bytes')).toBe(2000000);
  });
});
