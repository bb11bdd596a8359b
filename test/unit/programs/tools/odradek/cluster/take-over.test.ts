import { expect, test } from 'vitest';
import type { ClusterClient } from '../../../../../../src/common/client/cluster/cluster-client.ts';
import { awaitOwnership } from '../../../../../../src/programs/tools/odradek/cluster/take-over.ts';
import { ManualRuntime } from '../../../../../support/runtime/manual-runtime.ts';
import { toolContext } from '../../../../../support/commands/tool-runner.ts';

test('a take-over is not confirmed while no broker is serving', async () => {
  const runtime = new ManualRuntime();
  const client = { brokers: async () => new Map(), pause: (ms: number) => runtime.pass(ms) } as ClusterClient;
  await expect(awaitOwnership({ ...toolContext(), runtime }, client, new Set())).rejects.toThrow(
    /none has confirmed/,
  );
});
