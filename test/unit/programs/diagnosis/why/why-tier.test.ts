import { expect, test } from 'vitest';
import type { BrokerTierReport } from '../../../../../src/common/client/admin/tier.ts';
import { explainTier } from '../../../../../src/programs/diagnosis/why/why-tier.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import type { DescribeTierResponse } from '../../../../../src/common/protocol/messages/30001-describe-tier.ts';

const PARTITION = {
  topic: 'orders',
  partition: 0,
  isLoaded: true,
  remoteBytes: 500,
  remoteSegments: 5,
  copyLagBytes: 100,
  copyLagSegments: 1,
  problem: null,
};
const WELL: DescribeTierResponse = {
  throttleTimeMs: 0,
  errorCode: 0,
  errorMessage: null,
  noTierReason: null,
  store: 's3://bucket',
  storeProblem: null,
  catalogProblem: null,
  readProblem: null,
  isReadOnly: false,
  ownerProblem: null,
  isWatchingOwner: false,
  probationLeftMs: 0,
  ownerChain: null,
  incarnationId: 'id',
  backupAgeMs: 30_000,
  backupProblem: null,
  backupWarnings: [],
  unknownTopics: [],
  keptCopies: [],
  restoringTopics: [],
  partitions: [PARTITION],
};

function textOf(...reports: BrokerTierReport[]): string {
  const { answers, advice } = explainTier(reports, undefined, (command, operands) =>
    [command, ...operands].join(' '),
  );
  return [...answers, ...advice].join('\n');
}

test('a tier that works is summed up, without advice', () => {
  expect(textOf({ broker: 1, state: WELL }).split('\n')).toEqual([
    'Tiered storage works: no broker reports a problem.',
    's3://bucket holds 500 B in 5 segments of orders-0.',
    'The backup is 30 s old.',
  ]);
});

test.each<[Partial<DescribeTierResponse>, RegExp]>([
  [{ storeProblem: 'no bucket' }, /^Brokers 1, 2: the store cannot be used: no bucket\./],
  [
    { catalogProblem: 'no leader' },
    /^Brokers 1, 2: the catalog .* no leader\..*why isr __remote_log_metadata$/s,
  ],
  [{ readProblem: 'x.log is corrupt' }, /x\.log is corrupt/],
  [{ isReadOnly: true, backupAgeMs: -1 }, /was restored.*No backup is made.*odradek cluster take-over/s],
  [{ ownerProblem: 'b has it' }, /fenced off the store.*b has it.*odradek cluster take-over/s],
  [{ backupAgeMs: Number.MAX_SAFE_INTEGER }, /may lose whole partitions.*No complete backup is known/s],
  [{ backupAgeMs: 600_000 }, /a restore would lose the last 10 min\./],
  [{ noTierReason: 'it is off' }, /no tiered storage: it is off/],
  [{ partitions: [{ ...PARTITION, isLoaded: false }] }, /does not know the remote segments yet/],
  [{ partitions: [{ ...PARTITION, copyLagSegments: 9 }] }, /segments behind.*why lso orders\/0$/s],
  [
    { unknownTopics: [{ topic: 'old', topicId: 'id', remoteBytes: 7, remoteSegments: 2 }] },
    /^The store keeps 7 B in 2 segments of a topic old with the id id\.[^\n]*\ns3:/,
  ],
])('%j is named, once for all brokers', (change, expected) => {
  const state = { ...WELL, ...change };
  const text = textOf({ broker: 1, state }, { broker: 2, state });
  expect(text).toMatch(expected);
  expect(text).not.toContain('works');
});

test('a broker that does not report is named, and the tier is not said to work', () => {
  const text = textOf(
    { broker: 1, state: WELL },
    { broker: 2, error: new KafkaError(Errors.UNSUPPORTED_VERSION) },
  );
  expect(text).toMatch(/^Broker 2: Apache Kafka/);
  expect(text).not.toContain('works');
});

test('a warning of the backup is told once for all brokers, without a claim that the backup is old', () => {
  const state = { ...WELL, backupWarnings: ['the cluster has lost records'] };
  const text = textOf({ broker: 1, state }, { broker: 2, state });
  expect(text).toMatch(/^Brokers 1, 2: the cluster has lost records\./);
  expect(text).not.toContain('would lose');
});

test('a partition without a leader is named, although no broker reports a problem', () => {
  const { answers } = explainTier([{ broker: 1, state: WELL }], undefined, String, ['jobs-0']);
  expect(answers[0]).toMatch(/^No broker leads jobs-0, so nothing of them is tiered or backed up now/);
  expect(answers.join()).not.toContain('Tiered storage works');
});

test('a broker that reports one problem twice is named once', () => {
  const state = { ...WELL, backupWarnings: ['a point is corrupt', 'a point is corrupt'] };
  expect(textOf({ broker: 1, state })).toMatch(/^Broker 1: a point is corrupt\./);
});
