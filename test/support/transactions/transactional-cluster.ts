import { launchOf, targetName } from '../processes/broker-target.ts';
import { type ClusterOptions, combinedNodes } from '../processes/cluster-process.ts';

/**
 * The options of a cluster of the suite's target. Every topic, also an internal one, has a replica on each broker, and a
 * transaction is ended within a second after its timeout. `ofNode` gives more properties of the node at an index.
 */
export async function transactionalCluster(
  size: number,
  workDirectory: string,
  ofNode: (at: number) => Readonly<Record<string, string>> = () => ({}),
): Promise<ClusterOptions> {
  const replicas = `${size}`;
  const inSync = size === 1 ? '1' : '2';
  const nodes = combinedNodes(
    await launchOf(targetName()),
    Array.from({ length: size }, (_, at) => at + 1),
  );
  return {
    workDirectory,
    nodes: nodes.map((node, at) => ({ ...node, properties: ofNode(at) })),
    properties: {
      'default.replication.factor': replicas,
      'min.insync.replicas': inSync,
      'offsets.topic.replication.factor': replicas,
      'transaction.state.log.replication.factor': replicas,
      'transaction.state.log.min.isr': inSync,
      'transaction.state.log.num.partitions': '4',
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
    },
  };
}
