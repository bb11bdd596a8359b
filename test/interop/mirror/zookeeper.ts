import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { fetchApacheKafka, fetchWithMaven, quietLogging } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { fetchCondaProgram } from '../../support/downloads/conda.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { propertiesText } from '../../support/config/node-properties.ts';
import { projectRoot, toolsDirectory } from '../../support/checkout/project.ts';
import { type ServerCommand, ServerProcess } from '../../support/processes/server-process.ts';
import { AdministeredCluster, testFolder } from './administered-cluster.ts';

const FLAGS = [
  ...JAVA_FLAGS,
  ...quietLogging(),
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
  '-Dzookeeper.jmx.log4j.disable=true',
];

class ZooKeeper extends ServerProcess {
  protected readonly command: () => ServerCommand;
  protected readonly isReady: () => Promise<boolean>;

  constructor(logFile: string, command: ServerCommand, port: number) {
    super('zookeeper', logFile);
    this.command = () => command;
    this.isReady = () => listens(port);
  }
}

/** Starts one broker of Apache Kafka and the ZooKeeper that it ships with. Both end with the test. */
export async function startWithZooKeeper(version: '2.1.0' | '3.9.1'): Promise<AdministeredCluster> {
  const folder = testFolder('zookeeper');
  const pom = join(projectRoot, 'test/interop/mirror/java/oldest-pom.xml');
  const [file, libraries] =
    version === '2.1.0'
      ? await Promise.all([
          fetchCondaProgram('java'),
          fetchWithMaven(pom, 'broker.version', version, join(toolsDirectory, 'apache-kafka', version)),
        ])
      : ['java', await fetchApacheKafka(version)];
  const java = (main: string, config: string): ServerCommand => ({
    file,
    args: [...FLAGS, '-cp', `${libraries}/*`, main, config],
  });
  const [keeperPort, port] = (await freePorts(2)) as [number, number];
  const keeper = {
    dataDir: join(folder, 'zookeeper'),
    clientPortAddress: '127.0.0.1',
    clientPort: `${keeperPort}`,
    'admin.enableServer': 'false',
  };
  const keeperFile = join(folder, 'zookeeper.properties');
  writeFileSync(keeperFile, propertiesText(keeper));
  const keeperCommand = java('org.apache.zookeeper.server.ZooKeeperServerMain', keeperFile);
  const zooKeeper = new ZooKeeper(join(folder, 'zookeeper.log'), keeperCommand, keeperPort);
  onTestFinished(() => zooKeeper.kill());
  await zooKeeper.start();
  const properties = {
    'broker.id': '1',
    'zookeeper.connect': `127.0.0.1:${keeperPort}`,
    'zookeeper.session.timeout.ms': '60000',
    listeners: `PLAINTEXT://127.0.0.1:${port}`,
    'log.dirs': join(folder, 'data'),
    'log.cleaner.dedupe.buffer.size': '4194304',
    'offsets.topic.num.partitions': '3',
    'offsets.topic.replication.factor': '1',
    'transaction.state.log.num.partitions': '3',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    'group.initial.rebalance.delay.ms': '0',
  };
  // With ZooKeeper, a broker's storage is not formatted.
  const launch: BrokerLaunch = {
    name: 'kafka',
    format: async () => {},
    command: config => java('kafka.Kafka', config),
  };
  const options = { workDirectory: folder, port, configText: propertiesText(properties) };
  const broker = await ClusterProcess.createSingle(launch, options);
  onTestFinished(() => broker.kill());
  await broker.start();
  return new AdministeredCluster(broker.bootstrap);
}

function listens(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  return new Promise<boolean>(resolve => {
    socket.on('connect', () => resolve(true)).on('error', () => resolve(false));
  }).finally(() => socket.destroy());
}
