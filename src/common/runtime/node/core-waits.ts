import { openSync, readSync } from 'node:fs';

/** Linux's account of the calling thread: ns on a core, ns of waiting for one, and the number of turns. */
const SCHEDULER_STATISTICS = '/proc/thread-self/schedstat';
const NS_PER_MS = 1e6;
const SPACE = 0x20;
const ZERO = 0x30;

/** Parses the second of the decimal numbers in `text`; 0 if it has only one. Strings would cost as much as the read. */
function secondNumber(text: Buffer, length: number): number {
  let at = 0;
  while (at < length && text[at] !== SPACE) at++;
  let value = 0;
  for (at++; at < length && text[at]! >= ZERO; at++) value = value * 10 + (text[at]! - ZERO);
  return value;
}

/** The waits of this thread for a core. All clocks share one descriptor, which stays open. */
class CoreWaits {
  private readonly text = Buffer.alloc(64);
  /** `undefined` before the first use; `null` if the system has no such file. */
  private file: number | null | undefined;

  /** See `Clock.coreWaitMs`. */
  totalMs(): number {
    if (this.file === null) return 0;
    const { text } = this;
    try {
      this.file ??= openSync(SCHEDULER_STATISTICS, 'r');
      const length = readSync(this.file, text, 0, text.length, 0);
      return secondNumber(text, length) / NS_PER_MS;
    } catch {
      this.file = null;
      return 0;
    }
  }
}

export const coreWaits = new CoreWaits();
