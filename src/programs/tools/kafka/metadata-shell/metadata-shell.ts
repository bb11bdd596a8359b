import { resolve } from 'node:path';
import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { metadataTree } from './metadata-tree.ts';
import { readMetadata } from './read-metadata.ts';
import { runShellCommand, type ShellState } from './shell-commands.ts';
import { linesOf } from '../../frame/input-lines.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { kafkaTool } from '../common/kafka-tool.ts';

/** `kafka-metadata-shell.sh` */
export const metadataShellTool = kafkaTool({
  about: 'Looks at the metadata in a snapshot, as at a tree of files; "--" before a command that has options',
  options: {
    snapshot: { argument: 'file', describe: 'REQUIRED: a .checkpoint or .log file of __cluster_metadata-0.' },
    s: { argument: 'file', describe: 'The same.' },
  },
  async run(context, options) {
    const path = options.value('snapshot') ?? options.value('s');
    if (path === undefined)
      throw new ToolError('You must specify either a raft manager or a snapshot file reader.');
    const state: ShellState = {
      root: metadataTree(imageIn(context, path)),
      directory: [],
      history: [],
      print: line => context.print(line),
    };
    if (options.words.length > 0) {
      if (runShellCommand(state, options.words, false)) return 0;
      throw new ToolError(`There is no command ${options.words[0]}: help lists them.`);
    }
    await talk(context, state);
    return 0;
  },
});

function imageIn({ runtime: { disk }, workingDirectory }: ToolContext, path: string) {
  const file = resolve(workingDirectory, path);
  if (disk.statSync(file) === undefined) throw new ToolError(`${path}: there is no such file`);
  const opened = disk.openSync(file, 'read');
  try {
    return readMetadata(opened);
  } catch (error) {
    if (error instanceof MalformedError) throw new ToolError(`${path}: ${error.message}`);
    throw error;
  } finally {
    opened.closeSync();
  }
}

async function talk(context: ToolContext, state: ShellState): Promise<void> {
  const streams = streamsOf(context);
  const prompt = async (): Promise<void> => {
    if (streams.isTyped) await streams.write(Buffer.from('>> '));
  };
  context.print('[ Kafka Metadata Shell ]');
  await prompt();
  for await (const lines of linesOf(streams.input)) {
    for (const line of lines.map(String)) {
      const words = line.split(/\s+/).filter(Boolean);
      if (words[0] === 'exit' || words[0] === 'quit') return;
      if (words.length > 0) {
        state.history.push(line);
        if (!runShellCommand(state, words, true))
          context.print(`There is no command ${words[0]}: help lists them.`);
      }
      await prompt();
    }
  }
}
