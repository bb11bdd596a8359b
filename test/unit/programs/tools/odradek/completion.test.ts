import { expect, test } from 'vitest';
import { runTool } from '../../../../support/commands/tool-runner.ts';

async function completed(...words: string[]): Promise<string[]> {
  const { stdout } = await runTool(['completion', 'words', '--', ...words]);
  return stdout.split('\n').filter(Boolean);
}

test('first words are commands, and the scripts of Kafka', async () => {
  expect(await completed('to')).toEqual(['top', 'topic']);
  expect(await completed('kafka-con')).toContain('kafka-configs');
  expect(await completed('s')).toEqual([
    'schema',
    'search',
    'security',
    'server',
    'storage',
    'support-bundle',
  ]);
  expect(await completed('nothing')).toEqual([]);
});

// A command that declares itself to yargs loads all that it would run.
test('then come subcommands, options and choices, of every kind of command', {
  timeout: 60_000,
}, async () => {
  expect(await completed('topic', '')).toEqual([
    'alter',
    'create',
    'delete',
    'describe',
    'empty',
    'erase',
    'list',
    'restore',
  ]);
  expect(await completed('topic', 'create', '--par')).toEqual(['--partitions']);
  expect(await completed('config', 'show', 'b')).toEqual(['broker']);
  expect(await completed('perf', 'produce', 't', '--acks', '')).toEqual(['1', 'all']);
  expect(await completed('server', '')).toEqual(['start', 'stop']);
  expect(await completed('server', 'start', '--log')).toEqual(['--log-format', '--log-level']);
  expect(await completed('consume', '--fr')).toEqual(['--from']);
});

test.each(['bash', 'zsh', 'fish'])('there is a script for %s', async shell => {
  expect((await runTool(['completion', shell])).stdout).toContain('odradek completion words --');
});
