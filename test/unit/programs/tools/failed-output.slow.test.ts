import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { runCommand } from '../../../support/processes/run-command.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { builtFile } from '../../../support/checkout/built-program.ts';

const PROGRAM = builtFile('programs/tools/odradek.js');

/* The `odradek` process with a standard output that fails. */

let cluster: Cluster;
let folder: string;

const inProcess = (line: string, input = '') =>
  runTool([...line.split(' '), '-b', cluster.bootstrapServers], { input });

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'odradek-output-'));
  cluster = await createCluster({ brokers: 1 });
  await inProcess('produce lines', `${'x'.repeat(99)}\n`.repeat(5_000));
});

afterAll(async () => {
  await cluster?.close();
  rmSync(folder, { recursive: true, force: true });
});

function shell(script: string) {
  const odradek = `odradek() { "$NODE" "$PROGRAM" "$@" --bootstrap-server "$SERVER"; }`;
  const env = { ...process.env, NODE: process.execPath, PROGRAM, SERVER: cluster.bootstrapServers };
  return runCommand('bash', ['-o', 'pipefail', '-c', `${odradek}; ${script}`], {
    cwd: folder,
    env,
    allowedExitCodes: [1],
  });
}

test.each([
  ['full', 'odradek consume lines -g full -n 5000 > /dev/full', /ENOSPC/],
  ['pipe', 'odradek consume lines -g pipe -n 5000 | head -3', /gets the later records again/],
  // The system takes a part of the only write, and reports no error for it.
  ['part', 'ulimit -f 64; odradek consume lines -g part -n 5000 > out', /EFBIG/],
])('consume commits nothing: %s', async (group, script, message) => {
  const { exitCode, stderr } = await shell(script);
  expect(JSON.parse((await inProcess(`group describe ${group} --json`)).stdout)[0].partitions).toEqual([]);
  expect([exitCode, stderr]).toEqual([1, expect.stringMatching(message)]);
});

test.each(['topic list', 'kafka-verifiable-producer --topic endless --throughput 100'])(
  '%s ends with one line of error',
  async line => {
    expect(await shell(`odradek ${line} > /dev/full`)).toMatchObject({
      exitCode: 1,
      stderr: expect.stringMatching(/^cannot write to the standard output: ENOSPC.*\n$/),
    });
  },
);
