import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { NO_CLOUD } from './support/runner/no-cloud.ts';
import { NO_CONTEXT } from './support/runner/no-context.ts';
import { QUICK_LOADING } from './support/runner/quick-loading.ts';
import { STABLE_NODE } from './support/runner/stable-node.ts';

/** The checks that measure time, memory or failures under load. Each has the machine to itself. */
const ALONE = [
  'test/faults/{broken-files,copied-machines,disks-and-networks,distance,killed-brokers,old-clusters,overload,power-cuts,volumes}/**/*.check.ts',
  'test/interop/{kerberos,migration,mirror,streams-and-connect,take-over}/**/*.check.ts',
  'test/release/{container,platforms}/**/*.check.ts',
  'test/interop/clients/{bank,delayed-topic,keyed-history,many-partitions,quotas}.check.ts',
  'test/interop/kafka-comparison/{broker-restart,crash,mixed-cluster,quota-tools}.check.ts',
  'test/interop/tiered-storage/restore.check.ts',
  'test/release/compatibility/rolling-upgrade.check.ts',
];

/** The first check that needs a client fetches it, which may take minutes. */
const patience = {
  testTimeout: 300_000,
  hookTimeout: 420_000,
  expect: { poll: { timeout: 60_000 } },
  env: { ...NO_CLOUD, ...NO_CONTEXT, ODRADEK_OVERWRITE_FREED_MEMORY: '1' },
  setupFiles: ['test/support/runner/name-test-logs.ts'],
};

/**
 * The `*.check.ts` files, which fetch other programs or need the machine to themselves: `npm run check -- PATH`.
 * `TARGET=apache-kafka-4.4.0` runs them against Apache Kafka, which proves the checks themselves.
 */
export default defineConfig({
  root: fileURLToPath(new URL('..', import.meta.url)),
  test: {
    projects: [
      {
        test: {
          name: 'two at a time',
          // The key `exclude` would override the option --exclude.
          include: ['test/{interop,programs,release}/**/*.check.ts', ...ALONE.map(pattern => `!${pattern}`)],
          // Most of them wait for a client or for a virtual machine to start.
          maxWorkers: 2,
          sequence: { groupOrder: 0 },
          ...QUICK_LOADING,
          ...STABLE_NODE,
          ...patience,
        },
      },
      {
        test: {
          name: 'alone',
          include: ALONE,
          maxWorkers: 1,
          maxConcurrency: 2,
          sequence: { groupOrder: 1 },
          ...QUICK_LOADING,
          ...STABLE_NODE,
          ...patience,
        },
      },
      {
        test: {
          name: 'routine',
          include: ['test/faults/month-of-routine/**/*.check.ts'],
          // A seed needs a core. With less, its idle brokers use up the time.
          maxConcurrency: availableParallelism(),
          sequence: { groupOrder: 2 },
          ...QUICK_LOADING,
          ...STABLE_NODE,
          ...patience,
        },
      },
    ],
  },
});
