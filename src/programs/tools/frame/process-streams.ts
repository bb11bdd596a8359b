import { StandardOutput } from '../../../common/runtime/node/standard-output.ts';
import { type ToolContext, ToolError, type ToolStreams } from './tool-context.ts';

/** The standard streams of this process, unless the context has others. */
export function streamsOf({ streams }: ToolContext): ToolStreams {
  return streams ?? processStreams(new StandardOutput());
}

/** The standard streams of this process. The input is opened when it is first used. */
export function processStreams(output: StandardOutput): ToolStreams {
  return {
    get input() {
      return process.stdin;
    },
    get isTyped() {
      return process.stdin.isTTY === true;
    },
    write: bytes => output.write(bytes),
    onInterrupt(action) {
      for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, action);
      output.onFailure(action);
    },
  };
}

/** The error of a member of `group` that could not print its records, and so does not commit them. */
export function outputFailure(group: string): ToolError {
  return new ToolError(
    `The output has failed. Group ${group} stays at its last commit, and gets the later records again.`,
  );
}
