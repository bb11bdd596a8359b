import { Readable } from 'node:stream';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { ENCODING_TASKS } from '../../../src/programs/decoding/encoding-task.ts';
import { runQuickly } from '../../../src/programs/tools/odradek/nouns.ts';
import { runNamedTool } from '../../../src/programs/tools/kafka/tools.ts';
import { type ToolContext, ToolError } from '../../../src/programs/tools/frame/tool-context.ts';
import type { CommandResult } from '../processes/run-command.ts';

/** The surroundings of a command that runs in this process. Its output is dropped. */
export function toolContext(): ToolContext {
  return {
    runtime: new NodeRuntime({ tasks: ENCODING_TASKS }),
    workingDirectory: process.cwd(),
    hostName: 'localhost',
    environment: {},
    terminal: false,
    print: () => {},
    complain: () => {},
  };
}

/** Runs a command of `odradek`, or one of Kafka's tools by its name, in this process. Arguments must be right. */
export async function runTool(
  words: readonly string[],
  { input = '', ...more }: Partial<ToolContext> & { readonly input?: string | Buffer } = {},
): Promise<CommandResult> {
  let stdout = '';
  let stderr = '';
  const context: ToolContext = {
    ...toolContext(),
    print: line => {
      stdout += `${line}\n`;
    },
    complain: line => {
      stderr += `${line}\n`;
    },
    streams: {
      input: Readable.from(input.length === 0 ? [] : [Buffer.from(input)]),
      isTyped: false,
      write: async bytes => {
        stdout += bytes.toString('utf8');
        return true;
      },
      onInterrupt: () => {},
    },
    ...more,
  };
  const run = words[0]!.startsWith('kafka-') ? runNamedTool : runQuickly;
  try {
    const exitCode = await run(context, words);
    if (exitCode === undefined) throw new Error(`yargs would have to look at: ${words.join(' ')}`);
    if (exitCode === 'running') throw new Error(`a node needs a process of its own: ${words.join(' ')}`);
    return { exitCode, stdout, stderr };
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    return { exitCode: 1, stdout, stderr: `${stderr}${error.message}\n` };
  }
}
