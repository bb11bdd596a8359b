import type { Ledger } from '../backup/ledger.ts';
import type { Violation } from '../simulation-types.ts';
import type { World } from '../world.ts';

/** A copy with a lag claims to have all records that its source had that long ago. */
export interface LagClaim {
  readonly topic: string;
  readonly partition: number;
  readonly completeMs: number;
  readonly endOffset: number;
}

/**
 * Compares the lags of copies with the source's ledger. A deposed leader of the source cannot know of later records, so
 * those that are acknowledged while a partition has two leaders do not count. They do count for a promotion.
 */
export class LagChecker {
  private readonly source: World;
  private readonly ledger: Ledger;
  /** By `<topic>-<partition>`: the times between which the partition had two leaders. */
  private readonly overlaps = new Map<string, { readonly fromMs: number; untilMs: number }[]>();
  private lookedMs = 0;

  constructor(source: World, ledger: Ledger) {
    this.source = source;
    this.ledger = ledger;
  }

  /** Call it before each round of {@link check}. */
  watchLeaders(nowMs: number): void {
    const led = this.source.nodes
      .flatMap(({ isUp, server }) => [...((isUp && server?.services?.replicaManager.partitions()) || [])])
      .flatMap(({ isLeader, name }) => (isLeader ? name : []));
    const doubled = new Set(led.filter((name, index) => led.indexOf(name) < index));
    for (const name of new Set([...doubled, ...this.overlaps.keys()])) {
      const overlaps = this.overlaps.get(name) ?? [];
      const open = overlaps.find(({ untilMs }) => untilMs === Infinity);
      if (open === undefined && doubled.has(name))
        this.overlaps.set(name, [...overlaps, { fromMs: this.lookedMs, untilMs: Infinity }]);
      if (open !== undefined && !doubled.has(name)) open.untilMs = nowMs;
    }
    this.lookedMs = nowMs;
  }

  check({ topic, partition, completeMs, endOffset }: LagClaim): Violation | undefined {
    const { writes, topics } = this.ledger;
    const name = `${topic}-${partition}`;
    for (const { records, toldMs } of writes) {
      if (toldMs >= completeMs) continue;
      const missing = records.find(
        each =>
          (each.offset ?? -1) >= endOffset &&
          each.partition === partition &&
          topics.get(each.topicId)!.name === topic,
      );
      if (missing === undefined) continue;
      if (this.overlaps.get(name)?.some(({ fromMs, untilMs }) => fromMs <= toldMs && toldMs <= untilMs))
        continue;
      const claim = `is reported as complete ${completeMs - toldMs} ms after the acknowledgement of offset ${missing.offset}`;
      return { invariant: 'mirror-lag', message: `${name} ends at ${endOffset}, but ${claim}` };
    }
    return undefined;
  }
}
