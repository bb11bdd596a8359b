import { expect, test } from 'vitest';
import {
  isPause,
  judgeRemoval,
  judgeStop,
  type StopFacts,
} from '../../../../src/broker/metadata/stop-rule.ts';
import type { NodeTrouble } from '../../../../src/common/protocol/messages/30012-drain-nodes.ts';

interface Case {
  readonly replicas?: number[];
  readonly isr?: number[];
  readonly adding?: number[];
  readonly removing?: number[];
  readonly stalled?: number[];
  readonly minimum?: number;
  readonly brokerIds?: number[];
  readonly voters?: number[];
  readonly troubles?: Record<number, NodeTrouble | undefined>;
}

function factsOf(given: Case): StopFacts {
  const { replicas = [1, 2, 3], isr = replicas, adding = [], stalled = [], minimum = 2 } = given;
  const { brokerIds = replicas, voters = [], troubles = {}, removing = [] } = given;
  return {
    partitions: [{ topic: 'orders', partition: 0, replicas, isr, adding, removing, stalled, minimum }],
    brokerIds,
    troubleOf: id => troubles[id],
    voters: new Map(voters.map(id => [id, troubles[id]])),
  };
}

test.for<[string, Case, number[], string[]]>([
  ['a healthy cluster spares a node', { voters: [1, 2, 3] }, [1], []],
  ['a replica that is behind holds the others', { isr: [1, 2] }, [1], ['behind 3']],
  ['min.insync.replicas decides, not a perfect ISR', { isr: [1, 2], minimum: 1 }, [1], []],
  ['the last replica in sync is held', { isr: [1] }, [1], ['behind 2', 'behind 3']],
  ['a replica that is behind can stop', { isr: [1] }, [3], []],
  [
    'a silent broker does not count, though it is in the ISR',
    { troubles: { 2: 'silent' } },
    [1],
    ['silent 2'],
  ],
  ['nor does a drained one', { troubles: { 2: 'drained' } }, [1], ['drained 2']],
  ['nor does a replica on a full disk', { stalled: [3] }, [1], ['stalled 3']],
  ['a broker with a full disk can stop', { stalled: [3] }, [3], []],
  [
    'a node that is down can always restart',
    { voters: [1, 2, 3], troubles: { 1: 'down', 2: 'down' } },
    [1],
    [],
  ],
  ['a silent node may still serve', { troubles: { 1: 'silent', 2: 'down' } }, [1], ['down 2']],
  ['a node without a replica is not held', { troubles: { 2: 'down' } }, [4], []],
  ['one replica is a pause', { replicas: [1], minimum: 2 }, [1], ['alone -1']],
  [
    'so it is while it is being moved',
    { replicas: [1, 2], isr: [1], adding: [2], removing: [1], minimum: 1 },
    [1],
    ['alone -1'],
  ],
  ['an added replica counts once it is in sync', { replicas: [1, 2], adding: [2], minimum: 1 }, [1], []],
  ['a growing partition keeps its writes', { isr: [1, 2], adding: [3] }, [1], ['behind 3']],
  ['and its reads', { replicas: [1, 2], isr: [1], adding: [2] }, [1], ['behind 2']],
  [
    'a move that keeps the factor holds no stop',
    { isr: [1, 2], adding: [3], removing: [2] },
    [1],
    ['no-spare -1'],
  ],
  [
    'nor does a growth that ends at min.insync.replicas',
    { replicas: [1, 2, 3, 4], isr: [1, 2], adding: [3, 4], removing: [2], minimum: 3 },
    [1],
    ['no-spare -1'],
  ],
  ['a stop is allowed if every order would cost the writes', { replicas: [1, 2] }, [1], ['no-spare -1']],
  ['the last replica in sync keeps the reads', { replicas: [1, 2], isr: [1] }, [1], ['behind 2']],
  ['one replica is enough for reads', { minimum: 3, troubles: { 2: 'down' } }, [1], ['no-spare -1']],
  ['the replica for reads must be healthy', { minimum: 3, troubles: { 3: 'silent' } }, [1, 2], ['silent 3']],
  ['two replicas on one machine are refused', {}, [1, 2], ['together -1']],
  ['all brokers can stop at once', {}, [1, 2, 3], ['alone -1']],
  ['so can all that run', { brokerIds: [1, 2, 3, 4], troubles: { 4: 'down' } }, [1, 2, 3], ['alone -1']],
  ['all replicas cannot while other brokers run', { brokerIds: [1, 2, 3, 4] }, [1, 2, 3], ['together -1']],
  ['a single replica can', { replicas: [1], brokerIds: [1, 2, 3] }, [1, 2], ['alone -1']],
  [
    'a missing voter holds the others',
    { voters: [7, 8, 9], troubles: { 9: 'down' } },
    [7],
    ['quorum down 9'],
  ],
  ['five voters spare a second one', { voters: [5, 6, 7, 8, 9], troubles: { 9: 'down' } }, [7], []],
  ['two voters pause', { voters: [7, 8] }, [7], ['quorum no-spare -1']],
  ['one voter pauses', { voters: [7] }, [7], ['quorum alone -1']],
])('%s', ([, given, nodeIds, expected]) => {
  const words = judgeStop(factsOf(given), nodeIds).map(
    ({ cause, nodeId, topics }) => `${topics.length === 0 ? 'quorum ' : ''}${cause} ${nodeId}`,
  );
  expect(words).toEqual(expected);
});

test('in every small cluster, drains go on exactly until a further one would cost writes or reads that it can keep', () => {
  for (let factor = 2; factor <= 5; factor++) {
    const replicas = Array.from({ length: factor }, (_, id) => id);
    for (let minimum = 1; minimum <= factor + 1; minimum++) {
      for (let downs = 0; downs < 2 ** factor; downs++) {
        const isr = replicas.filter(id => (downs & (1 << id)) === 0);
        const troubles: Case['troubles'] = Object.fromEntries(
          replicas.map(id => [id, isr.includes(id) ? undefined : 'down']),
        );
        for (const id of isr) {
          if (judgeStop(factsOf({ replicas, isr, minimum, troubles }), [id]).every(isPause))
            troubles[id] = 'drained';
        }
        const kept = minimum < factor ? minimum : 1;
        expect(isr.filter(id => troubles[id] === undefined)).toHaveLength(Math.min(kept, isr.length));
      }
    }
  }
});

test.for<[number, Record<number, NodeTrouble>, number[]]>([
  [3, {}, []],
  [2, {}, []],
  [3, { 3: 'down' }, [3]],
  [3, { 1: 'drained', 3: 'down' }, [3]],
  [3, { 1: 'down' }, []],
  [4, { 3: 'down' }, []],
  [5, { 2: 'drained', 3: 'drained' }, [2, 3]],
  [5, { 1: 'down', 2: 'drained', 3: 'drained' }, []],
  [3, { 1: 'down', 2: 'down' }, [2]],
])(
  'the removal of the first of %i voters, with the troubles %j, is held by %j',
  ([count, troubles, holding]) => {
    const { voters } = factsOf({ voters: [1, 2, 3, 4, 5].slice(0, count), troubles });
    expect(judgeRemoval(voters, 1).map(({ nodeId }) => nodeId)).toEqual(holding);
  },
);
