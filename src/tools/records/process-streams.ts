import type { ToolContext, ToolStreams } from '../tool-context.ts';

/** The standard streams of this process, unless the context has others. */
export function streamsOf({ streams }: ToolContext): ToolStreams {
  if (streams !== undefined) return streams;
  const { stdin, stdout } = process;
  let isOpen = true;
  // As when the output goes into `head`.
  stdout.on('error', () => {
    isOpen = false;
  });
  return {
    input: stdin,
    isTyped: stdin.isTTY === true,
    write: bytes =>
      new Promise(resolve => {
        stdout.write(bytes, error => resolve(isOpen && error == null));
      }),
    onInterrupt(action) {
      for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, action);
    },
  };
}

/** Lines without their ends, as many at a time as have come. A last one without an end counts. */
export async function* linesOf(input: AsyncIterable<Buffer>): AsyncGenerator<string[], void, undefined> {
  let rest: Buffer[] = [];
  for await (const chunk of input) {
    const end = chunk.lastIndexOf(NEWLINE);
    if (end < 0) {
      rest.push(chunk);
      continue;
    }
    const text = Buffer.concat([...rest, chunk.subarray(0, end)]).toString('utf8');
    rest = [chunk.subarray(end + 1)];
    yield text.split('\n').map(withoutReturn);
  }
  const last = Buffer.concat(rest);
  if (last.length > 0) yield [withoutReturn(last.toString('utf8'))];
}

const NEWLINE = 0x0a;

function withoutReturn(line: string): string {
  return line.endsWith('\r') ? line.slice(0, -1) : line;
}
