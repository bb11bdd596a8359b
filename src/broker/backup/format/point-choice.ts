import { formatTime } from '../../../common/base/text/time-text.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import {
  areAdjacent,
  type Ceiling,
  type Pin,
  type Point,
  type PointContent,
  roundIn,
  startOfRun,
} from './point-format.ts';

interface ListedManifest {
  readonly name: string;
  readonly brokerId: number;
  readonly round: number;
  readonly capturedMs: number | undefined;
}

export interface ChoiceFacts<Listed extends ListedManifest> {
  readonly backup: string;
  /** Newest round first. */
  readonly manifests: readonly Listed[];
  readonly points: readonly Point[];
  readonly pins: readonly Pin[];
  /** Resolves with `undefined` for a corrupt point. */
  read(point: Point | Pin): Promise<PointContent | undefined>;
}

export interface Choice<Listed> {
  /** Newest round first. A broker's first one is its manifest in the state; the others may replace a corrupt one. */
  readonly manifests: readonly Listed[];
  /** The names of the state's manifests that the store lacks. */
  readonly missing: readonly string[];
  /** The ceilings of the pin, if the state is a pinned one. */
  readonly ceilings?: readonly Ceiling[];
}

/**
 * Chooses the newest state of a backup up to `untilMs` that the store has kept whole. The newest manifest of each
 * broker up to that time would not do: between kept points it can be days older than that of the next broker.
 */
export async function chooseState<Listed extends ListedManifest>(
  facts: ChoiceFacts<Listed>,
  untilMs: number,
): Promise<Choice<Listed>> {
  const { manifests, points, pins, read } = facts;
  const isEarly = ({ capturedMs }: Listed): boolean => capturedMs! <= untilMs;
  if (points.length === 0 && !pins.some(({ timeMs }) => timeMs === untilMs))
    return { manifests: manifests.filter(isEarly), missing: [] };
  // A pin goes before a point of the same time, which can have a later manifest of a broker with a slow round.
  const candidates = [...points, ...pins]
    .filter(({ timeMs }) => timeMs <= untilMs)
    .sort((a, b) => a.timeMs - b.timeMs);
  const chosen = candidates.at(-1);
  if (chosen === undefined) return await beforeFirstPoint(facts, manifests.filter(isEarly));
  const point = candidates.findLast((each): each is Point => 'sequence' in each);
  const slot = point === undefined ? -1 : points.indexOf(point);
  const next = points[slot + 1];
  const goesOn = point !== undefined && (next === undefined || areAdjacent(point, next));
  // A pin within the history is one of the states that follow its point.
  const base = goesOn && chosen.timeMs < untilMs ? point : chosen;
  const content = await read(base);
  if (content === undefined) {
    throw new ToolError(
      `the restore point of ${formatTime(base.timeMs)} cannot be read. 'odradek cluster points' lists the others`,
    );
  }
  const first = base === point ? await read(points[startOfRun(points, slot)]!) : undefined;
  const upper = next === undefined ? undefined : await read(next);
  const isOpen = base === point && goesOn && (next === undefined || upper !== undefined);
  const newest = new Map<number, { readonly round: number; readonly name: string; capturedMs: number }>();
  for (const { brokerId, round, name } of content.manifests)
    newest.set(brokerId, { round, name, capturedMs: Number(name.split('-')[2]) });
  const stopped = new Set<number>();
  for (const each of isOpen ? manifests.toReversed() : []) {
    const { brokerId, round, name, capturedMs } = each;
    const before = newest.get(brokerId);
    if (round <= (before?.round ?? -1) || stopped.has(brokerId)) continue;
    // A time that falls comes from a clock that has jumped, and says nothing about the manifest.
    const isInOrder = capturedMs! >= (before?.capturedMs ?? 0);
    const isWithin = upper === undefined || round <= (roundIn(upper, brokerId) ?? -1);
    if (isEarly(each) && isInOrder && isWithin)
      newest.set(brokerId, { round, name, capturedMs: capturedMs! });
    else stopped.add(brokerId);
  }
  const present = new Set(manifests.map(({ name }) => name));
  return {
    manifests: manifests.filter(
      ({ brokerId, round }) =>
        round <= (newest.get(brokerId)?.round ?? -1) && round >= (roundIn(first ?? content, brokerId) ?? 0),
    ),
    missing: [...newest.values()].map(({ name }) => name).filter(name => !present.has(name)),
    ceilings: content.ceilings,
  };
}

/** The states before the very first point are whole as long as every broker of that point has a manifest in them. */
async function beforeFirstPoint<Listed extends ListedManifest>(
  { backup, points, pins, read }: ChoiceFacts<Listed>,
  early: readonly Listed[],
): Promise<Choice<Listed>> {
  const content = points[0]!.sequence === 1 ? await read(points[0]!) : undefined;
  const manifests = early.filter(
    ({ brokerId, round }) => content && round <= (roundIn(content, brokerId) ?? -1),
  );
  if (content?.manifests.every(each => manifests.some(({ brokerId }) => brokerId === each.brokerId)))
    return { manifests, missing: [] };
  const oldestMs = Math.min(...[...points, ...pins].map(({ timeMs }) => timeMs));
  throw new ToolError(
    `the backup ${backup} goes back only to ${formatTime(oldestMs)}. 'odradek cluster points' lists its restore points`,
  );
}
