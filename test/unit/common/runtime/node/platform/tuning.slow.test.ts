import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../../../../support/processes/broker-target.ts';
import { builtUrl } from '../../../../../support/checkout/built-program.ts';

const TUNING = builtUrl('common/runtime/node/platform/tuning.js');

/** The flags and threads of a process after it has tuned itself, which must keep its id and its arguments. */
function tuned(args: string[], env: Record<string, string> = {}): string {
  const folder = temporaryFolder('tuning');
  onTestFinished(folder.remove);
  const program = join(folder.path, 'odradek.mjs');
  const report = '[process.pid, process.argv.slice(2), ...process.execArgv, process.env.UV_THREADPOOL_SIZE]';
  writeFileSync(program, `(await import('${TUNING}')).tuneProcess(); console.log(JSON.stringify(${report}))`);
  const { pid, stdout, stderr } = spawnSync(process.execPath, [program, ...args], { env, encoding: 'utf8' });
  const [ownPid, ownArgs, ...settings] = JSON.parse(stdout);
  expect([ownPid, ownArgs, stderr]).toEqual([pid, args, '']);
  return settings.join(' ');
}

test.each(['', '--port 1', 'server start file', 'container start', 'dev -- true', 'console', 'registry'])(
  "'odradek %s' gets the heap flags and the threads",
  line => {
    expect(tuned(line.split(' ').filter(Boolean))).toBe(
      '--initial-old-space-size=128 --max-semi-space-size=8 16',
    );
  },
);

test.each(['--version', '-h', 'server stop', 'topic list'])("'odradek %s' starts only once", line => {
  expect(tuned(line.split(' '))).toBe('');
});

test("the user's values stay, and the nodes of a host share the initial heap", () => {
  const env = {
    NODE_OPTIONS: '--max_semi_space_size=64',
    UV_THREADPOOL_SIZE: '40',
    ODRADEK_NODES_ON_HOST: '3',
  };
  expect(tuned(['server', 'start'], env)).toBe('--initial-old-space-size=43 40');
});

test('a file that is named by its descriptor stays open', () => {
  expect(tuned(['server', 'start', '/dev/fd/3'])).toBe('16');
});
