import { add64, INT64_MAX, sub64, type Offset } from '../base/int64.ts';

/** The fields of a batch's header that give its offsets. */
export interface OffsetSpan {
  readonly baseOffset: Offset;
  readonly lastOffsetDelta: number;
}

/**
 * Follows consecutive batches, and judges their base offsets, which no checksum covers. The only evidence is the
 * neighbours: the end of the batch before, and the *successor*, which is the base offset of the next batch or segment,
 * or the log end offset.
 *
 * | the batch starts               | its successor                          | the batch is                |
 * |--------------------------------|----------------------------------------|-----------------------------|
 * | before the previous one's end  |                                        | corrupt                     |
 * | at that end                    |                                        | sound                       |
 * | behind a gap                   | follows it, or leaves it no room below | sound                       |
 * | behind a gap                   | lies in the gap or in the batch        | corrupt, or the next one is |
 *
 * If one base offset is corrupt, every accepted batch has its true offsets. The exception is a batch that has moved
 * within a gap, so that it overlaps no neighbour. A broker finds such a batch by the `OffsetSum` of its segment.
 */
export class OffsetOrder {
  private readonly limit: Offset | undefined;
  private lowest: Offset;
  /** If the last batch follows a gap: where it would end without the gap, exclusive. */
  private endWithoutGap: Offset | undefined;
  /** If the last batch was refused because of its successor: where it claims to end, exclusive. */
  private disputedEnd: Offset | undefined;

  /**
   * `lowest`: the lowest base offset that the first batch may have. `limit`: an offset that no batch may reach. Unlike a
   * successor, it also counts against a batch without a gap.
   */
  constructor(lowest: Offset, limit?: Offset) {
    this.lowest = lowest;
    this.limit = limit;
  }

  /** The lowest base offset that the next batch may have. */
  get expected(): Offset {
    return this.lowest;
  }

  /** Whether the last admitted batch follows a gap, so that it must not be used before {@link confirms}. */
  get followsGap(): boolean {
    return this.endWithoutGap !== undefined;
  }

  /** The first half of {@link accept}, for a reader that stops at corruption. Changes nothing if it returns `false`. */
  admit({ baseOffset, lastOffsetDelta }: OffsetSpan): boolean {
    const { lowest, limit } = this;
    if (lastOffsetDelta < 0 || baseOffset < lowest) return false;
    if (typeof baseOffset === 'bigint' && baseOffset >= sub64(INT64_MAX, lastOffsetDelta)) return false;
    const end = add64(baseOffset, lastOffsetDelta + 1);
    if (limit !== undefined && end > limit) return false;
    this.endWithoutGap = baseOffset > lowest ? add64(lowest, lastOffsetDelta + 1) : undefined;
    this.lowest = end;
    return true;
  }

  /** The second half of {@link accept}: whether `successor` agrees with the last admitted batch. */
  confirms(successor: Offset | undefined): boolean {
    const { endWithoutGap } = this;
    if (endWithoutGap === undefined || successor === undefined) return true;
    return successor >= this.lowest || successor < endWithoutGap;
  }

  /** Returns whether the offsets of the next batch can be trusted. After `false` it can go on with the batch behind. */
  accept(batch: OffsetSpan, successor: Offset | undefined): boolean {
    const { lowest, disputedEnd } = this;
    const span = Math.max(0, batch.lastOffsetDelta) + 1;
    this.disputedEnd = undefined;
    // This batch has contradicted the one before. It is right only if it would have no room behind that one.
    const mayBeLow =
      disputedEnd !== undefined && (successor === undefined || successor >= add64(disputedEnd, span));
    if (!mayBeLow && this.admit(batch)) {
      if (this.confirms(successor)) return true;
      this.disputedEnd = this.lowest;
    }
    this.lowest = add64(lowest, span);
    return false;
  }
}
