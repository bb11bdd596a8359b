import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { fetchApacheKafka, fetchWithMaven, quietLogging } from '../../support/apache-kafka.ts';
import { answersMetadata } from '../../support/broker-process.ts';
import { JAVA_FLAGS } from '../../support/client-tools.ts';
import { fetchCondaProgram } from '../../support/conda.ts';
import { freePorts } from '../../support/free-ports.ts';
import { projectRoot, toolsDirectory } from '../../support/project.ts';
import { type ServerCommand, ServerProcess } from '../../support/server-process.ts';
import type { Properties } from '../../support/secured-listeners/security.ts';
import { propertiesText, Site, testFolder } from './site.ts';

const FLAGS = [
  ...JAVA_FLAGS,
  ...quietLogging(),
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
  '-Dzookeeper.jmx.log4j.disable=true',
];

class JavaServer extends ServerProcess {
  protected readonly command: () => ServerCommand;
  protected readonly isReady: () => Promise<boolean>;

  constructor(name: string, logFile: string, command: ServerCommand, isReady: () => Promise<boolean>) {
    super(name, logFile);
    this.command = () => command;
    this.isReady = isReady;
  }
}

/** Starts one broker of Apache Kafka and the ZooKeeper that it ships with. Both end with the test. */
export async function startWithZooKeeper(version: '2.1.0' | '3.9.1'): Promise<Site> {
  const folder = testFolder('zookeeper');
  const pom = join(projectRoot, 'test/interop/mirror/java/oldest-pom.xml');
  const [file, libraries] =
    version === '2.1.0'
      ? await Promise.all([
          fetchCondaProgram('java'),
          fetchWithMaven(pom, 'broker.version', version, join(toolsDirectory, 'apache-kafka', version)),
        ])
      : ['java', await fetchApacheKafka(version)];
  const start = async (name: string, main: string, keys: Properties, isReady: () => Promise<boolean>) => {
    const config = join(folder, `${name}.properties`);
    writeFileSync(config, propertiesText(keys));
    const command = { file, args: [...FLAGS, '-cp', `${libraries}/*`, main, config] };
    const server = new JavaServer(name, join(folder, `${name}.log`), command, isReady);
    onTestFinished(() => server.kill());
    await server.start();
  };
  const [keeperPort, port] = (await freePorts(2)) as [number, number];
  const keeper = {
    dataDir: join(folder, 'zookeeper'),
    clientPortAddress: '127.0.0.1',
    clientPort: `${keeperPort}`,
    'admin.enableServer': 'false',
  };
  await start('zookeeper', 'org.apache.zookeeper.server.ZooKeeperServerMain', keeper, () =>
    listens(keeperPort),
  );
  const broker = {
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
  await start('kafka', 'kafka.Kafka', broker, () => answersMetadata(port, 1_000));
  return new Site(`127.0.0.1:${port}`);
}

function listens(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  return new Promise<boolean>(resolve => {
    socket.on('connect', () => resolve(true)).on('error', () => resolve(false));
  }).finally(() => socket.destroy());
}
