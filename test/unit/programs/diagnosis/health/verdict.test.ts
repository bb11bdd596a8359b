import { expect, test } from 'vitest';
import type { LogDirDescription } from '../../../../../src/common/client/admin/log-dirs.ts';
import type { MirrorStatus } from '../../../../../src/common/client/admin/mirrors.ts';
import {
  ConnectionError,
  type ConnectionFailure,
} from '../../../../../src/common/client/connection/connection-error.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import type { CopyProgress } from '../../../../../src/common/protocol/mirror-structs.ts';
import type { BrokerReport, Survey } from '../../../../../src/programs/diagnosis/health/survey.ts';
import {
  problemsOf,
  problemsOfUnreached,
  statusOf,
} from '../../../../../src/programs/diagnosis/health/verdict.ts';
import { suggestFor } from '../../../../../src/programs/diagnosis/suggest.ts';

/* The verdict on what the brokers of Apache Kafka tell. */

const UNSUPPORTED = new KafkaError(Errors.UNSUPPORTED_VERSION);
const suggest = suggestFor({ bootstrapServer: 'localhost:9092', commandConfig: undefined, isDefault: true });
const brokers = [1, 2, 3].map(id => ({
  id,
  host: `kafka-${id}`,
  machine: `kafka-${id}`,
  port: 9092,
  rack: null,
  fenced: false,
}));
const voter = (id: number) => ({ id, directoryId: '', lag: 0, silentMs: 0, behindMs: 0, addresses: [] });
const quorumOf = (voters: ReturnType<typeof voter>[]) => ({
  leaderId: 1,
  leaderEpoch: 1,
  isDynamic: false,
  voters,
  observers: [],
});
const orders = { topic: 'orders', partition: 0, leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3] };

function verdictOn(changes: Partial<Survey>, reportOf = (_id: number): Partial<BrokerReport> => ({})) {
  const running = (changes.brokers ?? brokers).filter(({ fenced }) => !fenced);
  const reports = running.map(
    (broker): BrokerReport => ({
      ...{
        broker,
        silence: undefined,
        version: null,
        uptimeMs: undefined,
        directories: [],
        fullDirectories: [],
      },
      ...{ health: UNSUPPORTED, tier: UNSUPPORTED, healing: UNSUPPORTED, mirrors: UNSUPPORTED },
      ...reportOf(broker.id),
    }),
  );
  const survey: Survey = {
    ...{
      clusterId: 'c',
      brokers,
      from: brokers[0]!,
      reports,
      quorum: quorumOf([1, 2, 3].map(voter)),
      configuredVoters: undefined,
      voterLists: new Map(),
    },
    ...{ partitions: [orders], minimums: new Map([['orders', 2]]), reassigning: [], mirrors: [], ...changes },
  };
  return problemsOf(survey, suggest);
}

const kindsOf = (changes: Partial<Survey>): string[] =>
  verdictOn(changes)
    .map(({ kind }) => kind)
    .slice(0, -1);

test('brokers that do not report everything are unknown, and never healthy', () => {
  const problems = verdictOn({});
  expect(problems).toMatchObject([
    { message: expect.stringMatching(/Apache Kafka .*corruption.*nodes 1, 2, 3/) },
  ]);
  expect(statusOf(problems)).toBe('unknown');
});

test('a stopped broker that the cluster does not list is found by its replicas', () => {
  const [first] = verdictOn({ brokers: brokers.slice(0, 2), partitions: [{ ...orders, isr: [1, 2] }] });
  expect(first).toMatchObject({
    severity: 'critical',
    message: expect.stringMatching(/^Broker 3 is not running/),
  });
});

test('a replica that a reassignment is adding is no problem', () => {
  const partitions = [{ ...orders, isr: [1, 2] }];
  const minimums = new Map([['orders', 1]]);
  const reassigning = [{ ...orders, adding: [3], removing: [] }];
  expect([kindsOf({ partitions, minimums }), kindsOf({ partitions, minimums, reassigning })]).toEqual([
    ['under-replicated'],
    [],
  ]);
});

test('a missing voter is critical only if the quorum cannot lose another', () => {
  const silent = { ...voter(9), silentMs: 60_000 };
  expect(kindsOf({ quorum: quorumOf([...[1, 2].map(voter), silent]) })).toEqual(['voter-down']);
  expect(kindsOf({ quorum: quorumOf([...[1, 2, 3, 4].map(voter), silent]) })).toEqual(['spare-node-down']);
});

test('a quorum fails the check while it cannot lose a controller', () => {
  expect(kindsOf({ quorum: quorumOf([voter(1)]) })).toEqual(['no-redundancy']);
  const behind = { ...voter(3), lag: 900, behindMs: -1 };
  expect(kindsOf({ quorum: quorumOf([voter(1), voter(2), behind]) })).toEqual(['voter-behind']);
});

const withObserver = (voters: ReturnType<typeof voter>[], observer: ReturnType<typeof voter>) => ({
  ...quorumOf(voters),
  isDynamic: true,
  observers: [{ ...observer, directoryId: 'new' }],
});

test('a voter with a new disk is critical only if the quorum cannot lose another', () => {
  const lost = { ...voter(9), silentMs: -1, behindMs: -1, lag: 900 };
  const next = 'Make it a voter again: odradek quorum add 9';
  const [ofThree] = verdictOn({ quorum: withObserver([voter(1), voter(2), lost], voter(9)) });
  const [ofFive] = verdictOn({ quorum: withObserver([...[1, 2, 3, 4].map(voter), lost], voter(9)) });
  expect([ofThree, ofFive]).toMatchObject([
    { kind: 'voter-down', next },
    { kind: 'not-voting', next },
  ]);
  // Apache Kafka goes on listing the lost disk as an observer after the replacement.
  expect(kindsOf({ quorum: withObserver([1, 2, 3].map(voter), { ...voter(3), silentMs: 60_000 }) })).toEqual(
    [],
  );
});

test.each<[string, ReturnType<typeof voter>, number[][], string[]]>([
  ['a controller that all brokers list', voter(9), [[9], [9], [9]], ['not-voting']],
  ['a controller that one broker no longer lists', voter(9), [[9], [], [9]], []],
  ['a controller of which no broker tells', voter(9), [], []],
  ['a listed controller that is catching up', { ...voter(9), behindMs: -1 }, [[9], [9], [9]], []],
  [
    'a listed controller that has stopped',
    { ...voter(9), silentMs: 9_000, behindMs: 9_000 },
    [[9], [9], [9]],
    [],
  ],
  ['a broker that lists itself', voter(3), [[], [], [3]], ['not-voting']],
  ['a former controller that only other brokers list', voter(3), [[3], [3], []], []],
])('the verdict on an observer that is %s', (_, observer, lists, kinds) => {
  const voterLists = new Map(lists.map((ids, index) => [index + 1, ids]));
  expect(kindsOf({ quorum: withObserver([1, 2, 4].map(voter), observer), voterLists })).toEqual(kinds);
});

/** `a1 b2` are broker 1 on host 1 of zone a, and broker 2 on host 2 of zone b. `-` is no zone, and `!` a fenced broker. */
const brokersAt = (places: string) =>
  places.split(' ').map(([zone, host, mark], index) => ({
    ...{ id: index + 1, host: 'balancer', machine: `kafka-${host}`, port: 9092 + index },
    ...{ rack: zone === '-' ? null : zone!, fenced: mark === '!' },
  }));
const spreadOf = (...args: Parameters<typeof verdictOn>) =>
  verdictOn(...args).filter(({ message }) => message.includes('cannot lose'));
const ordersOn = (replicas: number[]) => [{ ...orders, replicas, isr: replicas }];
const NO_QUORUM = { quorum: UNSUPPORTED };

test.each<[string, number[], string | undefined]>([
  ['a1 a2 b3 c4', [1, 2, 3], 'zone a'],
  ['a1 a1 b2 c3', [1, 2, 3], 'zone a'],
  ['a1 a2 b3 c4', [1, 3, 4], undefined],
  ['a1 a2 b3 c4!', [1, 2, 3], undefined],
  ['a1 a2 b3 b4', [1, 2, 3], undefined],
  ['a1 a2 a3 b4', [1, 2, 3], 'zone a'],
  ['a1 a2 b3', [1, 2], 'zone a'],
  ['a1 a1 a2 b3', [1, 2, 4], 'host kafka-1'],
  ['a1 a2 a3 a4 b5 c6', [1, 2, 3, 4, 5], 'zone a'],
  ['a1 a2 a3 b4 c5 c6', [1, 2, 3, 4, 5], undefined],
  ['-1 -1 -2 -3', [1, 2, 3], 'host kafka-1'],
  ['-1 -1 -2 -2', [1, 2, 3], undefined],
  ['-1 -1 -1 -1', [1, 2, 3], undefined],
  ['a1 a2 b3 c4', [1], undefined],
])('among the brokers %s, a topic on %j needlessly depends on %s', (places, replicas, place) => {
  const problems = spreadOf({ ...NO_QUORUM, brokers: brokersAt(places), partitions: ordersOn(replicas) });
  const expected = {
    ...{ severity: 'warning', alert: null, next: expect.stringMatching(/: odradek cluster rebalance$/) },
    message: `1 partition of 1 topic cannot lose ${place}, although the cluster allows a better spread: orders.`,
  };
  expect(problems).toMatchObject(place === undefined ? [] : [expected]);
});

test('a full broker can keep its replica in a better spread, and a cordoned one allows none', () => {
  const countWith = (isCordoned: boolean) => (closedId: number) =>
    spreadOf({ ...NO_QUORUM, brokers: brokersAt('a1 a2 b3 c4') }, id => ({
      directories: [
        { path: '/data', errorCode: 0, isCordoned: isCordoned && id === closedId } as LogDirDescription,
      ],
      fullDirectories: !isCordoned && id === closedId ? ['/data'] : [],
    })).length;
  expect([3, 4].map(countWith(false))).toEqual([1, 0]);
  expect([3, 4].map(countWith(true))).toEqual([0, 0]);
});

test('a partition that is being moved is judged by its target', () => {
  const moving = (removed: number) =>
    spreadOf({
      ...{ ...NO_QUORUM, brokers: brokersAt('a1 a2 b3 c4'), partitions: ordersOn([1, 2, 3, 4]) },
      reassigning: [{ ...orders, adding: [], removing: [removed] }],
    });
  expect([moving(2).length, moving(4).length]).toEqual([0, 1]);
});

test.each<[string, number[], RegExp | undefined]>([
  [
    'a1 a2 b3 c4',
    [1, 2, 3],
    /^As ZONES.md describes, make .* dynamic, then add a controller in zone c, then remove controller 2\. .*: odradek feature set kraft.version=1/,
  ],
  ['a1 a2 b3 c4', [1, 2, 3, 4], /dynamic, then remove controller 2/],
  ['a1 a2 b3 c4', [1, 3, 4], undefined],
  ['a1 a2 b3 b4', [1, 2, 3], undefined],
  ['a1 a2 b3 b4 c5', [1, 2, 3, 4, 5], undefined],
  ['-1 -1 -2 -3', [1, 2, 3], /add a controller on host kafka-3, then remove controller 2/],
  ['-1 -1 -2', [1, 2, 3], undefined],
  ['-1 -1 -1', [1, 2, 3], undefined],
])('among the brokers %s, the advice for the voters %j is %s', (places, ids, advice) => {
  const problems = spreadOf({ brokers: brokersAt(places), partitions: [], quorum: quorumOf(ids.map(voter)) });
  expect(problems.map(({ next }) => next)).toEqual(
    advice === undefined ? [] : [expect.stringMatching(advice)],
  );
});

test('a controller without a broker is in the zone of the brokers on its host', () => {
  const voters = [1, 2, 3].map(id => ({
    ...voter(10 + id),
    addresses: [{ host: `kafka-${id}`, port: 9093 }],
  }));
  const quorum = { ...quorumOf([]), voters };
  expect(spreadOf({ brokers: brokersAt('a1 a2 b3 c4'), partitions: [], quorum })).toMatchObject([
    { message: 'The quorum cannot lose zone a, which has 2 of its 3 controllers: 11, 12.' },
  ]);
});

test.each<[ConnectionFailure, string, string]>([
  ['refused', 'says no', 'unreachable'],
  ['unreachable', 'is far away', 'unreachable'],
  ['silent', 'is mute', 'unreachable'],
  ['certificate-expired', 'is too old', 'certificate-expired'],
  ['login-refused', 'refuses the login: the directory has timed out', 'not-checked'],
  ['login-refused', 'refuses the login: the certificate of the directory has expired', 'not-checked'],
])('an address that fails as %s is judged by that, and not by the words "%s"', (failure, reason, kind) => {
  expect(problemsOfUnreached([ConnectionError.of(failure, 'kafka-1:9092', reason, 'ask')])).toMatchObject([
    { kind, message: expect.stringMatching(`^[^:]+: kafka-1:9092 ${reason}.$`) },
  ]);
});

const HOUR_MS = 3_600_000;

test.each<[string, number[], string | undefined]>([
  ['agree', [0, 900, -900], undefined],
  ['differ by 3 s', [0, -3_000, 0], 'that of broker 2 is 3 s behind the others'],
  [
    'are each near that of this machine, but not near each other',
    [1_900, -1_900, -1_900],
    'that of broker 1 is 4 s ahead of the others',
  ],
  ['are wrong on one of two brokers', [-HOUR_MS, 0], 'that of broker 1 is 60 min behind the others'],
  [
    'differ, and so does that of this machine',
    [HOUR_MS, HOUR_MS, 0],
    'that of broker 3 is 60 min behind the others',
  ],
  ['agree, but not with this machine', [HOUR_MS], 'that of broker 1 is 60 min ahead of that of this machine'],
])('the verdict on clocks that %s', (_, offsets, text) => {
  const clockAt = (ms: number | undefined) => (ms === undefined ? undefined : { minMs: ms, maxMs: ms + 5 });
  const problems = verdictOn({}, id => ({ clock: clockAt(offsets[id - 1]) }));
  expect(problems.find(({ kind }) => kind === 'clock-wrong')?.message).toBe(
    text && `Clocks differ: ${text}.`,
  );
});

test('a slow answer is not taken for a wrong clock', () => {
  const clocks = [
    { minMs: -9_000, maxMs: 1 },
    { minMs: -1, maxMs: 9_000 },
    { minMs: -1, maxMs: 1 },
  ];
  expect(verdictOn({}, id => ({ clock: clocks[id - 1] }))).toMatchObject([{ kind: 'not-checked' }]);
});

const FIRST_COPY = { isFirstCopy: true, lagMs: HOUR_MS };
const withAges = (ages: Record<string, number>) => ({
  checkpointAgeMs: HOUR_MS,
  topics: Object.entries(ages).map(([name, checkpointAgeMs]) => ({
    name,
    checkpointAgeMs,
  })) as MirrorStatus['topics'],
});

test.each<[string, Partial<MirrorStatus>, Partial<CopyProgress>, string[]]>([
  ['runs its first copy for an hour', { checkpointAgeMs: HOUR_MS }, FIRST_COPY, []],
  ['copies an added topic for an hour', withAges({ orders: HOUR_MS, other: 5_000 }), FIRST_COPY, []],
  [
    'has an old checkpoint beside a first copy',
    withAges({ orders: HOUR_MS, other: HOUR_MS }),
    FIRST_COPY,
    ['mirror-behind'],
  ],
  ['follows a new leader', {}, { state: 'waiting' }, []],
  ['was just paused', { state: 'paused' }, { state: 'paused' }, []],
  ['has old offsets of groups', { checkpointAgeMs: HOUR_MS }, {}, ['mirror-behind']],
  [
    'was paused during its first copy',
    { state: 'paused', checkpointAgeMs: HOUR_MS },
    { ...FIRST_COPY, state: 'paused' },
    ['mirror-behind'],
  ],
  [
    'waits in its first copy',
    { checkpointAgeMs: HOUR_MS },
    { ...FIRST_COPY, state: 'waiting' },
    ['mirror-blocked', 'mirror-behind'],
  ],
  [
    'leaves a group out',
    { notes: [{ level: 'problem', topic: '', group: 'billing', text: 'no right' }] },
    {},
    ['mirror-blocked'],
  ],
])('the verdict on a mirror that %s', (_, ofMirror, ofPartition, kinds) => {
  const partitions = [
    { topic: 'orders', partition: 0, state: 'copying', reason: '', lagMs: 900, ...ofPartition },
  ];
  const mirror = {
    name: 'east',
    state: 'copying',
    checkpointAgeMs: 5_000,
    partitions,
    topics: [] as unknown,
    notes: [],
    ...ofMirror,
  };
  expect(kindsOf({ mirrors: [mirror as MirrorStatus] })).toEqual(kinds);
});
