import { expect, test } from 'vitest';
import { KAFKA_TOOL_NAMES } from '../../../src/programs/tools/frame/kafka-tool-names.ts';
import { runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import type { CommandResult } from '../../support/processes/run-command.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { MAIN_CLASSES } from './tool-classes.ts';

/* Every flag and subcommand in the help of a tool of Apache Kafka 4.4 is one of our tool of that name. */

const textOf = ({ stdout, stderr }: CommandResult): string => `${stdout}\n${stderr}`;

/** The flags that a help defines: those at the start of a line, or behind another name of the same flag. */
function flagsIn(help: string): string[] {
  const definitions = help.match(/^ {0,2}-\S+(?: ?\S*, -\S+)*/gm) ?? [];
  return definitions.flatMap(line => line.match(/--[a-z][\w.-]*/g) ?? []).filter(flag => flag !== '--help');
}

test.each(KAFKA_TOOL_NAMES)('%s', async tool => {
  // A JVM for each: some tools end theirs after the help.
  const theirHelp = async (words: string[]): Promise<string> =>
    textOf(await runKafkaTool(MAIN_CLASSES[tool]!, [...words, '--help'], { allowedExitCodes: [1] }));
  // It takes a single word for an argument of its old form.
  const first = tool === 'kafka-e2e-latency' ? ['--bootstrap-server', 'localhost:9092'] : [];
  const mainHelp = await theirHelp(first);
  const subcommands = /^ {2}\{([\w,-]+)\}/m.exec(mainHelp)?.[1]?.split(',') ?? [];
  const theirs: string[] = [];
  const missing: string[] = [];
  for (const words of [[], ...subcommands.map(name => [name])]) {
    const ours = flagsIn(textOf(await runTool([tool, ...first, ...words, '--help'])));
    for (const flag of flagsIn(words.length === 0 ? mainHelp : await theirHelp(words))) {
      theirs.push(flag);
      if (!ours.includes(flag)) missing.push([...words, flag].join(' '));
    }
  }
  expect(theirs).not.toEqual([]);
  expect(missing.join(', ')).toBe('');
});
