import type { NodeOutput } from '../../../nodes/node-supervisor.ts';
import { jsonLogLine } from '../../frame/json-log.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

/** Gives each line of a node the field `node`. Plain text, such as the error that ends a start, becomes `msg`. */
export function jsonOutput(context: ToolContext): NodeOutput {
  return {
    format: 'json',
    log(node, line) {
      const isJson = line.startsWith('{"level":') && line.endsWith('}');
      context.print(
        isJson ? `{"node":${node},${line.slice(1)}` : jsonLogLine(context, 'host', 'info', line, node),
      );
    },
    error: (node, line) => context.complain(jsonLogLine(context, 'host', 'error', line, node)),
    event: (node, level, text) => context.print(jsonLogLine(context, 'host', level, text, node)),
  };
}
