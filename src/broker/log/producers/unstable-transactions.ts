import { compare64, min64, type Offset, type ProducerId } from '../../../common/base/int64.ts';

/** A transaction that a marker has ended. */
export interface CompletedTxn {
  readonly producerId: ProducerId;
  readonly firstOffset: Offset;
  /** The offset of the marker. */
  readonly lastOffset: Offset;
  readonly isAborted: boolean;
}

/** The transactions that hold back the last stable offset: they are open, or their marker is not replicated. */
export class UnstableTransactions {
  /** The first offsets of the open transactions, ascending. */
  private open = new Set<Offset>();
  /**
   * Ascending by both offsets. A transaction that lies within another one is left out, because the outer one holds the
   * last stable offset back further and for longer.
   */
  private unreplicated: CompletedTxn[] = [];

  get firstOffset(): Offset | undefined {
    const open = this.firstOpenOffset();
    if (this.unreplicated.length === 0) return open;
    const { firstOffset } = this.unreplicated[0]!;
    return min64(firstOffset, open ?? firstOffset);
  }

  /** The first offset of the oldest open transaction, other than the one that begins at `except`. */
  firstOpenOffset(except?: Offset): Offset | undefined {
    for (const offset of this.open) if (offset !== except) return offset;
    return undefined;
  }

  begin(firstOffset: Offset): void {
    this.open.add(firstOffset);
  }

  complete(txn: CompletedTxn): void {
    if (!this.open.delete(txn.firstOffset)) return;
    const { unreplicated } = this;
    while (unreplicated.length > 0 && unreplicated.at(-1)!.firstOffset > txn.firstOffset) unreplicated.pop();
    unreplicated.push(txn);
  }

  /** Forgets the transactions whose marker is below `offset`. */
  forgetBelow(offset: Offset): void {
    const { unreplicated } = this;
    let count = 0;
    while (count < unreplicated.length && unreplicated[count]!.lastOffset < offset) count++;
    if (count > 0) unreplicated.splice(0, count);
  }

  /**
   * Goes back to `offset`. `reopened` has the first offsets of further transactions that were open there. The
   * unreplicated markers below `offset` are taken from `source`.
   */
  rewindTo(offset: Offset, reopened: readonly Offset[], source: UnstableTransactions = this): void {
    this.open = new Set([...this.open, ...reopened].filter(first => first < offset).sort(compare64));
    this.unreplicated = source.unreplicated.filter(txn => txn.lastOffset < offset);
  }
}
