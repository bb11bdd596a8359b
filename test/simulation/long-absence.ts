import { REMOVAL_CHECKPOINT } from '../../src/broker/log/format/log-file-names.ts';
import type { TopicPartition } from '../../src/broker/log/format/topic-partition.ts';
import { CHANGELOG_TOPIC, COMPACTED_TOPIC } from './checkers/compaction.ts';
import { leads, moveLeader, successorOf } from './move-leader.ts';
import type { ScenarioSteps } from './scenario-steps.ts';
import type { ClusterNode } from './sim-node.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

/** The longest absence: an ISR must shrink first, and the leader must stop waiting for its follower. */
const AWAY_MS = 9_000;
const COPY_MS = 3_000;
const TROUBLES = [
  'none',
  'kill',
  'crashAtSwap',
  'crashAtSwap',
  'killLeader',
  'moveLeader',
  'awayAgain',
] as const;

interface Absence {
  readonly where: TopicPartition;
  readonly leader: ClusterNode;
  readonly follower: ClusterNode;
}

function logOn({ server }: ClusterNode, { topic, partition }: TopicPartition) {
  return server?.services?.replicaManager.partition(topic, partition)?.log;
}

function absenceIn(world: World, where: TopicPartition): Absence | undefined {
  const leader = world.nodes.find(node => node.isUp && leads(node, where));
  const follower = leader && successorOf(world, leader, where);
  if (leader === undefined || follower === undefined) return undefined;
  return (logOn(follower, where)?.logEndOffset ?? 0) > 0 ? { where, leader, follower } : undefined;
}

/**
 * A follower is cut off, frozen or dead until its leader has removed tombstones or markers that it lacks. More trouble
 * strikes while it copies the log anew. Returns the time that this takes at most, in ms.
 */
export function beginLongAbsence(world: World, random: SimRandom, steps: ScenarioSteps): number | undefined {
  const absence = absenceIn(world, { topic: random.pick([COMPACTED_TOPIC, CHANGELOG_TOPIC]), partition: 0 });
  if (absence === undefined) return undefined;
  const { where, follower } = absence;
  // A broken link is no routine.
  if (world.options.isRoutine === true && isNeededVoter(world, follower)) return undefined;
  const end = logOn(follower, where)!.logEndOffset;
  const comeBack = sendAway(world, random, steps, absence);
  steps.soon(() => {
    const leader = world.nodes.find(node => node !== follower && leads(node, where));
    if (leader === undefined || (logOn(leader, where)?.removals.endOffset ?? 0) <= end) return false;
    const successor = random.chance(0.3) ? successorOf(world, leader, where) : undefined;
    if (successor !== undefined) moveLeader(world, steps, where, successor);
    steps.later(random.scaled(10, 500), () => {
      comeBack();
      troubleCopy(world, random, steps, absence);
    });
    return true;
  }, AWAY_MS);
  return AWAY_MS + 2 * COPY_MS;
}

/**
 * A replica is told of removals that never were: its leader claims them while it is away, in any topic. Or a start finds
 * the file of removals corrupt. Returns the time that this takes at most, in ms.
 */
export function beginFalseRemoval(world: World, random: SimRandom, steps: ScenarioSteps): number | undefined {
  const node = random.pick(world.nodes);
  const paths = node.disk.paths().filter(path => path.endsWith(`/${REMOVAL_CHECKPOINT}`));
  if (paths.length > 0 && random.chance(0.5)) {
    for (const path of paths) node.disk.storage.corrupt(path, 0, Buffer.from('x'));
    world.note(`the removal checkpoints of ${node.process.name} are corrupt`);
    steps.node = node;
    steps.endProcess(node, random.scaled(20, 500), 'kill');
    return 500;
  }
  const partitions = [...(node.server?.services?.replicaManager.partitions() ?? [])];
  const absence =
    partitions.length === 0 ? undefined : absenceIn(world, random.pick(partitions).topicPartition);
  if (absence === undefined) return undefined;
  const { where, leader, follower } = absence;
  const end = logOn(follower, where)!.logEndOffset;
  const comeBack = sendAway(world, random, steps, absence);
  steps.soon(() => {
    const log = leads(leader, where) ? logOn(leader, where) : undefined;
    if (log === undefined || Number(log.highWatermark) < Number(end) + 10) return false;
    world.sometimes('a false alarm was raised about removals');
    log.removals.onRemoved(log.highWatermark);
    comeBack();
    troubleCopy(world, random, steps, absence);
    return true;
  }, AWAY_MS);
  return AWAY_MS + 2 * COPY_MS;
}

function isNeededVoter({ nodes }: World, { isController }: ClusterNode): boolean {
  return isController && nodes.filter(node => node.isController).length < 3;
}

/** Returns the function that ends the absence. */
function sendAway(world: World, random: SimRandom, steps: ScenarioSteps, absence: Absence): () => void {
  const { where, leader, follower } = absence;
  const ways = ['cut off', 'frozen', 'dead'] as const;
  const how = isNeededVoter(world, follower)
    ? 'cut off'
    : random.pick(world.options.isRoutine === true ? ways.slice(1) : ways);
  world.note(
    `${follower.process.name} is ${how} while ${leader.process.name} leads ${where.topic}-${where.partition}`,
  );
  steps.node = follower;
  if (how === 'cut off') steps.blockBoth(leader.host, follower.host);
  else if (how === 'frozen') steps.pause(follower);
  else steps.endProcess(follower, AWAY_MS, 'power if possible');
  return () => {
    steps.unblock();
    steps.resume();
    world.start(follower);
  };
}

function troubleCopy(
  world: World,
  random: SimRandom,
  steps: ScenarioSteps,
  { where, follower }: Absence,
): void {
  const trouble = random.pick(TROUBLES);
  steps.soon(() => {
    const log = logOn(follower, where);
    const copy = log && follower.server?.services?.logManager.replacements.of(log);
    const leader = world.nodes.find(node => node.isUp && leads(node, where));
    if (copy === undefined || copy.sizeInBytes === 0 || leader === undefined) return false;
    if (trouble === 'crashAtSwap' && (log!.compaction.cleanerCheckpoint !== 0 || copy.checkpoints.isDirty))
      return false;
    world.note(
      `${follower.process.name} copies ${where.topic}-${where.partition} anew, and meets: ${trouble}`,
    );
    world.sometimes(`a new copy met ${trouble}`);
    const successor = successorOf(world, leader, where);
    if (trouble === 'kill') steps.endProcess(follower, random.scaled(20, 500), 'power if possible');
    else if (trouble === 'crashAtSwap') crashSoon(world, random, steps, follower);
    else if (trouble === 'killLeader') steps.endProcess(leader, random.scaled(100, 2_000), 'kill');
    else if (trouble === 'moveLeader' && successor !== undefined) moveLeader(world, steps, where, successor);
    else if (trouble === 'awayAgain' && world.options.isRoutine === true) steps.pause(follower);
    else if (trouble === 'awayAgain') steps.blockBoth(leader.host, follower.host);
    steps.later(random.scaled(300, COPY_MS), () => steps.finish());
    return true;
  }, COPY_MS);
}

/** The node dies between two of the next operations of its disk. */
function crashSoon(world: World, random: SimRandom, steps: ScenarioSteps, node: ClusterNode): void {
  if (!world.mayDie(node)) return;
  const { disk } = node;
  disk.faults.crashAfterChanges = random.below(20);
  disk.onCrashPoint = () => world.kill(node);
  steps.onEnd(() => {
    disk.faults.crashAfterChanges = Number.POSITIVE_INFINITY;
    world.start(node);
  });
}
