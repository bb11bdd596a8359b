import { closeSync, existsSync, openSync, readdirSync, readFileSync, renameSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { batchesOf } from '../../src/common/record/record-batch.ts';
import { contentsOf, readReplica } from '../failover/replicas.ts';
import type { ClusterNode } from '../support/cluster-process.ts';
import { createTopic, leadersOf } from '../support/cluster-process-admin.ts';
import { projectRoot } from '../support/project.ts';
import { runCommand } from '../support/run-command.ts';
import { LEDGER_TOPIC } from './ledger.ts';
import { addressSet, Cut } from './network.ts';
import { setConfig } from './set-config.ts';
import { NODES, type Testbed, type TestbedOptions, VOTERS } from './testbed.ts';
import { holdsWithin, waitUntil } from './wait-until.ts';

/** Ends a fault, as the operator would. Throws if the fault had no effect: the case would prove nothing. */
type Heal = () => Promise<void>;

export interface Fault extends TestbedOptions {
  readonly name: string;
  /** Whether the promise is that all partitions are served while the fault lasts. Otherwise: once it has ended. */
  readonly isServedMeanwhile: boolean;
  /** The victim is the active controller, and leads partitions of the clients. */
  strike(bed: Testbed, victim: ClusterNode): Promise<Heal>;
}

const SKEW_SECONDS = 30 * 60;

const othersOf = (victim: ClusterNode) => NODES.filter(id => id !== victim.id);

/** Drops packets at the victim. `match` gets the victim's listening ports and the other nodes, as sets of nftables. */
function partition(
  name: string,
  isServedMeanwhile: boolean,
  match: (sets: { ports: string; others: string; voter: string }) => Parameters<typeof Cut.make>[1],
): Fault {
  return {
    name,
    isServedMeanwhile,
    async strike(_, victim) {
      const cut = await Cut.make(
        victim.id,
        match({
          ports: `{ ${victim.process.port}, ${victim.process.controllerPort} }`,
          others: addressSet(othersOf(victim)),
          // Not the voter that a rolling restart stops first.
          voter: addressSet([VOTERS.findLast(id => id !== victim.id)!]),
        }),
      );
      return () => cut.remove();
    },
  };
}

/** Waits until the victim has ended by itself, and forgets its process. */
async function waitForExit(victim: ClusterNode): Promise<void> {
  await waitUntil(`the end of node ${victim.id}`, () => victim.process.unexpectedExit !== undefined);
  await victim.process.kill();
}

export const FAULTS: readonly Fault[] = [
  {
    name: 'kill-9',
    isServedMeanwhile: true,
    async strike(_, { process }) {
      await process.kill();
      return async () => void (await process.start());
    },
  },
  {
    name: 'sigstop',
    isServedMeanwhile: true,
    async strike(_, { process }) {
      process.pause();
      return async () => process.resume();
    },
  },
  partition('partition-full', true, ({ others }) => ({
    incoming: `ip saddr ${others}`,
    outgoing: `ip daddr ${others}`,
  })),
  partition('partition-outgoing', false, ({ others, ports }) => ({
    outgoing: `ip daddr ${others} tcp sport != ${ports}`,
  })),
  partition('partition-incoming', false, ({ others, ports }) => ({
    incoming: `ip saddr ${others} tcp dport ${ports}`,
  })),
  partition('partition-bridge', true, ({ voter }) => ({
    incoming: `ip saddr ${voter}`,
    outgoing: `ip daddr ${voter}`,
  })),
  {
    name: 'full-data-disk',
    isServedMeanwhile: false,
    hasMetadataDisk: true,
    async strike(bed, victim) {
      await bed.diskOf(victim).fill();
      return async () => {
        await bed.waitForLog(victim, 'a log directory is full');
        bed.diskOf(victim).free();
      };
    },
  },
  {
    name: 'full-metadata-disk',
    isServedMeanwhile: false,
    async strike(bed, victim) {
      await bed.diskOf(victim).fill();
      return async () => {
        // The node stops when its metadata log needs a new block.
        for (let count = 1; victim.process.unexpectedExit === undefined && count <= 50; count++) {
          const replicas = Array.from({ length: 200 }, (_, partition) => `${partition + 10}:${count}`).join(
            ',',
          );
          await setConfig(
            bed.cluster,
            'TOPIC',
            LEDGER_TOPIC,
            'leader.replication.throttled.replicas',
            replicas,
          );
        }
        await waitForExit(victim);
        await bed.waitForLog(victim, 'ENOSPC');
        bed.diskOf(victim).free();
        await victim.process.start();
      };
    },
  },
  {
    name: 'eio',
    hasFailingDisks: true,
    isServedMeanwhile: true,
    async strike(bed, victim) {
      await bed.diskOf(victim).fail();
      return async () => {
        await waitForExit(victim);
        await bed.waitForLog(victim, 'EIO');
        await bed.diskOf(victim).remount();
        await victim.process.start();
      };
    },
  },
  { name: 'bit-rot', isServedMeanwhile: true, strike: rot },
  {
    name: 'clock-skew',
    isServedMeanwhile: true,
    hasOwnClocks: true,
    async strike(bed, victim) {
      const behind = bed.cluster.node(VOTERS.findLast(id => id !== victim.id)!);
      bed.setClock(victim, SKEW_SECONDS);
      bed.setClock(behind, -SKEW_SECONDS);
      await waitUntil(
        'a metadata record from the future',
        () => newestMetadataMs(victim) > Date.now() + 60_000,
      );
      return async () => {
        for (const node of [victim, behind]) bed.setClock(node, 0);
      };
    },
  },
];

function newestMetadataMs(node: ClusterNode): number {
  const { bytes } = readReplica(node, '__cluster_metadata-0')!;
  return Number([...batchesOf(bytes)].at(-1)?.maxTimestamp);
}

/**
 * Changes one bit of a record in a partition that the victim leads, and lets a new consumer read the partition. The
 * repair is that of docs/operators/RELIABILITY.md: the broker starts without the damaged replica, and copies it from the leader.
 */
async function rot(bed: Testbed, victim: ClusterNode): Promise<Heal> {
  const { topic } = bed.traffic;
  const index = (await leadersOf(bed.cluster, topic)).indexOf(victim.id);
  const name = `${topic}-${index}`;
  const folder = join(victim.process.dataDirectory, name);
  const written = contentsOf(readReplica(victim, name)).values.map(Number);
  flipBit(folder);
  await emptyTailCaches(bed);
  const reader = bed.ledger.read(topic);
  await waitUntil('the consumer meets the damage', () => reader.errors.length > 0);
  return async () => {
    // The leader must not be the only replica in sync when its copy is given up.
    await waitUntil('another replica in sync', async () => {
      const { topics } = await bed.cluster.metadata([topic]);
      return topics[0]!.partitions.every(({ isrNodes }) => isrNodes.length >= 3);
    });
    await victim.process.stop();
    // A reassignment ends as soon as a sound replica leads, and may have removed the damaged one.
    if (existsSync(folder)) renameSync(folder, join(bed.diskOf(victim).mountPoint, `damaged-${name}`));
    await victim.process.start();
    const shown = reader.numbers[index]!;
    await holdsWithin(60_000, () => shown.length >= written.length);
    reader.stop();
    if (`${shown.slice(0, written.length)}` !== `${written}`) {
      throw new Error(`${name} held ${written}, and the consumer got ${shown} (${reader.errors.at(-1)})`);
    }
  };
}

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
