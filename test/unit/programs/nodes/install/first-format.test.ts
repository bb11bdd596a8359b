import { expect, test } from 'vitest';
import { parsedConfiguration } from '../../../../../src/programs/nodes/configuration-files.ts';
import type { PeerState, Verdict } from '../../../../../src/programs/nodes/format/quorum-survey.ts';
import { identityOf } from '../../../../../src/programs/nodes/install/first-format.ts';
import { workstation } from './workstation.ts';

const VOTERS = [1, 2, 3].map(id => ({ id, host: `k${id}`, port: 9093, directoryId: `${id}`.repeat(22) }));
const CONTROLLER = 'process.roles=broker,controller\nlisteners=PLAINTEXT://k1:9092,CONTROLLER://k1:9093';
const DYNAMIC = 'controller.quorum.bootstrap.servers=k1:9093,k2:9093,k3:9093';
const NODES = {
  voter: `node.id=1\n${CONTROLLER}\n${DYNAMIC}`,
  'further controller': `node.id=4\n${CONTROLLER}\n${DYNAMIC}`,
  broker: `node.id=4\nprocess.roles=broker\nlisteners=PLAINTEXT://k4:9092\n${DYNAMIC}`,
  'static voter': `node.id=1\n${CONTROLLER}\ncontroller.quorum.voters=1@k1:9093,2@k2:9093,3@k3:9093`,
};

function identity(
  node: keyof typeof NODES,
  kind: Verdict['kind'],
  ids: string[],
  hasBackup = false,
  voters = VOTERS,
) {
  const config = parsedConfiguration(
    workstation().context,
    node,
    `${NODES[node]}\ncontroller.listener.names=CONTROLLER`,
  );
  const peers = ids.map((clusterId): PeerState => ({ address: 'k2:9093', kind: 'used', clusterId }));
  const { clusterId, initialVoters } = identityOf(
    config,
    { kind, peers },
    { clusterId: 'A', voters, hasBackup },
  );
  return `${clusterId} ${initialVoters.kind}`;
}

test.each([
  ['voter', 'new-quorum', [], 'A listed'],
  ['voter', 'newcomer', ['A'], 'A listed'],
  ['voter', 'known', ['A'], 'A none'],
  ['voter', 'alone', [], 'A standalone'],
  ['further controller', 'newcomer', ['A'], 'A none'],
  ['broker', 'new-quorum', [], 'A none'],
  ['static voter', 'new-quorum', [], 'A fixed'],
  // The cluster has got a new id from a restore, and its voters have other directories than the bundle says.
  ['voter', 'newcomer', ['B', ''], 'B none'],
  ['broker', 'known', ['B'], 'B none'],
] as const)(
  'a %s whose survey ends as %s with the ids %j is formatted as %s',
  (node, kind, ids, expected) => {
    expect(identity(node, kind, [...ids])).toBe(expected);
  },
);

test('nothing is formatted where that could begin a second history', () => {
  expect(() => identity('voter', 'new-quorum', [], true)).toThrow('the store has a backup');
  expect(() => identity('voter', 'alone', [], true)).toThrow('the store has a backup');
  expect(() => identity('voter', 'known', ['A', 'B'])).toThrow('different clusters (A, B)');
  expect(() => identity('static voter', 'known', ['A'])).toThrow('would vote with an empty log');
});

test('the controllers that were added to one machine join it, and begin no cluster', () => {
  expect(identity('voter', 'newcomer', ['A'], false, [])).toBe('A none');
  expect(() => identity('voter', 'new-quorum', [], false, [])).toThrow('was to begin on one machine');
});
