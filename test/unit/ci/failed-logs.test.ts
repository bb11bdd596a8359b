import { mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { keepLogs } from '../../../.ci/failed-logs.mjs';
import { temporaryFolder } from '../../support/processes/broker-target.ts';

/** Creates the logs, each newer than the one before it. */
function collect(logs: Readonly<Record<string, string>>): { home: string; collected: string } {
  const folder = temporaryFolder('failed-logs');
  onTestFinished(folder.remove);
  const collected = join(folder.path, 'collected');
  for (const [index, [name, text]] of Object.entries(logs).entries()) {
    const path = join(collected, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    utimesSync(path, index, index);
  }
  return { home: join(folder.path, 'kept'), collected };
}

function logsIn(folder: string): Record<string, string> {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(name =>
    name.endsWith('.log'),
  );
  return Object.fromEntries(names.map(name => [name, readFileSync(join(folder, name), 'utf8')]));
}

test('a failed step keeps its output, and the logs of the files that have failed or not ended', () => {
  const kept = {
    'test/failed.check.ts/node.log': 'a',
    'test/hung.check.ts/node.log': 'b',
    'clients.log': 'c',
  };
  const { home, collected } = collect({ ...kept, 'test/passed.check.ts/node.log': 'd' });
  const output = [
    ' ✓ |alone| test/passed.check.ts (1 test) 5ms',
    ' ✓ |alone| test/failed.check.ts (1 test) 5ms',
    ' FAIL  |alone| test/failed.check.ts > in a second run',
  ].join('\n');
  expect(logsIn(keepLogs(home, { name: 'oracle', output }, collected))).toEqual({
    ...kept,
    'output.log': output,
  });
});

test('only the latest steps, their newest logs and the ends of those are kept', () => {
  const { home, collected } = collect({ 'old.log': '12345', 'middle.log': '12345', 'new.log': '12345' });
  const bounds = { steps: 2, stepBytes: 6, fileBytes: 4 };
  const folders = ['a', 'b', 'c'].map(name => keepLogs(home, { name, output: '12345' }, collected, bounds));
  expect(readdirSync(home)).toEqual(folders.slice(1).map(folder => basename(folder)));
  expect(logsIn(folders[2]!)).toEqual({ 'output.log': '2345', 'new.log': '2345', 'middle.log': '45' });
});
