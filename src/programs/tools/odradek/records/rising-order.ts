import type { Timers } from '../../../../common/runtime/runtime.ts';
import { within } from '../../../../common/runtime/waits.ts';
import { ToolError } from '../../frame/tool-context.ts';

/** Lines whose order is still unknown are passed on after a pause of the input of this length. */
const PAUSE_MS = 1_000;

/**
 * Passes on groups of JSON lines, and throws {@link ToolError} if the offsets of a partition fall. The first lines wait
 * until a partition has a second one, so that nothing is written of an input that is newest first.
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
  let isRising = false;
  let lineNumber = 0;
  let passed = 0;
  const release = (): Buffer[] => {
    const lines = held;
    held = [];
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
        const place = placeOf(line);
        if (place === undefined) continue;
        const last = lastOffsets.get(place.source);
        if (last !== undefined && place.offset < last) throw falling(lineNumber, place.offset, last, passed);
        isRising ||= last !== undefined;
        lastOffsets.set(place.source, place.offset);
      }
      if (isRising || lastOffsets.size === 0) yield release();
    }
    yield release();
  } finally {
    // A read may be pending, and this waits for it.
    groups.return().catch(() => {});
  }
}

/** Where the record of a line was read; `undefined` if the line does not say. */
function placeOf(line: Buffer): { readonly source: string; readonly offset: bigint } | undefined {
  if (!line.includes('"offset"')) return undefined;
  try {
    const { topic, partition, offset } = JSON.parse(line.toString());
    return { source: JSON.stringify([topic, partition]), offset: BigInt(offset) };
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
