import { invariant } from '../assert.ts';
import type { Int64 } from '../int64.ts';
import type { MemoryAccount } from '../heap-bytes.ts';

/** A container that can be reverted to a snapshot. `Delta` is its undo data for one snapshot. */
export interface Revertable<Delta> {
  /** Restores the values that `delta` recorded. Deltas are passed newest first. */
  revert(delta: Delta): void;
}

/** The state of a registry's containers at an epoch, stored as undo data for the later changes. */
export class Snapshot {
  /** Usually the offset after the last record that the state holds. */
  readonly epoch: Int64;
  /** Each container's old values for the changes between this snapshot and the next. */
  readonly deltas = new Map<Revertable<unknown>, unknown>();

  constructor(epoch: Int64) {
    this.epoch = epoch;
  }
}

/**
 * Keeps snapshots of a set of containers ({@link TimelineMap}) by epoch, so that they can be read at an epoch or
 * reverted to it. Taking a snapshot is free; afterwards the first change of a key costs one entry. Epochs increase.
 */
export class SnapshotRegistry {
  /** Ascending by epoch. */
  private list: Snapshot[] = [];
  /** Counts the reads at an epoch that met a value which has changed since that epoch. */
  outdatedReads = 0;
  private account: MemoryAccount | undefined;
  private bytes = 0;

  /** Counts a change in the memory of the present state. */
  grow(bytes: number): void {
    this.bytes += bytes;
    if (this.account !== undefined) this.account.usedBytes += bytes;
  }

  /** Lets the memory of the state count for `account`, and no longer for an earlier one. */
  chargeTo(account: MemoryAccount | undefined): void {
    if (this.account !== undefined) this.account.usedBytes -= this.bytes;
    if (account !== undefined) account.usedBytes += this.bytes;
    this.account = account;
  }

  /** Ascending by epoch. */
  get snapshots(): readonly Snapshot[] {
    return this.list;
  }

  /** The newest snapshot, which records the changes made now. */
  get latest(): Snapshot | undefined {
    return this.list.at(-1);
  }

  has(epoch: Int64): boolean {
    return this.indexOf(epoch) >= 0;
  }

  /** Takes a snapshot of the present state. Does nothing if the newest one is of the same epoch and unchanged since. */
  takeSnapshot(epoch: Int64): void {
    const { latest } = this;
    if (latest !== undefined) {
      if (latest.epoch === epoch && latest.deltas.size === 0) return;
      invariant(latest.epoch < epoch, 'snapshot-epochs', () => `snapshot ${epoch} after ${latest.epoch}`);
    }
    this.list.push(new Snapshot(epoch));
  }

  /** Takes every container back to `epoch`, which must have a snapshot; that snapshot stays, newer ones are gone. */
  revertTo(epoch: Int64): void {
    const target = this.indexOf(epoch);
    invariant(target >= 0, 'snapshot-exists', () => `no snapshot of ${epoch}`);
    for (let i = this.list.length - 1; i >= target; i--) {
      const { deltas } = this.list[i]!;
      for (const [container, delta] of deltas) container.revert(delta);
      deltas.clear();
    }
    this.list.length = target + 1;
  }

  /** Forgets the snapshots before `epoch`: nobody will read them or go back to them. */
  deleteBefore(epoch: Int64): void {
    let count = 0;
    while (count < this.list.length && this.list[count]!.epoch < epoch) count++;
    if (count > 0) this.list.splice(0, count);
  }

  /**
   * The index of `epoch` in {@link snapshots}, or -1. A linear search: there are few, and usually the first matches.
   */
  indexOf(epoch: Int64): number {
    for (let i = 0; i < this.list.length; i++) if (this.list[i]!.epoch === epoch) return i;
    return -1;
  }
}
