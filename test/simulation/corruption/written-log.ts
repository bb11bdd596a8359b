import type { UnifiedLog } from '../../../src/broker/log/unified-log.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { transactionMarkerBatch } from '../../../src/common/record/transaction-marker.ts';
import { paddedValue } from '../clients/padded-value.ts';
import { leads } from '../move-leader.ts';
import type { ClusterNode } from '../sim-node.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { World } from '../world.ts';

export const PLACE = { topic: 'corrupt', partition: 0 };
/** Longer than a run, so a record is expired when it is written, or never. */
export const RETENTION_MS = 600_000;
const PRODUCERS = [1, 2, 3];
const WRITE_MS = 30;
/** The first batches are all expired, so that retention has something to delete. */
const EXPIRED_BATCHES = 20;

/** A batch of one record, or a marker. */
interface Written {
  readonly producerId: number;
  readonly kind: 'data' | 'commit' | 'abort';
  readonly isExpired: boolean;
  readonly value: string;
}

export function logOf({ server }: ClusterNode): UnifiedLog | undefined {
  return server?.services?.replicaManager.partition(PLACE.topic, PLACE.partition)?.log;
}

/**
 * Writes transactions to one partition, and knows its committed batches without reading a disk. It appends inside each
 * broker that takes itself for the leader, so a leader that is cut off gets markers that it must truncate later.
 */
export class WrittenLog {
  /** The batches below the highest high watermark so far, by offset. */
  readonly committed: Written[] = [];
  /** All appends, by leader epoch and offset. */
  private readonly appends = new Map<string, Written>();
  private readonly world: World;
  private readonly random: SimRandom;

  constructor(world: World) {
    this.world = world;
    this.random = world.randomFor('written log');
    world.onTick(() => this.noteCommitted());
    world.onPeriod(WRITE_MS, () => {
      for (const node of world.nodes.filter(each => each.isUp && leads(each, PLACE)))
        node.process.schedule(node.process.incarnation, 0, 'write', () => this.write(node));
    });
  }

  /** The offset of the first committed batch that retention must keep. */
  get firstUnexpired(): number | undefined {
    const offset = this.committed.findIndex(({ isExpired }) => !isExpired);
    return offset < 0 ? undefined : offset;
  }

  /** The records in [`from`, `to`) for `read_committed`. A record of an open transaction has the value `(open)`. */
  recordsBetween(from: number, to: number): { offset: number; value: string }[] {
    const { committed } = this;
    return committed.slice(from, to).flatMap(({ kind, producerId, value }, slot) => {
      if (kind !== 'data') return [];
      const offset = from + slot;
      const marker = committed
        .slice(offset)
        .find(each => each.producerId === producerId && each.kind !== 'data');
      return marker?.kind === 'abort' ? [] : [{ offset, value: marker === undefined ? '(open)' : value }];
    });
  }

  private noteCommitted(): void {
    const { committed, appends } = this;
    for (const log of this.world.nodes.map(logOf)) {
      while (log !== undefined && committed.length < log.highWatermark) {
        const batch = appends.get(`${log.corruption.epochAt(committed.length)} ${committed.length}`);
        if (batch === undefined) break;
        committed.push(batch);
      }
    }
  }

  /** After the safety phase it only ends the open transactions. */
  private write(node: ClusterNode): void {
    const { world, random, committed } = this;
    const { replicaManager, logManager } = node.server!.services!;
    const isOpen = (id: number) => committed.findLast(each => each.producerId === id)?.kind === 'data';
    const isOver = world.phase !== 'safety';
    const producerId = isOver ? PRODUCERS.find(isOpen) : random.pick(PRODUCERS);
    if (producerId === undefined || !leads(node, PLACE)) return;
    const kind = isOver || random.chance(0.35) ? random.pick(['commit', 'abort'] as const) : 'data';
    const isExpired = committed.length < EXPIRED_BATCHES || random.chance(0.96);
    const timestamp = logManager.environment.runtime.clock.wallMs() - (isExpired ? 2 * RETENTION_MS : 0);
    const { leaderEpoch, log } = replicaManager.partition(PLACE.topic, PLACE.partition)!;
    const value = `${leaderEpoch} ${log!.stagedEndOffset}`;
    const producer = { producerId, producerEpoch: 0 };
    const records =
      kind === 'data'
        ? new RecordBatchBuilder({ ...producer, baseSequence: this.appends.size, isTransactional: true })
            .append({ timestamp, key: null, value: paddedValue(value, random.below(80)) })
            .build()
        : transactionMarkerBatch(
            { ...producer, isCommit: kind === 'commit', coordinatorEpoch: 0, transactionVersion: 1 },
            timestamp,
          );
    this.appends.set(value, { producerId, kind, isExpired, value });
    replicaManager.appendRecords(
      [{ topicPartition: PLACE, records }],
      1,
      1_000,
      { origin: 'coordinator' },
      () => {},
    );
  }
}
