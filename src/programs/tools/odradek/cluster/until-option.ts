import { parseTime } from '../../../../common/base/text/time-text.ts';
import { ToolError } from '../../frame/tool-context.ts';

/** The time of `--until`. Throws {@link ToolError}. */
export function untilMsOf(text: string | undefined): number | undefined {
  const untilMs = text === undefined ? undefined : parseTime(text);
  if (text !== undefined && untilMs === undefined)
    throw new ToolError(`--until ${text}: it must be a time such as 2026-01-31T08:00:30Z`);
  return untilMs;
}
