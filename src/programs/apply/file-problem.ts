import { compareText } from '../../common/base/collections/lists.ts';
import { ToolError } from '../../common/base/tool-error.ts';

/** A line of a file, counted from 1. The path is as the user has written it. */
export interface Place {
  readonly file: string;
  readonly line: number;
}

/** A reason why files cannot be applied. A deletion has no place in them. */
export interface FileProblem {
  readonly place: Place | undefined;
  readonly message: string;
}

const SHOWN_MAX = 100;

export function placeText({ file, line }: Place): string {
  return `${file}:${line}`;
}

/** One line for each of the first problems, in the order of the files. */
export function problemLines(problems: readonly FileProblem[]): string[] {
  const sorted = problems.toSorted(
    ({ place: a }, { place: b }) =>
      compareText(a?.file ?? '', b?.file ?? '') || (a?.line ?? 0) - (b?.line ?? 0),
  );
  const lines = [
    ...new Set(sorted.map(({ place, message }) => (place ? `${placeText(place)}: ${message}` : message))),
  ];
  if (lines.length <= SHOWN_MAX) return lines;
  return [...lines.slice(0, SHOWN_MAX), `There are ${lines.length - SHOWN_MAX} more problems.`];
}

/** Throws a {@link ToolError} that lists the problems, if there are any. */
export function refuseFor(problems: readonly FileProblem[], outcome = 'Nothing has been changed.'): void {
  if (problems.length > 0) throw new ToolError([...problemLines(problems), outcome].join('\n'));
}
