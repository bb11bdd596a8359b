import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

export default defineConfig({
  root: fileURLToPath(new URL('..', import.meta.url)),
  test: {
    include: ['test/**/*.test.ts'],
    // Tests start processes and write files: two at a time are what a small machine can bear.
    maxWorkers: 2,
    // Brokers that tests start; see the set-up for those in this process.
    env: { ODRADEK_OVERWRITE_FREED_MEMORY: '1' },
    setupFiles: ['test/support/overwrite-freed-memory.ts', 'test/support/seed-properties.ts'],
    // Far more than anything takes: a slow machine fails no test.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 60_000 } },
  },
});
