import type { Offset } from '../../../common/base/int64.ts';
import type { Hold } from '../../log/state/holds.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { Mirror } from '../../metadata/mirrors.ts';
import { isMirrored } from '../../replication/partition/mirrored-log.ts';
import { type MirrorBroker, ROUNDS_PER_SETTINGS } from '../shared/mirror-broker.ts';

interface Sample {
  /** The settings were read after the records below this offset had been copied. */
  readonly confirmedOffset: Offset;
  /** The high watermark at `timeMs`, which waits for a later reading. */
  readonly offset: Offset;
  readonly timeMs: number;
}

/**
 * Records arrive sooner than settings, so the source may no longer compact a topic whose copy still does. A replica
 * therefore compacts only the records that it had before the source's settings were last read.
 */
export class CompactionHold implements Hold<UnifiedLog> {
  readonly stops = ['compaction', 'tombstones'] as const;
  readonly reason =
    "The topic is mirrored, and the source's settings were not read since. See odradek mirror status.";
  private readonly broker: MirrorBroker;
  private readonly samples = new WeakMap<UnifiedLog, Sample>();

  constructor(broker: MirrorBroker) {
    this.broker = broker;
  }

  from(log: UnifiedLog): Offset | undefined {
    return isMirrored(log) ? (this.samples.get(log)?.confirmedOffset ?? 0) : undefined;
  }

  /** Call it when `mirror.settingsMs` has changed. */
  onSettingsRead({ copies, settingsMs }: Mirror): void {
    const { runtime, replicaManager, config } = this.broker;
    // The source may be a copy too, whose own settings are that late. The margin also covers the clocks of two brokers.
    const marginMs = 1.5 * ROUNDS_PER_SETTINGS * config().int('odradek.mirror.interval.ms');
    for (const { log, topicPartition } of replicaManager.partitions()) {
      if (!log?.config.cleanupPolicy.has('compact') || !copies.has(topicPartition.topic)) continue;
      const sample = this.samples.get(log);
      if (sample !== undefined && settingsMs < sample.timeMs + marginMs) continue;
      const next = { offset: log.highWatermark, timeMs: runtime.clock.wallMs() };
      this.samples.set(log, { confirmedOffset: sample?.offset ?? 0, ...next });
    }
  }
}
