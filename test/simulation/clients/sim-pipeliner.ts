import type { Offset } from '../../../src/common/base/int64.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import type { BurstStep } from '../checkers/history.ts';
import { PIPELINED_TOPIC } from '../checkers/pipelined-reads.ts';
import { type KnownPartition, NO_BROKER } from './cluster-client.ts';
import { findCoordinator } from './group-requests.ts';
import { fetchFrom, ifAnswered, leaderConnection, produceTo, TIMEOUT_MS } from './plain-requests.ts';
import type { ProtocolConnection } from './protocol-connection.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

/** The last version of both requests for offsets that names topics. */
const OFFSETS_VERSION = 9;
const LATEST = -1;
export const PIPELINING_GROUP = 'pipelining';
const BURSTS_MAX = 200;
/** A coordinator may be cut off, and a long wait for it would leave few bursts. */
const GROUP_TIMEOUT_MS = 500;

/**
 * Sends bursts of writes and reads on one connection without waiting for answers: to the leader of a partition, or to the
 * coordinator of its group. It also asks the coordinator before the present one for the group's offset.
 */
export class SimPipeliner extends SimWorker<WorkerSettings> {
  private bursts = 0;
  private lastOffset = 0;
  private coordinator: number | undefined;
  /** The broker that has acknowledged the last commit, and the one before it. */
  private committers: readonly number[] = [];

  protected override get isDone(): boolean {
    return this.bursts >= BURSTS_MAX;
  }

  protected override async work(): Promise<void> {
    const { cluster } = this;
    const [partition] = cluster.partitionsOf(PIPELINED_TOPIC);
    if (partition === undefined) {
      const body = { topics: [{ name: PIPELINED_TOPIC }], allowAutoTopicCreation: true };
      await ifAnswered(cluster.ask(NO_BROKER, METADATA, () => body));
    } else if (cluster.random.chance(0.4)) await this.useLog(partition);
    else await this.useGroup();
  }

  /** Sends the requests in one turn and records their answers. */
  private async burst(broker: number, send: () => Promise<BurstStep>, count: number): Promise<BurstStep[]> {
    this.bursts++;
    const steps = await Promise.all(Array.from({ length: count }, send));
    this.history.record(this.name, { kind: 'burst', broker, steps });
    if (steps.some(({ isOk }) => !isOk)) this.cluster.forgetMetadata();
    return steps;
  }

  private async useLog(partition: KnownPartition): Promise<void> {
    const { random, runtime } = this.cluster;
    const { leader } = partition;
    const connection = await leaderConnection(this.cluster, partition);
    if (connection === undefined) return;
    const send = async (): Promise<BurstStep> => {
      const api = random.pick(['Produce', 'Produce', 'ListOffsets', 'Fetch'] as const);
      if (api === 'ListOffsets') return stepOf(api, await latestOffset(connection, partition));
      if (api === 'Fetch') {
        const limits = { fetchOffset: 0, maxBytes: 100, timeoutMs: TIMEOUT_MS };
        return stepOf(api, (await fetchFrom(connection, partition, limits))?.highWatermark);
      }
      const record = { value: Buffer.from(this.name), timestamp: runtime.clock.wallMs(), acks: -1 };
      const offset = await produceTo(connection, [partition], record);
      return stepOf(api, offset === undefined ? undefined : Number(offset) + 1);
    };
    await this.burst(leader, send, random.between(2, 5));
  }

  private async useGroup(): Promise<void> {
    const { cluster } = this;
    const { random } = cluster;
    this.coordinator ??= await ifAnswered(findCoordinator(cluster, PIPELINING_GROUP));
    const { coordinator } = this;
    const connection =
      coordinator === undefined ? undefined : await ifAnswered(cluster.connection(coordinator));
    this.coordinator = undefined;
    if (coordinator === undefined || connection === undefined) return;
    const send = () => (random.chance(0.5) ? this.commit(connection) : this.readOffset(connection));
    const steps = await this.burst(coordinator, send, random.between(1, 5));
    if (steps.every(({ isOk }) => isOk) && random.chance(0.7)) this.coordinator = coordinator;
    if (!steps.some(({ api, isOk }) => api === 'OffsetCommit' && isOk)) return;
    if (this.committers[0] !== coordinator) this.committers = [coordinator, ...this.committers.slice(0, 1)];
    await this.askFormerCoordinator();
  }

  private async askFormerCoordinator(): Promise<void> {
    const [, former] = this.committers;
    const connection = former === undefined ? undefined : await ifAnswered(this.cluster.connection(former));
    if (connection === undefined) return;
    const [step] = await this.burst(former!, () => this.readOffset(connection), 1);
    if (!step!.isOk && this.cluster.random.chance(0.3)) this.committers = this.committers.slice(0, 1);
  }

  private async commit(connection: ProtocolConnection): Promise<BurstStep> {
    const offset = ++this.lastOffset;
    const partitions = [{ partitionIndex: 0, committedOffset: offset, committedMetadata: null }];
    const body = { groupId: PIPELINING_GROUP, memberId: '', topics: [{ name: PIPELINED_TOPIC, partitions }] };
    const answer = await ifAnswered(
      connection.request(OFFSET_COMMIT, () => body, GROUP_TIMEOUT_MS, OFFSETS_VERSION),
    );
    return { api: 'OffsetCommit', isOk: answer?.topics[0]?.partitions[0]?.errorCode === Errors.NONE, offset };
  }

  private async readOffset(connection: ProtocolConnection): Promise<BurstStep> {
    const body = {
      groups: [{ groupId: PIPELINING_GROUP, topics: [{ name: PIPELINED_TOPIC, partitionIndexes: [0] }] }],
      requireStable: this.cluster.random.chance(0.5),
    };
    const answer = await ifAnswered(
      connection.request(OFFSET_FETCH, () => body, GROUP_TIMEOUT_MS, OFFSETS_VERSION),
    );
    const group = answer?.groups[0];
    const found = group?.errorCode === Errors.NONE ? group.topics[0]?.partitions[0] : undefined;
    return stepOf('OffsetFetch', found?.errorCode === Errors.NONE ? found.committedOffset : undefined);
  }
}

function stepOf(api: BurstStep['api'], offset: Offset | undefined): BurstStep {
  return { api, isOk: offset !== undefined, offset: offset ?? -1 };
}

async function latestOffset(
  connection: ProtocolConnection,
  { topic, index, leaderEpoch }: KnownPartition,
): Promise<Offset | undefined> {
  const partitions = [{ partitionIndex: index, currentLeaderEpoch: leaderEpoch, timestamp: LATEST }];
  const body = { replicaId: -1, topics: [{ name: topic, partitions }] };
  const answer = await ifAnswered(connection.request(LIST_OFFSETS, () => body, TIMEOUT_MS));
  const listed = answer?.topics[0]?.partitions[0];
  return listed?.errorCode === Errors.NONE ? listed.offset : undefined;
}
