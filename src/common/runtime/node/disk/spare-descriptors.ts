import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import type { DiskError } from '../../runtime.ts';

/**
 * Descriptors that the process holds only to give them up when a file cannot be opened for lack of one. Sockets can
 * then take all other descriptors, and files still open: a file that does not would take its log directory offline.
 */
class SpareDescriptors {
  private readonly held: number[] = [];
  private wanted = 0;

  /** Holds `count` spare descriptors from now on. */
  keep(count: number): void {
    this.wanted = count;
    this.refill();
  }

  /** Takes back the spare descriptors that were given up, as far as the system allows. Returns whether all are back. */
  refill(): boolean {
    try {
      while (this.held.length < this.wanted) this.held.push(openSync(devNull, 'r'));
      return true;
    } catch (error) {
      return !isOutOfDescriptors(error);
    }
  }

  /** Calls `open`, and again with a spare descriptor if the process has no other. */
  openSync<Value>(open: () => Value): Value {
    for (;;) {
      try {
        return open();
      } catch (error) {
        this.giveUpOne(error);
      }
    }
  }

  /** As {@link openSync}, for a call that closes its descriptors before it returns. */
  during<Value>(call: () => Value): Value {
    try {
      return this.openSync(call);
    } finally {
      this.refill();
    }
  }

  /**
   * As {@link openSync}, off the event loop. After an error it continues with `openNow` on the loop: there no
   * connection can take the descriptor first.
   */
  async open<Value>(open: () => Promise<Value>, openNow: () => Value): Promise<Value> {
    try {
      return await open();
    } catch (error) {
      if (!isOutOfDescriptors(error)) throw error;
      return this.openSync(openNow);
    }
  }

  /** Throws `error` if a spare descriptor cannot help. */
  private giveUpOne(error: unknown): void {
    if (!isOutOfDescriptors(error) || this.held.length === 0) throw error;
    closeSync(this.held.pop()!);
  }
}

function isOutOfDescriptors(error: unknown): boolean {
  const { code } = error as DiskError;
  return code === 'EMFILE' || code === 'ENFILE';
}

export const spareDescriptors = new SpareDescriptors();
