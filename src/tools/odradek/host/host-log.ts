import type { LogLevel } from '../../../base/logger.ts';
import type { NodeOutput } from '../../../nodes/node-supervisor.ts';
import { formatTime } from '../../../base/time-text.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

/* The output of `odradek host start` as one JSON object a line, with the fields that a node logs. */

function jsonLine(
  { runtime }: ToolContext,
  level: LogLevel,
  msg: string,
  node?: number,
  name = 'host',
): string {
  return JSON.stringify({ node, level, time: formatTime(runtime.clock.wallMs()), name, msg });
}

/** A context whose lines become JSON: `print` at the level info, `complain` at the level warn. */
export function jsonContext(context: ToolContext, name?: string): ToolContext {
  return {
    ...context,
    print: line => context.print(jsonLine(context, 'info', line, undefined, name)),
    complain: line => context.complain(jsonLine(context, 'warn', line, undefined, name)),
  };
}

/** Gives each line of a node the field `node`. Plain text, such as the error that ends a start, becomes `msg`. */
export function jsonOutput(context: ToolContext): NodeOutput {
  return {
    format: 'json',
    log(node, line) {
      const isJson = line.startsWith('{"level":') && line.endsWith('}');
      context.print(isJson ? `{"node":${node},${line.slice(1)}` : jsonLine(context, 'info', line, node));
    },
    error: (node, line) => context.complain(jsonLine(context, 'error', line, node)),
    event: (node, level, text) => context.print(jsonLine(context, level, text, node)),
  };
}
