import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { contentsOf, readReplica } from '../../support/logs/replicas.ts';
import { createTopic, leadersOf } from '../../support/processes/cluster-process-admin.ts';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand, startCommand } from '../../support/processes/run-command.ts';
import { lastSeen } from '../../support/runner/until.ts';
import type { Fault } from './faults.ts';
import { VOTERS } from './layouts.ts';
import type { Testbed } from './testbed.ts';

const READ_LIMIT_MS = 30_000;

/**
 * Changes one bit of a record in a partition that the victim leads. A new consumer of librdkafka, which checks no checksums,
 * has to get the true records. Nobody repairs the replica, and the checkers want it equal to the others.
 */
export const bitRot: Fault = {
  name: 'bit-rot',
  async strike(bed, victim) {
    const { topic } = bed.traffic;
    const index = (await leadersOf(bed.cluster, topic)).indexOf(victim.id);
    const name = `${topic}-${index}`;
    const written = contentsOf(readReplica(victim, name)).values;
    flipBit(join(victim.process.dataDirectory, name));
    await emptyTailCaches(bed);
    const shown: string[] = [];
    const args = [
      '-C',
      '-b',
      bed.cluster.bootstrap,
      '-t',
      topic,
      '-p',
      `${index}`,
      '-o',
      'beginning',
      '-E',
      '-u',
      '-q',
    ];
    const reader = startCommand('kcat', args, { timeoutMs: 300_000, onLine: line => shown.push(line) });
    const ended = reader.result.then(({ stderr }) => stderr, String);
    const read = lastSeen(() => shown.length >= written.length, {
      ...FAULT_PATIENCE,
      timeout: READ_LIMIT_MS,
    });
    return async () => {
      await read;
      reader.child.kill('SIGKILL');
      const wrong = written.findIndex((value, offset) => shown[offset] !== value);
      if (wrong >= 0)
        throw new Error(
          `${name} held ${written[wrong]} at ${wrong}, and the consumer got ${shown[wrong]} (${await ended})`,
        );
    };
  },
};

/** Writes more than a broker's cache of the newest records holds, so that older records are read from the disk. */
async function emptyTailCaches({ cluster }: Testbed): Promise<void> {
  const running = VOTERS.filter(id => cluster.node(id).process.running);
  await createTopic(cluster, { name: 'ballast', partitions: 3, assignments: [running, running, running] });
  const input = `${'x'.repeat(100_000)}\n`.repeat(12);
  for (const partition of ['0', '1', '2']) {
    const args = ['produce', 'ballast', '--partition', partition, '-b', cluster.bootstrap];
    await runCommand(join(projectRoot, 'bin/odradek.mjs'), args, { input });
  }
}

/** Changes the last digit of a value in the middle of the first segment in `folder`. The framing stays valid. */
export function flipBit(folder: string): void {
  const path = join(folder, readdirSync(folder).find(name => name.endsWith('.log'))!);
  const bytes = readFileSync(path);
  const batches = [...batchesOf(bytes)];
  // A record ends with its value and one byte for the number of its headers.
  const position = batches[batches.length >> 1]!.end - 2;
  const file = openSync(path, 'r+');
  writeSync(file, Buffer.of(bytes[position]! ^ 1), 0, 1, position);
  closeSync(file);
}
