import type { Offset, ProducerId } from '../../src/common/base/int64.ts';
import type { TopicPartition } from '../../src/broker/log/format/topic-partition.ts';
import { InternalTopic } from '../../src/broker/metadata/topic-name.ts';
import { WriteTxnMarkersRequest } from '../../src/common/protocol/messages/27-write-txn-markers.ts';
import type { ProducerStateEntry } from '../../src/broker/log/producers/producer-state-entry.ts';
import { TRANSACTIONAL_TOPIC } from './checkers/transactions.ts';
import { moveLeader, moveLeadersFrom, successorOf } from './move-leader.ts';
import { bodyOf, requestsInFlight } from './requests-in-flight.ts';
import { PATIENCE_MS, type ScenarioSteps } from './scenario-steps.ts';
import type { SimConnection } from './sim-connection.ts';
import type { ClusterNode } from './sim-node.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

/** Until another broker is the coordinator and has written a marker to the same partition. */
const MOVE_MS = 9_000;
/** From then on, until the producer's next transaction has begun there. */
const NEXT_MS = 1_500;
const MARKED_TOPICS: readonly string[] = [TRANSACTIONAL_TOPIC, InternalTopic.CONSUMER_OFFSETS];

/** A marker on its way from a coordinator to the leader of a partition. */
interface SentMarker {
  readonly connection: SimConnection;
  readonly coordinator: ClusterNode;
  readonly leader: ClusterNode;
  readonly where: TopicPartition;
  readonly producerId: ProducerId;
  readonly coordinatorEpoch: number;
  readonly transactionVersion: number;
}

/**
 * The markers of a coordinator arrive twice, or for the first time, when another one has written markers of the same
 * producers: those that the first one has decided, or those of a later transaction. Gives the time it takes at most, ms.
 */
export function beginLateMarker(world: World, random: SimRandom, steps: ScenarioSteps): number | undefined {
  if (!hasCoordinator(world)) return undefined;
  steps.soon(() => {
    const [marker] = markersInFlight(world);
    if (marker === undefined) return false;
    holdMarker(world, random, steps, marker);
    return true;
  });
  return PATIENCE_MS + MOVE_MS + NEXT_MS + 1_000;
}

function hasCoordinator({ nodes }: World): boolean {
  const brokers = nodes.filter(({ isBroker, isUp }) => isBroker && isUp);
  if (brokers.length < 2) return false;
  return brokers.some(({ server }) => {
    for (const { isLeader, topicPartition } of server?.services?.replicaManager.partitions() ?? [])
      if (isLeader && topicPartition.topic === InternalTopic.TRANSACTION_STATE) return true;
    return false;
  });
}

/** The first marker of each request that is on its way. */
function* markersInFlight(world: World): Generator<SentMarker, void, undefined> {
  for (const request of requestsInFlight(world)) {
    const [marker] = bodyOf(request, WriteTxnMarkersRequest)?.markers ?? [];
    const [topic] = marker?.topics ?? [];
    if (marker === undefined || topic === undefined) continue;
    const { connection, sender: coordinator, receiver: leader } = request;
    const { producerId, coordinatorEpoch, transactionVersion } = marker;
    const where = { topic: topic.name, partition: topic.partitionIndexes[0]! };
    yield { connection, coordinator, leader, where, producerId, coordinatorEpoch, transactionVersion };
  }
}

/** The state of the marker's producer on `node`; `undefined` unless `node` leads the marker's partition. */
function producerOn(
  { server }: ClusterNode,
  { where, producerId }: SentMarker,
): ProducerStateEntry | undefined {
  const partition = server?.services?.replicaManager.partition(where.topic, where.partition);
  return partition?.isLeader === true
    ? partition.log?.producerState.activeProducers.get(producerId)
    : undefined;
}

/**
 * A marker of the old protocol is on its way for long, and its coordinator gives it up and sends it again. It arrives
 * when a later transaction with the same producer epoch is open. Returns the time that this takes at most, in ms.
 */
export function beginAbandonedMarker(
  world: World,
  random: SimRandom,
  steps: ScenarioSteps,
): number | undefined {
  if (!hasCoordinator(world)) return undefined;
  steps.soon(() => {
    for (const marker of markersInFlight(world)) {
      const firstOffset = producerOn(marker.leader, marker)?.currentTxnFirstOffset;
      if (marker.transactionVersion >= 2 || firstOffset === undefined) continue;
      abandonMarker(world, random, steps, marker, firstOffset);
      return true;
    }
    return false;
  });
  return PATIENCE_MS + MOVE_MS;
}

/** The coordinator gives up because the partition has another leader for a while, or because it sees a reset. */
function abandonMarker(
  world: World,
  random: SimRandom,
  steps: ScenarioSteps,
  marker: SentMarker,
  firstOffset: Offset,
): void {
  const { connection, coordinator, leader, where } = marker;
  const successor = random.chance(0.6) ? successorOf(world, leader, where) : undefined;
  const release = steps.holdAll([connection], successor === undefined ? 'late' : 'held')!;
  const route = `from ${coordinator.process.name} to ${leader.process.name}`;
  const why = successor === undefined ? 'a reset' : `a reign of ${successor.process.name}`;
  world.note(`a marker for ${where.topic}-${where.partition} ${route} will arrive after ${why}`);
  const whenNextIsOpen = (node: ClusterNode, then: () => void): void =>
    steps.when(() => {
      if ((producerOn(node, marker)?.currentTxnFirstOffset ?? -1) <= firstOffset) return false;
      then();
      return true;
    });
  whenNextIsOpen(leader, () => {
    world.note('the marker arrives');
    world.sometimes(
      `an abandoned marker arrived in ${successor === undefined ? 'the same' : 'a later'} reign`,
    );
    release();
    connection.client.outgoing.release();
    steps.later(100, () => steps.finish());
  });
  if (successor === undefined) return;
  // All markers for the leader wait behind the held one, and the producer with them.
  moveLeadersFrom(world, steps, leader, ({ topic }) => MARKED_TOPICS.includes(topic));
  whenNextIsOpen(successor, () => moveLeader(world, steps, where, leader));
}

function holdMarker(world: World, random: SimRandom, steps: ScenarioSteps, marker: SentMarker): void {
  const { connection, coordinator, leader, where, coordinatorEpoch } = marker;
  const release = steps.holdAll([connection], 'late');
  if (release === undefined) return;
  const how = replaceCoordinator(world, random, steps, marker);
  const names = [coordinator, leader].map(({ process }) => process.name);
  world.note(
    `a marker for ${where.topic}-${where.partition} from ${names[0]} to ${names[1]} will arrive late: ${names[0]} is to ${how}`,
  );
  const state = (): ProducerStateEntry | undefined => producerOn(leader, marker);
  const letGo = (): void => {
    world.sometimes('a marker of a replaced coordinator arrived');
    steps.unblock();
    release();
    steps.later(500, () => steps.finish());
  };
  steps.soon(() => {
    if ((state()?.coordinatorEpoch ?? -1) <= coordinatorEpoch) return false;
    // The next transaction, if it has the same epoch, is what the late marker would end.
    const giveUpMs = world.nowMs + (random.chance(0.6) ? NEXT_MS : 0);
    steps.when(() => {
      if (state()?.currentTxnFirstOffset === undefined && world.nowMs < giveUpMs) return false;
      letGo();
      return true;
    });
    return true;
  }, MOVE_MS);
}

/**
 * Has another broker, or the same one in a later epoch, lead the partition of the coordinator. Nothing else of it reaches
 * the leader of the marker's partition meanwhile, or at least it does not hear of that.
 */
function replaceCoordinator(
  world: World,
  random: SimRandom,
  steps: ScenarioSteps,
  { coordinator, leader }: SentMarker,
): string {
  const isController = coordinator.server?.quorum?.leaderAndEpoch().leaderId === coordinator.id;
  const ways = [
    'stop',
    ...(world.mayDie(coordinator) ? ['end', 'end'] : []),
    ...(isController ? [] : ['fall']),
  ];
  const way = random.pick(ways);
  if (random.chance(0.7) && !leader.isController) steps.blockLink(coordinator.host, leader.host);
  if (way === 'end') steps.later(1, () => steps.endProcess(coordinator, random.scaled(100, 3_000), 'kill'));
  else if (way === 'stop') coordinator.stop();
  else for (const node of world.nodes) if (node.isController) steps.blockBoth(coordinator.host, node.host);
  return way;
}
