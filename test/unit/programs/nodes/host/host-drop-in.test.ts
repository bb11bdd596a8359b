import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { HOST_START_OPTIONS, whyNoHostStarts } from '../../../../../src/programs/nodes/host/host-drop-in.ts';
import { commandNamed } from '../../../../../src/programs/tools/frame/command.ts';
import { HOST_COMMANDS } from '../../../../../src/programs/tools/odradek/host/host-commands.ts';
import { projectRoot } from '../../../../support/checkout/project.ts';

const SAMPLE = readFileSync(join(projectRoot, 'config/systemd/host.conf'), 'utf8');

test('a drop-in may have exactly the options of the command', () => {
  const kinds = (options: Readonly<Record<string, { type?: string | undefined }>>) =>
    Object.entries(options)
      .flatMap(([name, { type }]) => (name.startsWith('no-') ? [] : `${name} ${type === 'boolean'}`))
      .sort();
  expect(kinds(HOST_START_OPTIONS)).toEqual(kinds(commandNamed(HOST_COMMANDS, 'start')!.options));
});

test('the sample is accepted, also with further options and as Windows saves it', () => {
  const edited = SAMPLE.replace(' -c ', ' --brokers=2 --resize \\\n --override "a=b c" -c ').replaceAll(
    '\n',
    '\r\n',
  );
  expect([SAMPLE, edited].map(whyNoHostStarts)).toEqual([undefined, undefined]);
});

test.each([
  [' -c ', ' --broker 2 -c ', "Unknown option '--broker'"],
  [' -c ', ' --brokers two -c ', 'a number from 1'],
  [' --no-format -c ', ' -c ', 'needs --no-format'],
  ['/etc/odradek/server', 'secure/node-100', "the node's file"],
  ['ExecStart=\n', '', 'before its command'],
])('with %j changed to %j it is refused', (from, to, reason) => {
  expect(whyNoHostStarts(SAMPLE.replace(from, to))).toContain(reason);
});
