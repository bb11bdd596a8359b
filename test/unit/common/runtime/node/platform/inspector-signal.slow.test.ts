import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { builtFile } from '../../../../../support/checkout/built-program.ts';

/** Whether the `odradek` command has an inspector after SIGUSR1. `when` is the script that schedules the signal. */
function hasInspector(when: string, ...flags: string[]): boolean {
  // The script takes the place of `process.exit`, so the process goes on when the command has ended.
  const script = `
    import inspector from 'node:inspector';
    const signal = () => process.kill(process.pid, 'SIGUSR1');
    const exit = process.exit.bind(process);
    const report = () => setTimeout(() => exit(inspector.url() === undefined ? 10 : 11), 500);
    ${when}`;
  const preload = `--import=data:text/javascript,${encodeURIComponent(script)}`;
  const args = [
    '--inspect-port=127.0.0.1:0',
    ...flags,
    preload,
    builtFile('programs/tools/odradek.js'),
    '--version',
  ];
  const { status, stderr } = spawnSync(process.execPath, args, { timeout: 60_000 });
  expect([10, 11], stderr.toString()).toContain(status);
  return status === 11;
}

const WHILE_RUNNING = 'process.exit = () => { signal(); report(); };';
const BEFORE_LOADING = `
  signal();
  while (inspector.url() === undefined) await new Promise(resolve => setTimeout(resolve, 10));
  process.exit = report;`;

test('SIGUSR1 opens no inspector in a running command', () => {
  expect(hasInspector(WHILE_RUNNING)).toBe(false);
});

test('an inspector that the signal has opened before the command was loaded is closed', () => {
  expect(hasInspector(BEFORE_LOADING)).toBe(false);
});

test('an inspector that --inspect asks for stays', () => {
  expect(hasInspector(WHILE_RUNNING, '--inspect=127.0.0.1:0')).toBe(true);
});
