import type { Offset } from '../../../src/common/base/int64.ts';
import type { History, PartitionKey } from '../checkers/history.ts';
import type { ClusterClient, KnownPartition } from './cluster-client.ts';
import { committedRecords, fetchCommitted } from './committed-fetch.ts';
import { Unanswered } from './protocol-connection.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

export interface TransactionalReaderSettings extends WorkerSettings {
  readonly topic: string;
  /** Transactions may stay open for good, as what would have ended them is lost. */
  readonly mayLose: boolean;
  /** Disks are corrupt in this run: a batch with a wrong checksum is read again, until another replica leads. */
  readonly meetsCorruption: boolean;
}

const RETRY_MS = 50;

/** Reads what transactions have committed, from the beginning to the end, as a consumer with read_committed does. */
export class SimTransactionalReader extends SimWorker<TransactionalReaderSettings> {
  private readonly positions = new Map<PartitionKey, Offset>();
  private readonly whenWritten: Promise<unknown>;

  /** `whenWritten`: nobody writes any more. */
  constructor(
    cluster: ClusterClient,
    settings: TransactionalReaderSettings,
    history: History,
    whenWritten: Promise<unknown>,
  ) {
    super(cluster, settings, history);
    this.whenWritten = whenWritten;
  }

  override async stop(): Promise<void> {
    await this.whenWritten;
    await super.stop();
  }

  protected override async work(): Promise<void> {
    const partitions = this.cluster.partitionsOf(this.settings.topic);
    if (partitions.length > 0) await this.poll(this.cluster.random.pick(partitions), false);
  }

  /** All are read to the end, where nothing keeps a transaction open. */
  protected override async finish(): Promise<void> {
    const { cluster, settings } = this;
    if (settings.mayLose) return;
    for (const partition of cluster.partitionsOf(settings.topic)) {
      while (!(await this.poll(partition, true))) {
        await cluster.sleep(RETRY_MS);
        await cluster.freshMetadata();
      }
    }
  }

  /** Whether the answer has reached the end of the log. */
  private async poll(partition: KnownPartition, isLast: boolean): Promise<boolean> {
    const { cluster, history, name } = this;
    const { key, leaderEpoch } = partition;
    try {
      const before = this.positions.get(key) ?? 0;
      const fetched = await fetchCommitted(cluster, partition, before, this.settings);
      if (fetched === undefined) return false;
      const { highWatermark, lastStableOffset } = fetched;
      const { records, position } = committedRecords(fetched, before);
      this.positions.set(key, position);
      const isAtEnd = position >= highWatermark;
      history.record(name, {
        kind: 'txnPoll',
        partition: key,
        leaderEpoch,
        records,
        position,
        lastStableOffset,
        highWatermark,
        isLast: isLast && isAtEnd,
      });
      return isAtEnd;
    } catch (error) {
      if (!(error instanceof Unanswered)) throw error;
      cluster.forgetMetadata();
      return false;
    }
  }
}
