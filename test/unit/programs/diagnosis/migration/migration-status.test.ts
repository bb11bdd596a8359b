import { describe, expect, test } from 'vitest';
import type { QuorumState } from '../../../../../src/common/client/admin/quorum.ts';
import type {
  MigrationSurvey,
  SurveyedNode,
} from '../../../../../src/programs/diagnosis/migration/migration-survey.ts';
import { currentVoters } from '../../../../../src/programs/diagnosis/current-voters.ts';
import {
  migrationStatus,
  type StatusQuestion,
} from '../../../../../src/programs/diagnosis/migration/migration-status.ts';

const APACHE = { product: 'apache-kafka', version: '4.4' } as const;
const OURS = { product: 'odradek', version: null } as const;

function node(id: number, more: Partial<SurveyedNode> = {}): SurveyedNode {
  const controller = id === 1 ? 'leader' : 'follower';
  return { id, address: null, software: APACHE, broker: 'running', controller, ...more };
}

function orders(replicas: number[], isr = replicas, minimum = 2): MigrationSurvey['partitions'] {
  return [
    {
      topic: 'orders',
      partition: 0,
      leader: isr[0]!,
      replicas,
      isr,
      adding: [],
      removing: [],
      stalled: [],
      minimum,
    },
  ];
}

/** The answer and its reasons, for three combined nodes in sync unless `survey` says otherwise. */
function ask(
  survey: Partial<MigrationSurvey>,
  question: Partial<StatusQuestion> = {},
): (string | number | null)[] {
  const { nodes = [node(1), node(2), node(3)] } = survey;
  const voters = nodes.filter(({ controller }) => controller !== null);
  const { answer, next, obstacles } = migrationStatus(
    {
      clusterId: 'id',
      nodes,
      partitions: orders([1, 2, 3]),
      brokerIds: nodes.map(({ id }) => id),
      troubleOf: id => (nodes.find(each => each.id === id)?.broker === 'down' ? 'silent' : undefined),
      voters: new Map(
        voters.map(({ id, controller }) => [id, controller === 'behind' ? 'silent' : undefined]),
      ),
      gaps: [],
      ...survey,
    },
    { target: 'odradek', node: undefined, allowPause: false, ...question },
  );
  return [answer, next, ...obstacles.map(({ reason }) => reason)];
}

describe('the next node', () => {
  test('is a broker, then a follower, then the active controller', () => {
    const nodes = [node(1), node(2), node(3), node(4, { controller: null })];
    const order: unknown[] = [];
    for (let [answer, next] = ask({ nodes }); answer === 'stop'; [answer, next] = ask({ nodes })) {
      order.push(next);
      nodes[Number(next) - 1] = { ...nodes[Number(next) - 1]!, software: OURS };
    }
    expect(order).toEqual([4, 2, 3, 1]);
    expect(ask({ nodes })).toEqual(['done', null]);
    expect(ask({ nodes }, { target: 'apache-kafka' })).toEqual(['stop', 4]);
  });

  test('is unknown, and the move is not done, while a node does not tell its program', () => {
    const moved = [1, 2, 3].map(id => node(id, { software: OURS }));
    const silent = ask({ nodes: [...moved, node(11, { software: null, broker: null })] });
    expect(silent).toEqual(['unknown', null, expect.stringContaining('--controller-config')]);
    const down = node(4, { software: null, broker: 'down', controller: null });
    expect(ask({ nodes: [...moved, down] }).slice(0, 2)).toEqual(['wait', null]);
    expect(ask({ nodes: moved, partitions: orders([1, 2, 3], [1, 2]) }).slice(0, 2)).toEqual(['wait', null]);
  });
});

describe('a node must wait', () => {
  test('for a replica that min.insync.replicas needs, and that replica need not wait', () => {
    const survey = { partitions: orders([1, 2, 3], [1, 2]) };
    expect(ask(survey, { allowPause: true })).toEqual(['wait', 2, 'broker 3 is not in sync for orders-0']);
    expect(ask(survey, { node: 3 })).toEqual(['stop', 3]);
    expect(ask({ partitions: orders([1, 2, 3], [1, 2], 1) })).toEqual(['stop', 2]);
  });

  test('for the end of the previous move, even where min.insync.replicas would allow the stop', () => {
    const partitions = orders([1, 2, 3], [1, 2], 1);
    const moved = { partitions, nodes: [node(1), node(2), node(3, { software: OURS })] };
    expect(ask(moved)).toEqual(['wait', 2, 'broker 3 is not in sync for orders-0']);
    const moving = { partitions, nodes: [node(1), node(2), node(3, { software: null, broker: 'down' })] };
    expect(ask(moving).slice(0, 2)).toEqual(['wait', 2]);
    expect(ask(moving, { node: 2 })).toEqual(['stop', 2]);
  });

  test('for a broker that has died and is still in the ISR', () => {
    const nodes = [node(1), node(2), node(3, { broker: 'down', software: null })];
    expect(ask({ nodes })).toEqual(['wait', 2, 'broker 3 does not answer, and is a replica of orders-0']);
  });

  test('for another voter', () => {
    const nodes = [node(1), node(2), node(3, { controller: 'behind' })];
    expect(ask({ nodes })).toEqual(['wait', 2, expect.stringContaining('controller 3 is down')]);
  });
});

test.each([
  ['orders-0 is unavailable while broker 2 is down', { partitions: orders([2]) }],
  ['writes with acks=all to orders-0 fail while broker 2 is down', { partitions: orders([1, 2]) }],
  [
    'no majority while node 2 is down',
    { nodes: [node(1), node(2), node(3, { controller: null, software: OURS })] },
  ],
])('a pause needs --allow-pause: %s', (text, survey) => {
  expect(ask(survey)).toEqual(['pause', 2, expect.stringContaining(text)]);
  expect(ask(survey, { allowPause: true })).toEqual(['stop', 2, expect.stringContaining(text)]);
  expect(ask(survey, { node: 3 })).toEqual(['stop', 3]);
});

test('an incomplete survey or a wrong id is never a yes', () => {
  const gaps = [{ kind: 'unknown', reason: 'no right', names: [] }] as const;
  expect(ask({ gaps }, { allowPause: true })).toEqual(['unknown', 2, 'no right']);
  expect(ask({}, { node: 9 }).slice(0, 2)).toEqual(['unknown', 9]);
});

test('a voter is current only if it has fetched well after the first look, and has the committed records', () => {
  /** Voter 1 leads. Each voter is given as its last fetch and its log end. */
  const quorum = (leaderEpoch: number, ...voters: [number, number][]): QuorumState => ({
    leaderId: 1,
    leaderEpoch,
    highWatermark: 50,
    voters: voters.map(([lastFetchTimestamp, logEndOffset], index) => ({
      replicaId: index + 1,
      replicaDirectoryId: 'A'.repeat(22),
      logEndOffset,
      lastFetchTimestamp,
      lastCaughtUpTimestamp: -1,
    })) as unknown as QuorumState['voters'],
    observers: [],
    listeners: new Map(),
  });
  const before = quorum(4, [10_000, 50], [9_900, 50], [9_900, 50], [9_900, 20]);
  const voters: [number, number][] = [
    [11_000, 52],
    [10_900, 50],
    [10_400, 50],
    [10_900, 49],
  ];
  expect(currentVoters(before, quorum(4, ...voters))).toEqual([1, 2]);
  expect(currentVoters(before, quorum(5, ...voters))).toEqual([1]);
});

test('no controller is stopped while another one fetches, but does not respond yet', () => {
  const nodes = [APACHE, OURS, null].map((software, slot) => node(slot + 1, { software, broker: null }));
  const survey = { nodes, partitions: [] };
  expect(ask(survey)).toEqual(['wait', 1, expect.stringContaining('controller 3 does not respond')]);
  expect(ask(survey, { node: 1 })).toEqual(['stop', 1]);
});
