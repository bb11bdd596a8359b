import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { readReplica } from '../../support/logs/replicas.ts';
import type { ClusterNode } from '../../support/processes/cluster-process.ts';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import { until } from '../../support/runner/until.ts';
import { bitRot } from './bit-rot.ts';
import { FOUR_NODES } from './layouts.ts';
import { NUMBERED_TOPIC } from '../../support/traffic/numbered-transactions.ts';
import { longAbsence } from './long-absence.ts';
import { addressSet, Cut } from './network.ts';
import { setConfig } from '../../support/wire/set-config.ts';
import type { Testbed, TestbedOptions } from './testbed.ts';
import { ZONE_FAULTS } from './zone-faults.ts';

/** Ends a fault. Throws if the fault had no effect: the case would prove nothing. */
type Heal = () => Promise<void>;

export interface Fault extends TestbedOptions {
  readonly name: string;
  /** Whether the victim goes on running, but cannot do a leader's work. */
  readonly isHandedOver?: boolean;
  /** Whether its heartbeats stop too, so that it leads until its session ends. */
  readonly isSilent?: boolean;
  /** The victim is a voter, and leads partitions of the clients. `peer` is another voter, and not the active controller. */
  strike(bed: Testbed, victim: ClusterNode, peer: ClusterNode): Promise<Heal>;
}

const LOSS = 'numgen random mod 100 < 30';
const FULL = /is full|ENOSPC|No space left/;
const SKEW_SECONDS = 30 * 60;

const othersOf = (victim: ClusterNode) => FOUR_NODES.nodes.filter(id => id !== victim.id);

/** Drops packets at the victim. `match` gets the victim's listening ports and the other nodes, as sets of nftables. */
function partition(
  name: string,
  effects: Pick<Fault, 'isHandedOver' | 'isSilent'>,
  match: (sets: { ports: string; others: string; peer: string }) => Parameters<typeof Cut.make>[1],
): Fault {
  return {
    name,
    ...effects,
    async strike(_, victim, peer) {
      const cut = await Cut.make(
        victim.id,
        match({
          ports: `{ ${victim.process.port}, ${victim.process.controllerPort} }`,
          others: addressSet(othersOf(victim)),
          peer: addressSet([peer.id]),
        }),
      );
      return () => cut.remove();
    },
  };
}

/** Waits until the victim has ended by itself, and forgets its process. */
async function waitForExit(victim: ClusterNode): Promise<void> {
  await until(
    `the end of node ${victim.id}`,
    () => victim.process.unexpectedExit !== undefined,
    FAULT_PATIENCE,
  );
  await victim.process.kill();
}

export const FAULTS: readonly Fault[] = [
  {
    name: 'kill-9',
    async strike(_, { process }) {
      await process.kill();
      return async () => void (await process.start());
    },
  },
  {
    name: 'sigstop',
    async strike(_, { process }) {
      process.pause();
      return async () => process.resume();
    },
  },
  partition('partition-full', { isHandedOver: true, isSilent: true }, ({ others }) => ({
    incoming: `ip saddr ${others}`,
    outgoing: `ip daddr ${others}`,
  })),
  partition('partition-outgoing', { isHandedOver: true, isSilent: true }, ({ others, ports }) => ({
    outgoing: `ip daddr ${others} tcp sport != ${ports}`,
  })),
  partition('partition-incoming', { isHandedOver: true }, ({ others, ports }) => ({
    incoming: `ip saddr ${others} tcp dport ${ports}`,
  })),
  partition('partition-bridge', { isHandedOver: false }, ({ peer }) => ({
    incoming: `ip saddr ${peer}`,
    outgoing: `ip daddr ${peer}`,
  })),
  partition('lossy-link', { isHandedOver: false }, ({ peer }) => ({
    incoming: `ip saddr ${peer} ${LOSS}`,
    outgoing: `ip daddr ${peer} ${LOSS}`,
  })),
  {
    name: 'full-data-disk',
    isHandedOver: true,
    hasMetadataDisk: true,
    async strike(bed, victim) {
      await bed.diskOf(victim).fill();
      return async () => {
        await bed.waitForLog(victim, FULL);
        bed.diskOf(victim).free();
      };
    },
  },
  {
    name: 'full-metadata-disk',
    isHandedOver: true,
    async strike(bed, victim) {
      await bed.diskOf(victim).fill();
      const filling = writeMetadata(bed);
      return async () => {
        await filling;
        await bed.waitForLog(victim, /ENOSPC|No space left|metadata.* full/);
        bed.diskOf(victim).free();
      };
    },
  },
  {
    name: 'eio',
    disks: 'failing',
    async strike(bed, victim) {
      await bed.diskOf(victim).fail();
      return async () => {
        await waitForExit(victim);
        await bed.waitForLog(victim, /EIO|Input\/output error/);
        await bed.diskOf(victim).remount();
        await victim.process.start();
      };
    },
  },
  {
    name: 'stalling-disk',
    isHandedOver: true,
    hasMetadataDisk: true,
    disks: 'stalling',
    async strike(bed, victim) {
      await bed.diskOf(victim).stall();
      return async () => bed.diskOf(victim).resume();
    },
  },
  bitRot,
  longAbsence,
  {
    name: 'clock-skew',
    hasOwnClocks: true,
    async strike(bed, victim, behind) {
      bed.setClock(victim, SKEW_SECONDS);
      bed.setClock(behind, -SKEW_SECONDS);
      // The markers of transactions have the time of the partition's leader.
      const partitions = [0, 1, 2].map(index => `${NUMBERED_TOPIC}-${index}`);
      await until(
        'a marker from the future',
        () => partitions.some(name => newestMs(victim, name) > Date.now() + 60_000),
        FAULT_PATIENCE,
      );
      return async () => {
        for (const node of [victim, behind]) bed.setClock(node, 0);
      };
    },
  },
  ...ZONE_FAULTS,
];

function newestMs(node: ClusterNode, partition: string): number {
  const bytes = readReplica(node, partition)?.bytes ?? Buffer.alloc(0);
  return Math.max(...Array.from(batchesOf(bytes), ({ maxTimestamp }) => Number(maxTimestamp)));
}

/** Writes so much metadata that its log needs new blocks. */
async function writeMetadata({ cluster }: Testbed): Promise<void> {
  for (let count = 1; count <= 20; count++) {
    const replicas = Array.from({ length: 200 }, (_, partition) => `${partition + 10}:${count}`).join(',');
    await setConfig(cluster, 'TOPIC', NUMBERED_TOPIC, 'leader.replication.throttled.replicas', replicas);
  }
}
