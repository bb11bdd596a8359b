import { readReplica } from '../../support/logs/replicas.ts';
import type { ClusterNode } from '../../support/processes/cluster-process.ts';
import { reassign, waitForReassignment } from '../../support/processes/cluster-process-admin.ts';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import { until } from '../../support/runner/until.ts';
import { setConfig } from '../../support/wire/set-config.ts';
import type { Testbed } from './testbed.ts';

/** The work that the cluster is doing when a fault strikes. */
export interface Phase {
  readonly name: string;
  /**
   * Brings the work to its middle. The function that it returns does the rest; it is called right after the fault has
   * struck, and may have to wait for `healed`. `spared` is a voter that the fault does not touch.
   */
  begin(bed: Testbed, spared: ClusterNode): Promise<(healed: Promise<void>) => Promise<void>>;
}

const THROTTLED_REPLICAS = 'follower.replication.throttled.replicas';

export const load: Phase = { name: 'load', begin: async () => async () => {} };

/** Every partition of the clients moves from its leader to a broker that is no voter. */
const reassignment: Phase = {
  name: 'reassignment',
  async begin({ cluster, topics, layout: { assignments, receivers } }) {
    const target = new Map(assignments.map(([, ...rest], index) => [index, [receivers[index]!, ...rest]]));
    const throttle = async (replicas: string) => {
      for (const topic of topics) await setConfig(cluster, 'TOPIC', topic, THROTTLED_REPLICAS, replicas);
    };
    await setConfig(cluster, 'BROKER', '', 'follower.replication.throttled.rate', '1');
    await throttle(receivers.map((id, partition) => `${partition}:${id}`).join(','));
    for (const topic of topics) await reassign(cluster, topic, target);
    const copies = topics.flatMap(topic =>
      receivers.map((id, partition) => ({ id, name: `${topic}-${partition}` })),
    );
    await until(
      'the first copied bytes',
      () => copies.some(({ id, name }) => (readReplica(cluster.node(id), name)?.bytes.length ?? 0) > 0),
      FAULT_PATIENCE,
    );
    const moving = (await cluster.metadata(topics)).topics.flatMap(({ partitions }) => partitions);
    if (moving.every(({ isrNodes, partitionIndex }) => isrNodes.includes(receivers[partitionIndex]!))) {
      throw new Error('the reassignment has ended before the fault');
    }
    return async healed => {
      await throttle('');
      await healed;
      for (const topic of topics) await waitForReassignment(cluster, topic, target);
    };
  },
};

/** The fault strikes while another voter is down, so two of three replicas and voters are affected for a moment. */
const rollingRestart: Phase = {
  name: 'rolling-restart',
  async begin(bed, first) {
    await first.process.stop();
    return async healed => {
      await Promise.all([first.process.start(), healed]);
      for (const { process } of bed.cluster.nodes.filter(node => node !== first)) {
        await bed.waitUntilHealthy();
        await process.stop();
        await process.start();
      }
    };
  },
};

export const PHASES: readonly Phase[] = [load, reassignment, rollingRestart];
