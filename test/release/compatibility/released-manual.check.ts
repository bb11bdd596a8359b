import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { commandNamed } from '../../../src/programs/tools/frame/command.ts';
import { NOUNS, VERBS } from '../../../src/programs/tools/odradek/nouns.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { documentSnippets } from '../../support/manual/document-snippets.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { builtRelease, LAST_RELEASE } from '../../support/checkout/released-odradek.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { programsOf, runProgram, runQuestions } from '../../support/manual/run-snippets.ts';
import { toolContext } from '../../support/commands/tool-runner.ts';

/* What the last release's manual tells its readers to run still runs with this version. */

/** The arguments of `odradek` up to the end of the command. In `sudo -u odradek`, the word is the user. */
const COMMAND_LINE = /(?<!-u )\bodradek(?:\.mjs)? ([a-z][^|&;\n]*)/g;

const release = await builtRelease(LAST_RELEASE);

/** The release's examples, in a project that depends on this version. */
function examplesFolder(): string {
  const { path, remove } = temporaryFolder('released-examples');
  onTestFinished(remove);
  cpSync(join(release, 'docs/examples'), path, { recursive: true });
  mkdirSync(join(path, 'node_modules'));
  symlinkSync(projectRoot, join(path, 'node_modules/odradek'));
  symlinkSync(join(projectRoot, 'node_modules/kafkajs'), join(path, 'node_modules/kafkajs'));
  return path;
}

/** The command, or those of its long options, that this version lacks. */
async function unknownIn(line: string): Promise<string[]> {
  const [first, second] = line.split(/[ "]/) as [string, string?];
  const noun = NOUNS.get(first);
  const command =
    noun === undefined
      ? await VERBS.get(first)?.load()
      : commandNamed(await noun.load(toolContext()), second);
  if (command === undefined) return [line];
  const known = Object.entries(command.options).flatMap(([name, { alias }]) => [name, alias].flat());
  return Array.from(line.matchAll(/ --([a-z][a-z-]*)/g), ([, name]) => name!)
    .filter(name => !known.includes(name) && !known.includes(name.replace(/^no-/, '')))
    .map(name => `--${name} in: ${line}`);
}

describe('in the manual of the last release,', { timeout: 200_000 }, () => {
  test.each(programsOf(release))('the program of $place runs', snippet => runProgram(snippet));

  test('the commands that ask a cluster work from the first to the last', () => runQuestions(release));

  test('the other commands, which need machines of their own, still have their names and options', async () => {
    const lines = documentSnippets(release)
      .filter(({ language }) => language === 'sh')
      .flatMap(({ text }) => [...text.replaceAll('\\\n', ' ').replace(/#.*/g, '').matchAll(COMMAND_LINE)])
      .map(([, line]) => line!.split(' -- ')[0]!);
    expect(lines.length).toBeGreaterThan(100);
    expect((await Promise.all(lines.map(unknownIn))).flat()).toEqual([]);
    expect(await unknownIn('topic list --colour')).toHaveLength(1);
  });

  test('the example with createCluster passes its test', async () => {
    const args = ['--test', '--test-reporter=tap', 'test-with-cluster.mjs'];
    const { stdout } = await runCommand(process.execPath, args, { cwd: examplesFolder() });
    expect(stdout).toMatch(/^ok 1 /m);
  });

  test('the example of a work queue accepts each job once', async () => {
    const cluster = await createCluster({ brokers: 1 });
    onTestFinished(() => cluster.close());
    const env = { ...process.env, PATH: `${join(projectRoot, 'bin')}${delimiter}${process.env['PATH']}` };
    const args = ['work-queue.sh', cluster.bootstrapServers];
    const { stdout } = await runCommand('sh', args, { cwd: examplesFolder(), env });
    expect(stdout.match(/(?<=^(alice|bob): ).*/gm)?.sort()).toEqual([1, 2, 3, 4, 5, 6].map(n => `job-${n}`));
  });
});
