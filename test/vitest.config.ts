import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { NO_CLOUD } from './support/runner/no-cloud.ts';
import { NO_CONTEXT } from './support/runner/no-context.ts';
import { QUICK_LOADING } from './support/runner/quick-loading.ts';
import { START_TIMEOUT_MS } from './support/processes/server-process.ts';
import { STABLE_NODE } from './support/runner/stable-node.ts';

const SLOW = 'test/**/*.slow.test.ts';
/** The slow files that get a process of their own: they reset or patch modules, or measure its memory or its turns. */
const ALONE = [
  'test/faults/hostile-input/*.slow.test.ts',
  'test/**/{frame-decoder,kafkajs-program,peer-certificate,real-time,small-entries}.slow.test.ts',
];
/** The slow files that the gate has no time for: of the programs and the mirror, and the simulator's scenarios. */
const TOOLS = [
  'test/unit/{programs,cluster,bin,broker/mirror}/**/*.slow.test.ts',
  'test/simulation/**/*.slow.test.ts',
];
/** The quick tests that depend on no paths, permissions or signals of POSIX. */
const PORTABLE = [
  'test/unit/common/{base,protocol,record,runtime/node/platform}/**/*.test.ts',
  'test/unit/broker/{controller,metadata}/**/*.test.ts',
];
/** Far more than anything takes, so a slow machine fails no test. A start that hangs ends first, and shows its log. */
const TEST_TIMEOUT_MS = START_TIMEOUT_MS + 30_000;
const IS_WINDOWS = process.platform === 'win32';

if (IS_WINDOWS && process.env['ODRADEK_PORTABLE_TESTS'] === undefined) {
  // vitest loads this file again for each project.
  process.env['ODRADEK_PORTABLE_TESTS'] = '1';
  process.stderr.write('On Windows only the portable tests run. The others need Linux: use WSL.\n');
}

/**
 * The tests that need only Node. The project `quick` is `npm test`. The others have the files that start processes,
 * wait for real timers or draw many cases: `npm run test:slow`.
 */
export default defineConfig({
  root: fileURLToPath(new URL('..', import.meta.url)),
  test: {
    projects: [
      // Loading the sources anew for each file would take most of the time. They keep no state but the memory pool.
      // So a test that calls `vi.resetModules` belongs to those that run alone.
      {
        extends: true,
        test: {
          name: 'quick',
          isolate: false,
          include: IS_WINDOWS ? PORTABLE : ['test/**/*.test.ts'],
          exclude: [SLOW],
        },
      },
      {
        extends: true,
        test: { name: 'slow', isolate: false, include: [SLOW], exclude: [...ALONE, ...TOOLS] },
      },
      { extends: true, test: { name: 'tools', isolate: false, include: TOOLS } },
      { extends: true, test: { name: 'alone', include: ALONE } },
    ],
    // Tests start processes and write files: two at a time are what a small machine can bear.
    maxWorkers: 2,
    ...QUICK_LOADING,
    ...STABLE_NODE,
    // For the brokers that tests start as processes. The set-up file does the same in the test's own process.
    env: { ...NO_CLOUD, ...NO_CONTEXT, ODRADEK_OVERWRITE_FREED_MEMORY: '1' },
    setupFiles: [
      'test/support/runner/overwrite-freed-memory.ts',
      'test/support/runner/seed-properties.ts',
      'test/support/runner/check-turn-reads.ts',
      'test/support/runner/name-test-logs.ts',
    ],
    testTimeout: TEST_TIMEOUT_MS,
    hookTimeout: TEST_TIMEOUT_MS,
    expect: { poll: { timeout: 60_000 } },
  },
});
