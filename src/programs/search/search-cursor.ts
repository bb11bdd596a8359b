import { type Offset, parseInt64 } from '../../common/base/int64.ts';
import { ToolError } from '../../common/base/tool-error.ts';

const VERSION = 1;
const CHARACTERS_MAX = 4 * 1024 * 1024;

export interface OffsetRange {
  readonly partition: number;
  /** Inclusive. */
  readonly from: Offset;
  /** Exclusive. */
  readonly to: Offset;
  /** For `latestPerKey`: the end at which the first search has started. */
  readonly top?: Offset | undefined;
}

/** The search that a cursor belongs to. A topic that is created again has another id. */
export interface CursorOwner {
  readonly topic: string;
  readonly topicId: string;
  readonly mode: 'oldest' | 'newest' | 'latest' | 'follow';
}

/** The work that a search has left. */
export interface CursorState {
  readonly ranges: readonly OffsetRange[];
  /** The partitions whose offsets could not be looked up. */
  readonly unplanned: readonly number[];
  /** The times of the first search. A bound such as "two hours ago" must not move when the search goes on. */
  readonly fromTimeMs?: number | undefined;
  readonly toTimeMs?: number | undefined;
  /** The search has passed records that it could not read or check, so it can never end as complete. */
  readonly hasGaps?: boolean | undefined;
  /** The offsets that were hidden from the first search. `ranges` lacks them, also after they have become visible. */
  readonly unstableOffsets?: number | undefined;
  readonly waitingOffsets?: number | undefined;
}

/** A cursor is JSON in base64url. It has no secret and gives no right: it only names offsets and times. */
export function cursorText(
  { topic, topicId, mode }: CursorOwner,
  { ranges, unplanned, fromTimeMs, toTimeMs, hasGaps, unstableOffsets, waitingOffsets }: CursorState,
): string {
  const entries = ranges.map(({ partition, from, to, top }) =>
    [partition, from, to, top ?? []].flat().join(':'),
  );
  const json = JSON.stringify([
    VERSION,
    topic,
    topicId,
    mode,
    [...entries, ...unplanned].join(','),
    fromTimeMs,
    toTimeMs,
    hasGaps === true ? 1 : undefined,
    unstableOffsets,
    waitingOffsets,
  ]);
  return Buffer.from(json).toString('base64url');
}

/** Throws `ToolError` if `text` is not a cursor of `owner`. */
export function parseCursor(text: string, owner: CursorOwner): CursorState {
  const broken = new ToolError(
    'The cursor is broken or cut off. Copy all of it, or search again without it.',
  );
  const [version, topic, topicId, mode, entries, ...rest] = fieldsOf(text);
  const [fromTimeMs, toTimeMs, gaps, unstableOffsets, waitingOffsets] = rest.map(field => {
    if (field !== null && !(Number.isSafeInteger(field) && (field as number) >= 0)) throw broken;
    return (field as number | null) ?? undefined;
  });
  if (version !== VERSION || typeof entries !== 'string') throw broken;
  if (topic !== owner.topic || mode !== owner.mode) {
    throw new ToolError(
      'The cursor belongs to a search in another topic or order. Repeat that search with it.',
    );
  }
  if (topicId !== owner.topicId) {
    throw new ToolError(`The cursor belongs to another topic named ${topic}. Search again without it.`);
  }
  const ranges: OffsetRange[] = [];
  const unplanned: number[] = [];
  const seen = new Set<unknown>();
  for (const entry of entries === '' ? [] : entries.split(',')) {
    const numbers = entry.split(':').map(parseInt64);
    const [partition, from, to, top] = numbers;
    const isWhole = numbers.length === 1 || numbers.length === (mode === 'latest' ? 4 : 3);
    const ascends = numbers.every(
      (each, at) => each !== undefined && each >= (at < 2 ? 0 : numbers[at - 1]!),
    );
    if (typeof partition !== 'number' || seen.has(partition) || !isWhole || !ascends) throw broken;
    seen.add(partition);
    if (from === undefined) unplanned.push(partition);
    else ranges.push({ partition, from, to: to!, top });
  }
  const hasGaps = gaps === undefined ? undefined : true;
  return { ranges, unplanned, fromTimeMs, toTimeMs, hasGaps, unstableOffsets, waitingOffsets };
}

function fieldsOf(text: string): readonly unknown[] {
  try {
    const fields: unknown =
      text.length > CHARACTERS_MAX ? [] : JSON.parse(Buffer.from(text, 'base64url').toString());
    return Array.isArray(fields) ? fields : [];
  } catch {
    return [];
  }
}
