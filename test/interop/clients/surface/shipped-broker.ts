import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { launchOf, targetName, temporaryFolder } from '../../../support/processes/broker-target.ts';
import { ClusterProcess, type NodeOptions } from '../../../support/processes/cluster-process.ts';
import { freePorts } from '../../../support/processes/free-ports.ts';
import { projectRoot } from '../../../support/checkout/project.ts';

const CLUSTER_ID = 'c2hpcHBlZC1jb25maWd1cg';

/** By default a new group waits 3 s for more members, and each client here makes several. */
const NO_WAITING = '\ngroup.initial.rebalance.delay.ms=0\n';

/** Apache Kafka needs these lines on a single node for what our broker serves with the shipped file alone. */
const APACHE_KAFKA_ALONE = `
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
`;

export interface ShippedBrokers {
  readonly bootstrap: string;
  readonly count: number;
  dispose(): Promise<void>;
}

/**
 * Starts the nodes of a shipped configuration: `config/server.properties`, or the three of `config/cluster`. Only the
 * ports and the data directories are replaced, and no group waits for more members. With `TARGET=apache-kafka-4.4.0`,
 * Apache Kafka runs on the same files.
 */
export async function startShipped(which: 'server.properties' | 'cluster'): Promise<ShippedBrokers> {
  const alone = which === 'server.properties';
  const files = alone
    ? [which]
    : readdirSync(join(projectRoot, 'config', which)).map(name => `${which}/${name}`);
  const ports = await freePorts(2 * files.length);
  const portOf = new Map(
    files.flatMap((_, i) => [
      [`9${i}92`, ports[2 * i]!],
      [`9${i}93`, ports[2 * i + 1]!],
    ]),
  );
  const folder = temporaryFolder('shipped');
  const launch = await launchOf(targetName());
  const more = alone && launch.name !== 'odradek' ? APACHE_KAFKA_ALONE : '';
  const nodes = files.map((file, i): NodeOptions => {
    const dataDirectory = join(folder.path, `data-${i + 1}`);
    const placed = readFileSync(join(projectRoot, 'config', file), 'utf8')
      .replaceAll(/(?<=localhost:)\d+/g, port => `${portOf.get(port)}`)
      .replace(/(?<=^log\.dirs=).*/m, dataDirectory);
    const configText = placed + NO_WAITING + more;
    return {
      id: i + 1,
      roles: ['broker', 'controller'],
      launch,
      port: ports[2 * i]!,
      dataDirectory,
      configText,
    };
  });
  let cluster: ClusterProcess | undefined;
  const dispose = async () => {
    await cluster?.dispose();
    folder.remove();
  };
  try {
    const formatArguments = alone ? ['--standalone'] : [];
    cluster = await ClusterProcess.create({
      workDirectory: folder.path,
      nodes,
      clusterId: CLUSTER_ID,
      formatArguments,
    });
    await cluster.start();
  } catch (error) {
    await dispose();
    throw error;
  }
  const bootstrap = files.map((_, i) => `localhost:${ports[2 * i]}`).join(',');
  return { bootstrap, count: files.length, dispose };
}
