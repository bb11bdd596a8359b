import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

/** What measures time, memory or failures under load, and has the machine for itself. */
const ALONE = [
  'test/{conformance,failover,stress}/**/*.check.ts',
  'test/clients/{bank,keyed-history,many-partitions,quotas}.check.ts',
  'test/oracle/{broker-restart,crash,mixed-cluster,quota-tools,released-cluster,released-data}.check.ts',
];

/** The first that needs a client fetches it, which may take minutes, and a slow machine takes long for everything. */
const patience = {
  testTimeout: 300_000,
  hookTimeout: 420_000,
  expect: { poll: { timeout: 60_000 } },
  env: { ODRADEK_OVERWRITE_FREED_MEMORY: '1' },
};

/**
 * The checks with real clients, the oracle checks and those of clusters. They start broker processes and fetch tools,
 * so they are no part of `npm test`: `npm run test:clients`, `test:oracle`, `test:failover`, `conformance`.
 * `TARGET=apache-kafka-4.4.0` runs them against Apache Kafka, which proves the checks themselves.
 */
export default defineConfig({
  root: fileURLToPath(new URL('..', import.meta.url)),
  test: {
    projects: [
      {
        test: {
          name: 'two at a time',
          include: ['test/{clients,oracle,released}/**/*.check.ts'],
          exclude: ALONE,
          // Most of them wait for a client or for a virtual machine to start.
          maxWorkers: 2,
          sequence: { groupOrder: 0 },
          ...patience,
        },
      },
      {
        test: { name: 'alone', include: ALONE, maxWorkers: 1, sequence: { groupOrder: 1 }, ...patience },
      },
    ],
  },
});
