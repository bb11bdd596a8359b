import { journalLine, journalLines } from '../../../../common/runtime/node/journal.ts';
import { type NodeOutput, prefixedOutput } from '../../../nodes/node-supervisor.ts';
import type { LogFormat } from '../../../nodes/supervised-node.ts';
import { jsonLogLine } from '../../frame/json-log.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

export function hostOutput(context: ToolContext, format: LogFormat | 'journal'): NodeOutput {
  if (format === 'text') return prefixedOutput(context, format);
  return format === 'json' ? jsonOutput(context) : journalOutput(context);
}

/** Gives each line of a node the field `node`. Plain text, such as the error that ends a start, becomes `msg`. */
function jsonOutput(context: ToolContext): NodeOutput {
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

/**
 * Gives each line of a node its priority and the node's id. The nodes write JSON.
 */
function journalOutput(context: ToolContext): NodeOutput {
  return {
    format: 'json',
    log(node, line) {
      for (const each of journalLines(line, `${node} | `)) context.print(each);
    },
    error: (node, line) => context.print(journalLine('error', `${node} | ${line}`)),
    event: (node, level, text) => context.print(journalLine(level, `${node} | ${text}`)),
  };
}
