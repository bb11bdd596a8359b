import {
  isCaughtUp,
  isFollowing,
  type QuorumHealth,
  type VoterHealth,
} from '../../../common/client/admin/quorum-health.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import type { Suggest } from '../suggest.ts';
import { type Problem, problem } from './problem.ts';
import type { Survey } from './survey.ts';

/* Controllers that should vote, but only observe the quorum. */

/** Whether the voter's entry names a lost disk, and a node with its id follows the leader from another disk. */
export function hasNewDisk({ observers }: QuorumHealth, voter: VoterHealth): boolean {
  return !isFollowing(voter) && observers.some(each => each.id === voter.id && isFollowing(each));
}

/** `answer` is the voter's answer to the brokers: `null` if it gave none, `undefined` if they did not ask. */
export function newDiskAdvice(
  { id, addresses }: VoterHealth,
  answer: HostAndPort | null | undefined,
  suggest: Suggest,
): string {
  // A node that is a broker too asks itself at its new address. `quorum add ID` would use the old one.
  const hasOldAddress =
    answer === undefined || addresses.some(({ host, port }) => host === answer?.host && port === answer.port);
  if (hasOldAddress) return `Make it a voter again: ${suggest('odradek quorum add', [id])}`;
  const command = suggest('odradek quorum add', [], { config: '/etc/odradek/server.properties' });
  return `It does not answer at its old address. Make it a voter again, on its machine: sudo ${command}`;
}

/**
 * Running controllers that `controller.quorum.voters` lists, but the voter set does not. A broker's own configuration
 * decides about it; for a node that is only a controller, all brokers must list it. An observer that is still catching
 * up is joining, and a stopped one may have been removed on purpose, so neither is a problem.
 */
export function* unlistedVoters(
  quorum: QuorumHealth,
  { voterLists, brokers }: Survey,
  suggest: Suggest,
): Iterable<Problem> {
  for (const observer of quorum.observers) {
    const { id } = observer;
    if (!isCaughtUp(observer) || quorum.voters.some(each => each.id === id)) continue;
    const lists = brokers.some(each => each.id === id) ? [voterLists.get(id)] : [...voterLists.values()];
    if (lists.length === 0 || !lists.every(list => list?.includes(id))) continue;
    yield problem(
      'not-voting',
      `Controller ${id} is in controller.quorum.voters, but does not vote: it only observes the quorum`,
      `Clients are served, but the voters are only ${quorum.voters.map(each => each.id).join(', ')}.`,
      quorum.isDynamic
        ? 'If it was removed on purpose, stop it, or replace that key by controller.quorum.bootstrap.servers on all nodes. ' +
            `Otherwise make it a voter: ${suggest('odradek quorum add', [id])}`
        : `The key differs on controller ${quorum.leaderId}. Give it the same value on all nodes, and restart those that change.`,
    );
  }
}
