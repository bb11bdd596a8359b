import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { HostAndPort, NetworkClient } from '../../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  AlterPartitionRequest,
  AlterPartitionResponse,
  NO_PARTITION_EPOCH,
} from '../../../common/protocol/messages/56-alter-partition.ts';
import { EPOCH_ENDS } from '../../replication/follower/leader-end-point.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import type { BrokerToControllerChannel } from './broker-to-controller-channel.ts';
import { type Claim, type Verdict, Witness } from './witness.ts';
import { groupBy } from '../../../common/base/collections/lists.ts';

const ALTER_PARTITION = { request: AlterPartitionRequest, response: AlterPartitionResponse };

/** How long followers may be silent before the controller is asked too, ms. */
const FOLLOWERS_MS = 100;
/** The longest wait for a confirmation, ms. */
const CONFIRMATION_MS = 2_000;
/** The pause between two requests to the controller, ms. Each of them adds a record to the metadata log. */
const CONTROLLER_PAUSE_MS = 20;

/** The answers of a follower to a leader epoch that is one above the claimed epoch. */
const FOLLOWER_VERDICTS: ReadonlyMap<number, Verdict> = new Map([
  [Errors.UNKNOWN_LEADER_EPOCH, 'confirmed'],
  [Errors.NONE, 'replaced'],
  [Errors.FENCED_LEADER_EPOCH, 'replaced'],
]);

/** The answers of the controller. It checks the leader and its epoch before the partition epoch. */
const CONTROLLER_VERDICTS: ReadonlyMap<number, Verdict> = new Map([
  [Errors.INVALID_UPDATE_VERSION, 'confirmed'],
  [Errors.FENCED_LEADER_EPOCH, 'replaced'],
]);

/** The state of a partition that decides who can confirm its leader. */
export type LedPartition = Pick<
  Partition,
  'topicPartition' | 'topicId' | 'leaderEpoch' | 'partitionState' | 'isUnderMinIsr'
> & { readonly registration: Pick<Partition['registration'], 'elr'> };

export interface LeadershipConfirmerOptions {
  readonly nodeId: number;
  readonly brokerEpoch: () => BrokerEpoch;
  readonly addressOf: (brokerId: number) => HostAndPort | undefined;
  /** The confirmer closes both. No other request may use them: it could hold up the connection. */
  readonly client: Pick<NetworkClient, 'send' | 'close'>;
  readonly controller: Pick<BrokerToControllerChannel, 'send' | 'close'>;
}

/**
 * Finds out whether this broker still leads a partition. Its own metadata cannot tell: the broker may have been frozen
 * or cut off. No clock is trusted. The evidence is an answer to a request that left after the question was asked:
 *
 * - **All other members of the ISR know no later leader epoch.** A clean election picks one of them, and the new leader
 *   acknowledges nothing before it knows its epoch. This holds only while no replica outside the ISR is eligible.
 * - **The controller knows no later leader epoch.** It is asked if the followers cannot confirm, or are late.
 *
 * Neither request changes anything, however late it arrives.
 */
export class LeadershipConfirmer {
  private readonly timers: Timers;
  private readonly options: LeadershipConfirmerOptions;
  private readonly followers = new Map<number, Witness>();
  private readonly controller: Witness;

  constructor(timers: Timers, options: LeadershipConfirmerOptions) {
    this.timers = timers;
    this.options = options;
    this.controller = new Witness(timers, claims => this.askController(claims), CONTROLLER_PAUSE_MS);
  }

  /**
   * Resolves if no other leader had acknowledged a write to `partition` at the time of this call. Rejects with
   * NOT_LEADER_OR_FOLLOWER if there is a later leader epoch, and with REQUEST_TIMED_OUT if nobody can tell.
   */
  confirm(partition: LedPartition): Promise<void> {
    const { topicPartition, topicId, leaderEpoch, partitionState, registration } = partition;
    const claim = { ...topicPartition, topicId, leaderEpoch };
    const followers = partitionState.maximalIsr.filter(id => id !== this.options.nodeId);
    const areEnough = followers.length > 0 && !partition.isUnderMinIsr && registration.elr.length === 0;
    return new Promise((resolve, reject) => {
      let isControllerAsked = false;
      let missing = followers.length;
      const end = (code?: number): void => {
        isControllerAsked = true;
        late.cancel();
        deadline.cancel();
        if (code === undefined) resolve();
        else reject(new KafkaError(code));
      };
      const askController = (): void => {
        if (isControllerAsked) return;
        isControllerAsked = true;
        void this.controller.ask(claim).then(verdict => {
          if (verdict === 'confirmed') end();
          else if (verdict === 'replaced') end(Errors.NOT_LEADER_OR_FOLLOWER);
        });
      };
      const late = this.timers.after(FOLLOWERS_MS, askController);
      const deadline = this.timers.after(CONFIRMATION_MS, () => end(Errors.REQUEST_TIMED_OUT));
      if (!areEnough) askController();
      for (const id of areEnough ? followers : []) {
        void this.follower(id)
          .ask(claim)
          .then(verdict => {
            if (verdict === 'replaced') end(Errors.NOT_LEADER_OR_FOLLOWER);
            else if (verdict === 'unknown') askController();
            else if (--missing === 0) end();
          });
      }
    });
  }

  close(): void {
    this.options.client.close();
    this.options.controller.close();
  }

  private follower(brokerId: number): Witness {
    let witness = this.followers.get(brokerId);
    if (witness === undefined) {
      witness = new Witness(this.timers, claims => this.askFollower(brokerId, claims), 0);
      this.followers.set(brokerId, witness);
    }
    return witness;
  }

  /**
   * Asks with the next leader epoch. The claimed one would get NOT_LEADER_OR_FOLLOWER, which is also the answer of a
   * broker whose replica has been moved away.
   */
  private async askFollower(brokerId: number, claims: readonly Claim[]): Promise<Verdict[]> {
    const { nodeId, addressOf, client } = this.options;
    const address = addressOf(brokerId);
    if (address === undefined) return [];
    const topics = byTopic(claims).map(ofTopic => ({
      topic: ofTopic[0]!.topic,
      partitions: ofTopic.map(({ partition, leaderEpoch }) => ({
        partition,
        currentLeaderEpoch: leaderEpoch + 1,
        leaderEpoch,
      })),
    }));
    const body = { replicaId: nodeId, topics };
    const answer = await client.send(address, EPOCH_ENDS, body, { timeoutMs: CONFIRMATION_MS });
    return claims.map(({ topic, partition }) => {
      const found = answer.topics
        .find(each => each.topic === topic)
        ?.partitions.find(each => each.partition === partition);
      return (found && FOLLOWER_VERDICTS.get(found.errorCode)) ?? 'unknown';
    });
  }

  /** Sends an AlterPartition that every controller refuses. The error tells whether the leader epoch is the latest. */
  private async askController(claims: readonly Claim[]): Promise<Verdict[]> {
    const { nodeId, brokerEpoch, controller } = this.options;
    const topics = byTopic(claims).map(ofTopic => ({
      topicName: ofTopic[0]!.topic,
      topicId: ofTopic[0]!.topicId,
      partitions: ofTopic.map(({ partition, leaderEpoch }) => ({
        partitionIndex: partition,
        leaderEpoch,
        partitionEpoch: NO_PARTITION_EPOCH,
      })),
    }));
    const body = { brokerId: nodeId, brokerEpoch: brokerEpoch(), topics };
    const answer = await controller.send(ALTER_PARTITION, body, { timeoutMs: CONFIRMATION_MS });
    return claims.map(({ topic, topicId, partition }) => {
      const found = answer.topics
        .find(each => each.topicId === topicId || each.topicName === topic)
        ?.partitions.find(each => each.partitionIndex === partition);
      return (found && CONTROLLER_VERDICTS.get(found.errorCode)) ?? 'unknown';
    });
  }
}

function byTopic(claims: readonly Claim[]): Claim[][] {
  return [...groupBy(claims, ({ topic }) => topic).values()];
}
