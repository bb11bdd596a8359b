import { escapeControl } from '../../../common/runtime/escape-control.ts';
import { hasColors, type ToolContext } from './tool-context.ts';

const BOLD = '\u001b[1m';
const PLAIN = '\u001b[0m';

/**
 * The context in which commands run. Clients choose group ids, client ids and much else that commands print. So
 * `print` and `complain` write exactly one line, with every control character but the tab as an escape. Only a whole
 * line from {@link heading} keeps its bold type. Records go through `streams`, which changes nothing.
 */
export function withPlainText(context: ToolContext): ToolContext {
  const isHeading = (line: string): boolean =>
    hasColors(context) && line.startsWith(BOLD) && line.endsWith(PLAIN);
  return {
    ...context,
    print: line =>
      context.print(
        isHeading(line) ? heading(context, line.slice(BOLD.length, -PLAIN.length)) : plainLine(line),
      ),
    complain: line => context.complain(plainLine(line)),
  };
}

/** `text` in bold, where the output has colours. */
export function heading(context: ToolContext, text: string): string {
  return hasColors(context) ? `${BOLD}${plainLine(text)}${PLAIN}` : text;
}

/** Escapes the control characters of a line, except tabs. A line of JSON stays valid JSON. */
export function plainLine(line: string): string {
  return line
    .replace(/[\u007f-\u009f]/g, character => `\\u00${character.charCodeAt(0).toString(16)}`)
    .replace(/[^\t]+/g, escapeControl);
}

/** Prints the message of an error, which may have several lines. */
export function complainLines(context: ToolContext, message: string): void {
  for (const line of message.split('\n')) context.complain(plainLine(line));
}
