import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { HostAndPort, NetworkClient } from '../../../common/client/connection/network-client.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { OFFSET_FOR_LEADER_EPOCH } from '../../../common/protocol/messages/23-offset-for-leader-epoch.ts';
import { ALTER_PARTITION, NO_PARTITION_EPOCH } from '../../../common/protocol/messages/56-alter-partition.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { Timers } from '../../../common/runtime/runtime.ts';
import type { ControllerEndpoint } from '../../quorum/quorum-access.ts';
import type { BrokerToControllerChannel } from './broker-to-controller-channel.ts';
import { type Claim, type Verdict, Witness } from './witness.ts';

/** How long followers may be silent before the controller is asked too, ms. */
const FOLLOWERS_MS = 100;
/** The longest wait for a confirmation, ms. */
const CONFIRMATION_MS = 2_000;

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
> & { readonly registration: Pick<Partition['registration'], 'replicas' | 'elr' | 'partitionEpoch'> };

export interface LeadershipConfirmerOptions {
  readonly nodeId: number;
  readonly brokerEpoch: () => BrokerEpoch;
  readonly addressOf: (brokerId: number) => HostAndPort | undefined;
  readonly voters: () => readonly ControllerEndpoint[];
  /** The confirmer closes both. No other request may use them: it could hold up the connection. */
  readonly client: Pick<NetworkClient, 'send' | 'close'>;
  readonly controller: Pick<BrokerToControllerChannel, 'send' | 'close'>;
}

/**
 * Finds out whether this broker still leads a partition. Its own metadata cannot tell: the broker may have been frozen
 * or cut off. The evidence is an answer to a request that left after the question was asked:
 *
 * - **No possible successor knows a later leader epoch.** A clean election picks a member of the ISR or the ELR, which
 *   acknowledges nothing before it knows its epoch. Only the leader can add a replica to them, so a leader that is
 *   their only member asks nobody.
 * - **The controller knows no later leader epoch.** It is asked if a successor cannot confirm, or is late.
 *
 * Neither request changes anything, however late it arrives.
 *
 * Without `needsEvidence` one more case is accepted: the controller and a single successor are silent, and the quorum
 * cannot work without that successor's machine. In a cluster of two servers this is how a restart or a crash looks.
 */
export class LeadershipConfirmer {
  private readonly timers: Timers;
  private readonly options: LeadershipConfirmerOptions;
  private readonly followers = new Map<number, Witness>();
  private readonly controller: Witness;
  /** The last request to the controller got no answer. */
  private isControllerSilent = false;

  constructor(timers: Timers, options: LeadershipConfirmerOptions) {
    this.timers = timers;
    this.options = options;
    this.controller = new Witness(timers, claims => this.askController(claims));
  }

  /**
   * Resolves if no other leader had acknowledged a write to `partition` at the time of this call. Rejects with
   * NOT_LEADER_OR_FOLLOWER if there is a later leader epoch, and with REQUEST_TIMED_OUT if nobody can tell.
   */
  confirm(partition: LedPartition, { needsEvidence = false } = {}): Promise<void> {
    const { topicPartition, topicId, leaderEpoch } = partition;
    const claim = { ...topicPartition, topicId, leaderEpoch };
    const silent = new Set(electable(partition));
    silent.delete(this.options.nodeId);
    if (silent.size === 0) return Promise.resolve();
    const isExcused = (): boolean => !needsEvidence && this.isOneMachine(silent);
    return new Promise((resolve, reject) => {
      let isControllerAsked = false;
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
      const late = this.timers.after(FOLLOWERS_MS, () => {
        askController();
        if (this.isControllerSilent && isExcused()) end();
      });
      const deadline = this.timers.after(CONFIRMATION_MS, () =>
        end(isExcused() ? undefined : Errors.REQUEST_TIMED_OUT),
      );
      for (const id of silent) {
        void this.follower(id)
          .ask(claim)
          .then(verdict => {
            if (verdict === 'replaced') end(Errors.NOT_LEADER_OR_FOLLOWER);
            else if (verdict === 'unknown') askController();
            else if (silent.delete(id) && silent.size === 0) end();
          });
      }
    });
  }

  /** Whether `brokerIds` is one broker, on a machine with so many voters that the others are no majority. */
  private isOneMachine(brokerIds: ReadonlySet<number>): boolean {
    const [brokerId] = brokerIds;
    if (brokerId === undefined || brokerIds.size > 1) return false;
    const voters = this.options.voters();
    const address = this.options.addressOf(brokerId);
    const there = voters.filter(({ id, host }) => id === brokerId || host === address?.host);
    return there.length > 0 && there.length >= voters.length / 2;
  }

  close(): void {
    this.options.client.close();
    this.options.controller.close();
  }

  private follower(brokerId: number): Witness {
    let witness = this.followers.get(brokerId);
    if (witness === undefined) {
      witness = new Witness(this.timers, claims => this.askFollower(brokerId, claims));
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
    const answer = await client.send(address, OFFSET_FOR_LEADER_EPOCH, body, { timeoutMs: CONFIRMATION_MS });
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
    const answer = await controller
      .send(ALTER_PARTITION, body, { timeoutMs: CONFIRMATION_MS })
      .catch(() => undefined);
    this.isControllerSilent = answer === undefined;
    if (answer === undefined) return [];
    return claims.map(({ topic, topicId, partition }) => {
      const found = answer.topics
        .find(each => each.topicId === topicId || each.topicName === topic)
        ?.partitions.find(each => each.partitionIndex === partition);
      return (found && CONTROLLER_VERDICTS.get(found.errorCode)) ?? 'unknown';
    });
  }
}

/** The replicas that a clean election can choose. The ELR is known only once the metadata has the latest ISR. */
function electable({ partitionState, registration, isUnderMinIsr }: LedPartition): readonly number[] {
  const isElrKnown = !isUnderMinIsr || partitionState.partitionEpoch === registration.partitionEpoch;
  return isElrKnown ? [...partitionState.maximalIsr, ...registration.elr] : registration.replicas;
}

function byTopic(claims: readonly Claim[]): Claim[][] {
  return [...Map.groupBy(claims, ({ topic }) => topic).values()];
}
