import { ConfigSourceCode } from '../../../../src/broker/controller/configs/config-describer.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import { DESCRIBE_CONFIGS } from '../../../../src/common/protocol/messages/32-describe-configs.ts';
import {
  ALTER_CONFIGS,
  AlterConfigsRequest,
} from '../../../../src/common/protocol/messages/33-alter-configs.ts';
import {
  INCREMENTAL_ALTER_CONFIGS,
  IncrementalAlterConfigsRequest,
} from '../../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { untilPublished } from '../published.ts';
import type { DifferentialCase, Session } from '../../../support/wire/session.ts';
import { OWN_GROUP_DEFAULTS, OWN_GROUP_KEYS } from '../../../support/config/own-keys.ts';

const TOPIC = 2;
const BROKER = 4;
const CLIENT_METRICS = 16;
const GROUP = 32;

const SET = 0;
const DELETE = 1;
const APPEND = 2;
const SUBTRACT = 3;
const DESCRIBE_VERSION = 4;
const CREATE_VERSION = 5;

type Resource = readonly [type: number, name: string];
type Change = readonly [key: string, operation: number, value: string | null];

function alter(session: Session, step: string, resources: [Resource, Change[]][], validateOnly = false) {
  return session.send(step, INCREMENTAL_ALTER_CONFIGS, {
    resources: resources.map(([[resourceType, resourceName], changes]) => ({
      resourceType,
      resourceName,
      configs: changes.map(([name, configOperation, value]) => ({ name, configOperation, value })),
    })),
    validateOnly,
  });
}

function replace(
  session: Session,
  step: string,
  resources: [Resource, Record<string, string | null>][],
  validateOnly = false,
) {
  return session.send(step, ALTER_CONFIGS, {
    resources: resources.map(([[resourceType, resourceName], values]) => ({
      resourceType,
      resourceName,
      configs: Object.entries(values).map(([name, value]) => ({ name, value })),
    })),
    validateOnly,
  });
}

async function describe(
  session: Session,
  step: string,
  [resourceType, resourceName]: Resource,
  keys: string[],
) {
  await untilPublished(session);
  const resources = [{ resourceType, resourceName, configurationKeys: keys.length === 0 ? null : keys }];
  const body = { resources, includeSynonyms: true };
  await session.send(step, DESCRIBE_CONFIGS, body, {
    version: DESCRIBE_VERSION,
    keep: answer => ({
      ...answer,
      results: answer.results.map(result => ({
        ...result,
        configs: result.configs
          .filter(({ name }) => !OWN_GROUP_KEYS.includes(name))
          .map(each => (OWN_GROUP_DEFAULTS.includes(each.name) ? withoutDefault(each) : each)),
      })),
    }),
  });
}

/** Leaves out a described key's default, and keeps a value that is set. */
function withoutDefault<Key extends { value: string | null; configSource: number }>(key: Key) {
  return {
    ...key,
    value: key.configSource === ConfigSourceCode.DEFAULT_CONFIG ? null : key.value,
    synonyms: [],
  };
}

/** Keys and values of a running broker, for it and for all: what is taken, and what is refused. */
const ASKED: readonly (readonly [key: string, value: string])[] = [
  ['log.retention.ms', '5000'],
  ['log.retention.ms', '0'],
  ['log.retention.ms', 'x'],
  ['log.retention.hours', '1'],
  ['log.segment.bytes', '1'],
  ['log.cleanup.policy', 'compact,delete'],
  ['log.cleanup.policy', 'shred'],
  ['compression.type', 'zstd'],
  ['min.insync.replicas', '0'],
  ['num.partitions', '2'],
  ['log.dirs', '/x'],
  ['advertised.listeners', 'PLAINTEXT://a:1'],
  ['num.io.threads', '4'],
  ['num.io.threads', '3'],
  ['num.io.threads', '17'],
  ['num.network.threads', '6'],
  ['num.network.threads', '7'],
  ['background.threads', '21'],
  ['num.replica.fetchers', '2'],
  ['num.replica.fetchers', '3'],
  ['num.recovery.threads.per.data.dir', '5'],
  ['num.replica.alter.log.dirs.threads', '2'],
  ['log.cleaner.threads', '2'],
  ['log.cleaner.threads', '3'],
  ['log.cleaner.threads', '0'],
  ['log.cleaner.backoff.ms', '-1'],
  ['log.cleaner.dedupe.buffer.size', '1000'],
  ['log.cleaner.io.max.bytes.per.second', '0.5'],
  ['max.connections', '0'],
  ['max.connections', '100'],
  ['max.connections.per.ip', '0'],
  ['max.connections.per.ip.overrides', '127.0.0.1:5'],
  ['max.connections.per.ip.overrides', 'nonsense'],
  ['max.connection.creation.rate', '0'],
  ['listener.name.plaintext.max.connections', '7'],
  ['listener.name.plaintext.max.connections', 'x'],
  ['listener.name.plaintext.ssl.keystore.location', '/x'],
  ['ssl.keystore.location', '/x'],
  ['sasl.jaas.config', 'x'],
  ['metric.reporters', 'no.such.Class'],
  ['producer.id.expiration.ms', '1000'],
  ['producer.id.expiration.check.interval.ms', '1000'],
  ['transaction.partition.verification.enable', 'maybe'],
  ['leader.replication.throttled.rate', '5'],
  ['leader.replication.throttled.rate', '-1'],
  ['log.local.retention.ms', '99999999999'],
  ['remote.log.reader.threads', '100'],
  ['cordoned.log.dirs', '*'],
  ['cordoned.log.dirs', '*,/x'],
  ['cordoned.log.dirs', '/x'],
  ['cordoned.log.dirs', ''],
];

const ONE: Resource = [BROKER, '1'];
const ALL: Resource = [BROKER, ''];

/** Values as people write them, which Apache Kafka describes with other texts. */
const UNUSUAL: readonly (readonly [Resource[0], Record<string, string>])[] = [
  [
    TOPIC,
    {
      preallocate: 'True',
      'min.cleanable.dirty.ratio': '0.50',
      'cleanup.policy': 'delete, compact',
      'retention.ms': '+09223372036854775807',
      'segment.index.bytes': ' 01000 ',
      'compression.type': ' gzip ',
      'leader.replication.throttled.replicas': '0:1 , 1:1',
    },
  ],
  [TOPIC, { 'min.cleanable.dirty.ratio': '1', 'cleanup.policy': ' ' }],
  [TOPIC, { 'min.cleanable.dirty.ratio': '.00001', 'cleanup.policy': 'delete,delete' }],
  [
    BROKER,
    {
      'log.preallocate': 'FALSE',
      'log.cleaner.min.cleanable.ratio': '0.250',
      'log.cleaner.io.max.bytes.per.second': '123456789',
      'log.cleanup.policy': 'delete , compact',
      'log.retention.ms': '+0604800000',
      'compression.type': ' producer',
      'leader.replication.throttled.rate': '+01000000',
    },
  ],
  [
    GROUP,
    {
      'consumer.session.timeout.ms': '+050000',
      'share.renew.acknowledge.enable': 'False',
      'share.isolation.level': ' read_committed ',
      'streams.rack.aware.assignment.tags': 'a , b',
    },
  ],
  [CLIENT_METRICS, { 'interval.ms': '+02000', metrics: 'a. , b.' }],
];

/** The keys of a topic that the broker's unusual values apply to. */
const INHERITED = [
  'preallocate',
  'min.cleanable.dirty.ratio',
  'cleanup.policy',
  'retention.ms',
  'compression.type',
];

/** Creates a topic, and keeps the values of `keys` in the answer. */
function create(
  session: Session,
  step: string,
  name: string,
  values: Record<string, string>,
  keys: string[],
) {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value }));
  const body = { topics: [{ name, numPartitions: 1, replicationFactor: 1, configs }] };
  return session.send(step, CREATE_TOPICS, body, {
    version: CREATE_VERSION,
    keep: ({ topics }) => topics[0]!.configs?.filter(each => keys.includes(each.name)),
  });
}

export const configCases: readonly DifferentialCase[] = [
  {
    api: IncrementalAlterConfigsRequest,
    name: 'values that are written in an unusual way',
    async run(session) {
      for (const [slot, [type, values]] of UNUSUAL.entries()) {
        const keys = Object.keys(values);
        const own: Resource = [type, session.name(`r${slot}`)];
        if (type === TOPIC) await create(session, `${slot}: created`, own[1], values, keys);
        for (const resource of type === BROKER ? [ALL, ONE] : [own]) {
          const step = `${slot} for '${resource[1]}'`;
          await alter(session, step, [[resource, keys.map((key): Change => [key, SET, values[key]!])]]);
          await describe(session, `${step}: described`, resource, keys);
          if (type !== BROKER) continue;
          const heir = session.name(`heir${resource[1]}`);
          await create(session, `${step}: a new topic`, heir, {}, INHERITED);
          await describe(session, `${step}: inherited`, [TOPIC, heir], INHERITED);
          await alter(session, `${step}: deleted`, [
            [resource, keys.map((key): Change => [key, DELETE, null])],
          ]);
        }
      }
      await untilPublished(session);
    },
  },
  {
    api: IncrementalAlterConfigsRequest,
    name: 'what a running broker may have',
    async run(session) {
      for (const [key, value] of ASKED) {
        await alter(session, `${key}=${value} for one`, [[ONE, [[key, SET, value]]]], true);
        await alter(session, `${key}=${value} for all`, [[ALL, [[key, SET, value]]]], true);
      }
      await alter(session, 'delete a read-only key', [[ONE, [['num.partitions', DELETE, null]]]], true);
      await alter(session, 'to null', [[ONE, [['log.retention.ms', SET, null]]]], true);
      await alter(session, 'append to a number', [[ONE, [['log.retention.ms', APPEND, '1']]]], true);
      await describe(session, 'nothing was set', ONE, [
        'log.retention.ms',
        'num.io.threads',
        'max.connections',
      ]);
    },
  },
  {
    api: IncrementalAlterConfigsRequest,
    name: 'one broker and all brokers',
    async run(session) {
      const keys = ['log.flush.interval.messages', 'log.cleanup.policy', 'max.connections.per.ip'];
      await alter(session, 'for all', [
        [
          ALL,
          [
            ['log.flush.interval.messages', SET, '500'],
            ['max.connections.per.ip', SET, '900'],
          ],
        ],
      ]);
      await alter(session, 'for one', [[ONE, [['log.flush.interval.messages', SET, '600']]]]);
      await describe(session, 'both', ONE, keys);
      await describe(session, 'those for all', ALL, []);
      await session.createTopic('t', 1, { 'retention.ms': '1234' });
      await describe(session, 'a topic', [TOPIC, session.name('t')], ['flush.messages', 'retention.ms']);
      await alter(session, 'append to the default', [[ONE, [['log.cleanup.policy', APPEND, 'compact']]]]);
      await describe(session, 'appended', ONE, keys);
      await alter(session, 'subtract', [[ONE, [['log.cleanup.policy', SUBTRACT, 'delete']]]]);
      await describe(session, 'subtracted', ONE, keys);
      await alter(session, 'delete', [
        [ONE, keys.map((key): Change => [key, DELETE, null])],
        [ALL, keys.map((key): Change => [key, DELETE, null])],
      ]);
      await describe(session, 'as at first', ONE, keys);
      await describe(session, 'nothing for all', ALL, []);
    },
  },
  {
    api: IncrementalAlterConfigsRequest,
    name: 'groups and subscriptions to metrics',
    async run(session) {
      const group: Resource = [GROUP, session.name('g')];
      const metrics: Resource = [CLIENT_METRICS, session.name('m')];
      await describe(session, 'a group', group, []);
      await describe(session, 'a subscription', metrics, []);
      await alter(session, 'set', [
        [
          group,
          [
            ['consumer.session.timeout.ms', SET, '50000'],
            ['share.isolation.level', SET, 'read_committed'],
          ],
        ],
        [
          metrics,
          [
            ['interval.ms', SET, '2000'],
            ['metrics', SET, 'a.,b.'],
            ['match', SET, 'client_id=x.*'],
          ],
        ],
      ]);
      await alter(session, 'append to a subscription', [[metrics, [['metrics', APPEND, 'c.']]]], true);
      await describe(session, 'the group then', group, []);
      await describe(session, 'the subscription then', metrics, []);
      for (const [key, value] of [
        ['consumer.session.timeout.ms', '1'],
        ['consumer.session.timeout.ms', 'x'],
        ['consumer.heartbeat.interval.ms', '1'],
        ['share.auto.offset.reset', 'by_duration:PT1H'],
        ['share.auto.offset.reset', 'by_duration:1 hour'],
        ['share.auto.offset.reset', 'whenever'],
        ['share.record.lock.duration.ms', '1000000'],
        ['streams.num.standby.replicas', '100'],
        ['no.such.key', '1'],
      ] as const) {
        await alter(session, `${key}=${value}`, [[group, [[key, SET, value]]]], true);
      }
      for (const [key, value] of [
        ['interval.ms', '1'],
        ['interval.ms', 'x'],
        ['match', 'no_such_attribute=x'],
        ['match', 'client_id'],
        ['match', 'client_id=('],
        ['no.such.key', '1'],
      ] as const) {
        await alter(session, `${key}=${value}`, [[metrics, [[key, SET, value]]]], true);
      }
      await alter(session, 'without a name', [
        [[GROUP, ''], [['consumer.session.timeout.ms', SET, '50000']]],
      ]);
      await alter(session, 'a subscription without a name', [
        [[CLIENT_METRICS, ''], [['interval.ms', SET, '2000']]],
      ]);
      await alter(session, 'a group twice', [
        [group, [['consumer.session.timeout.ms', SET, '50000']]],
        [group, [['consumer.session.timeout.ms', SET, '51000']]],
      ]);
    },
  },
  {
    api: AlterConfigsRequest,
    minVersion: 1,
    name: 'brokers, groups and subscriptions as a whole',
    async run(session) {
      const group: Resource = [GROUP, session.name('g')];
      const metrics: Resource = [CLIENT_METRICS, session.name('m')];
      const keys = ['log.flush.interval.messages', 'log.flush.interval.ms'];
      await replace(session, 'a broker', [[ONE, { 'log.flush.interval.messages': '700' }]]);
      await replace(session, 'only to see', [[ONE, { 'log.flush.interval.ms': '9' }]], true);
      await describe(session, 'one key', ONE, keys);
      await replace(session, 'another key', [[ONE, { 'log.flush.interval.ms': '9000' }]]);
      await describe(session, 'the first has gone', ONE, keys);
      await replace(session, 'a read-only key', [[ONE, { 'num.partitions': '3' }]]);
      await replace(session, 'a null', [[ONE, { 'log.flush.interval.ms': null }]]);
      await replace(session, 'nothing', [[ONE, {}]]);
      await describe(session, 'as at first', ONE, keys);
      await replace(session, 'a group and a subscription', [
        [group, { 'consumer.session.timeout.ms': '50000' }],
        [metrics, { 'interval.ms': '2000' }],
      ]);
      await replace(session, 'others', [
        [group, { 'consumer.heartbeat.interval.ms': '6000' }],
        [metrics, { metrics: '*' }],
      ]);
      await describe(session, 'the group', group, []);
      await describe(session, 'the subscription', metrics, []);
      await replace(session, 'unknown key', [[group, { 'no.such.key': '1' }]]);
    },
  },
];
