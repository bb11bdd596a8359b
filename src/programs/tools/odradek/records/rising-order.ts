import { VIEW_BYTES } from '../../../../common/base/bytes/buffer-overhead.ts';
import type { Timers } from '../../../../common/runtime/runtime.ts';
import { within } from '../../../../common/runtime/waits.ts';
import { ToolError } from '../../frame/tool-context.ts';

/** Lines whose order is still unknown are passed on after a pause of the input of this length. */
const PAUSE_MS = 1_000;
/** The most memory of lines that wait, and of keys that are remembered. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** The memory of a remembered key besides its text. */
const KEY_BYTES = 50;

/**
 * Passes on groups of JSON lines, and throws {@link ToolError} if the offsets of a partition fall. The first lines wait
 * until a partition has a second one, so that nothing is written of an input that is newest first. If each line
 * has a key of its own, as those of `search --latest` have, the order replaces nothing and may be any.
 */
export async function* inRisingOrder(
  timers: Timers,
  input: Iterable<Buffer[]> | AsyncIterable<Buffer[]>,
): AsyncGenerator<Buffer[], void, undefined> {
  const groups = (async function* () {
    yield* input;
  })();
  const lastOffsets = new Map<string, bigint>();
  let held: Buffer[] = [];
  let heldBytes = 0;
  /** `undefined` once a key is missing or repeats. */
  let keys: Set<string> | undefined = new Set();
  let keyBytes = 0;
  let fall: readonly [lineNumber: number, offset: bigint, last: bigint] | undefined;
  let isRising = false;
  let lineNumber = 0;
  let passed = 0;
  const release = (): Buffer[] => {
    const lines = held;
    held = [];
    heldBytes = 0;
    passed += lines.length;
    return lines;
  };
  try {
    for (;;) {
      const next = groups.next();
      if (held.length > 0 && (await within(timers, PAUSE_MS, next)) === undefined) yield release();
      const { done, value: lines } = await next;
      if (done) break;
      for (const line of lines) {
        lineNumber++;
        held.push(line);
        heldBytes += VIEW_BYTES + line.length;
        const place = placeOf(line);
        if (place === undefined) continue;
        const last = lastOffsets.get(place.source);
        if (last !== undefined && place.offset < last) fall ??= [lineNumber, place.offset, last];
        keyBytes += KEY_BYTES + (place.key?.length ?? 0);
        if (place.key === undefined || keys?.has(place.key) || keyBytes > HELD_BYTES_MAX) keys = undefined;
        else keys?.add(place.key);
        if (fall !== undefined && keys === undefined) throw falling(...fall, passed);
        isRising ||= last !== undefined;
        lastOffsets.set(place.source, place.offset);
      }
      if ((isRising && fall === undefined) || lastOffsets.size === 0 || heldBytes > HELD_BYTES_MAX)
        yield release();
    }
    yield release();
  } finally {
    // A read may be pending, and this waits for it.
    groups.return().catch(() => {});
  }
}

/** Where the record of a line was read; `undefined` if the line does not say. */
function placeOf(line: Buffer): { source: string; offset: bigint; key: string | undefined } | undefined {
  if (!line.includes('"offset"')) return undefined;
  try {
    const { topic, partition, offset, key = null } = JSON.parse(line.toString());
    const source = JSON.stringify([topic, partition]);
    return { source, offset: BigInt(offset), key: key === null ? undefined : source + JSON.stringify(key) };
  } catch {
    return undefined;
  }
}

function falling(lineNumber: number, offset: bigint, last: bigint, passed: number): ToolError {
  return new ToolError(
    `line ${lineNumber} of the input: offset ${offset} follows offset ${last} of the same partition, so an older record would replace a newer one. ` +
      `${passed === 0 ? 'Nothing was written' : `The input was written up to line ${passed}`}. ` +
      'Export or search the oldest first, or reverse the lines (tac FILE). --any-order writes them as they come.',
  );
}
