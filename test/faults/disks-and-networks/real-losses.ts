import { appendFileSync, readFileSync, renameSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { partitionsOn, waitForEqualReplicas } from '../../support/logs/replicas.ts';
import { problemsIn } from '../../support/traffic/traffic-problems.ts';
import type { ClusterNode } from '../../support/processes/cluster-process.ts';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import { lastSeen } from '../../support/runner/until.ts';
import { flipBit } from './bit-rot.ts';
import { NUMBERED_TOPIC } from '../../support/traffic/numbered-transactions.ts';
import type { Outcome } from './sandbox-main.ts';
import { VOTERS } from './layouts.ts';
import { Testbed } from './testbed.ts';

const SEGMENT = '00000000000000000000.log';

/** Does to a real cluster the harm that each checker looks for. Returns their findings. */
export async function checkRealLosses(): Promise<Outcome> {
  const bed = await Testbed.start({});
  const { arena, cluster, transactions, traffic } = bed;
  await Promise.all([transactions.drain(), traffic.drain()]);
  const problems = await transactions.problemsOf(transactions.read(NUMBERED_TOPIC, 'read_uncommitted'));
  // The consumer would commit its offsets again.
  await traffic.abandon().catch(() => {});
  await Promise.all(cluster.nodes.map(({ process }) => process.kill()));
  problems.push(await bed.waitForService(1_000).then(String, String));

  const folderOf = (node: ClusterNode, name: string) => join(node.process.dataDirectory, name);
  for (const node of VOTERS.map(id => cluster.node(id))) {
    cutInHalf(join(folderOf(node, `${traffic.topic}-0`), SEGMENT));
    repeatLastBatch(join(folderOf(node, `${traffic.topic}-1`), SEGMENT));
  }
  problems.push(...problemsIn(traffic.history, arena.logsOf(traffic)));

  flipBit(folderOf(cluster.node(2), `${traffic.topic}-2`));
  const differences = await waitForEqualReplicas(
    cluster.nodes,
    new Map([[`${traffic.topic}-2`, bed.layout.assignments[2]!]]),
    0,
  );
  problems.push(...differences.filter(text => text.startsWith(`${traffic.topic}-2`)));

  for (const node of cluster.nodes) {
    for (const name of partitionsOn(node).filter(name => name.startsWith('__consumer_offsets'))) {
      renameSync(folderOf(node, name), join(bed.diskOf(node).mountPoint, name));
    }
  }
  await cluster.start();
  await lastSeen(() => arena.commitProblems.length > 0, { ...FAULT_PATIENCE, timeout: 60_000 });
  return { problems: [...problems, ...arena.commitProblems], summary: '' };
}

function cutInHalf(segment: string): void {
  const batches = [...batchesOf(readFileSync(segment))];
  truncateSync(segment, batches[batches.length >> 1]!.position);
}

/** Appends the last batch once more. The base offset is outside of the checksum, so the copy is valid. */
function repeatLastBatch(segment: string): void {
  const bytes = readFileSync(segment);
  const last = [...batchesOf(bytes)].at(-1)!;
  const copy = Buffer.from(bytes.subarray(last.position, last.end));
  copy.writeBigInt64BE(BigInt(last.nextOffset));
  appendFileSync(segment, copy);
}
