import type { LogLevel } from '../../../common/base/logger.ts';
import { formatTime } from '../../../common/base/text/time-text.ts';
import type { ToolContext } from './tool-context.ts';

/** A line of a log as JSON, with the fields that a node logs. `name` is that of the logger. */
export function jsonLogLine(
  { runtime }: ToolContext,
  name: string,
  level: LogLevel,
  msg: string,
  node?: number,
): string {
  return JSON.stringify({ node, level, time: formatTime(runtime.clock.wallMs()), name, msg });
}

/** A context whose lines become JSON: `print` at the level info, `complain` at the level warn. */
export function jsonContext(context: ToolContext, name: string): ToolContext {
  return {
    ...context,
    print: line => context.print(jsonLogLine(context, name, 'info', line)),
    complain: line => context.complain(jsonLogLine(context, name, 'warn', line)),
  };
}
