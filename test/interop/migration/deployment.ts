import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { apacheKafka, fetchApacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import {
  type ClusterNode,
  ClusterProcess,
  combinedNodes,
  separateNodes,
} from '../../support/processes/cluster-process.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';
import { sharedClasses } from '../../support/apache-kafka/shared-classes.ts';
import { addSecuredListeners } from '../../support/secured-listeners/add-secured-listeners.ts';
import type { Scenario } from './scenarios.ts';
import { PLAIN, type Properties, secured } from '../../support/secured-listeners/security.ts';

/** The commands of docs/operators/MIGRATION.md, each found by a part of its text. */
const COMMANDS = {
  checkCluster: snippetWith('odradek migrate check -b "$BROKERS"'),
  checkNode: snippetWith('odradek migrate check -c "$CONFIG"'),
  wait: snippetWith('odradek migrate status -b "$BROKERS"'),
  waitBack: snippetWith('odradek migrate status --back -b "$BROKERS"'),
  stop: snippetWith('odradek server stop "$CONFIG"'),
  elect: snippetWith('"$ODRADEK/bin/kafka-leader-election.sh"'),
  odradek: snippetWith('"$ODRADEK/bin/kafka-server-start.sh" "$CONFIG"'),
  'apache-kafka': snippetWith('"$KAFKA/bin/kafka-server-start.sh" "$CONFIG"'),
} as const;

export type Program = 'odradek' | 'apache-kafka';

const NODE_PROPERTIES: Properties = {
  // Six JVMs on a small machine miss shorter timeouts.
  'broker.heartbeat.interval.ms': '1000',
  'broker.session.timeout.ms': '6000',
  'controller.quorum.fetch.timeout.ms': '4000',
  'transaction.state.log.num.partitions': '3',
  'log.cleaner.dedupe.buffer.size': '4194304',
  // A key that Odradek accepts without effect, and that saves threads.
  'num.io.threads': '3',
};

/** Keys that 3.9 does not have. Short times let groups start soon, and let a share group retry soon after a kill. */
const GROUP_PROPERTIES: Properties = {
  'share.coordinator.state.topic.num.partitions': '3',
  'group.share.record.lock.duration.ms': '15000',
  ...Object.fromEntries(
    ['consumer', 'share', 'streams'].flatMap(kind => [
      [`group.${kind}.min.heartbeat.interval.ms`, '1000'],
      [`group.${kind}.heartbeat.interval.ms`, '1000'],
    ]),
  ),
};

/** A cluster that Apache Kafka has formatted, with both programs installed and the shell variables of the manual. */
export class Deployment {
  readonly folder: string;
  cluster!: ClusterProcess;
  private apache!: BrokerLaunch;
  /** The addresses for clients, by broker id. */
  readonly addresses = new Map<number, string>();

  private constructor(folder: string) {
    this.folder = folder;
  }

  /** Starts nothing. */
  static async create(folder: string, scenario: Scenario): Promise<Deployment> {
    const deployment = new Deployment(folder);
    deployment.apache = await deployment.install(scenario);
    const security = scenario.security === 'secured' ? secured(folder) : PLAIN;
    for (const [name, properties] of Object.entries(security.clients)) {
      const lines = Object.entries(properties).map(([key, value]) => `${key}=${value}\n`);
      writeFileSync(deployment.clientFile(name), lines.join(''));
    }
    const launch = deployment.launchOf('apache-kafka');
    deployment.cluster = await ClusterProcess.create({
      workDirectory: folder,
      nodes: scenario.controllers === 'combined' ? combinedNodes(launch) : separateNodes(launch),
      quorum: scenario.voters,
      formatArguments: security.formatArguments,
      properties: {
        ...NODE_PROPERTIES,
        ...(scenario.version === '3.9.1' ? {} : GROUP_PROPERTIES),
        ...security.nodes,
      },
    });
    for (const { id, process } of deployment.cluster.brokers) {
      deployment.addresses.set(
        id,
        security === PLAIN ? process.bootstrap : await addSecuredListeners(process.configFile),
      );
    }
    return deployment;
  }

  get bootstrap(): string {
    return [...this.addresses.values()].join(',');
  }

  /** The properties file of `admin`, `app` or `controller`. */
  clientFile(name: string): string {
    return join(this.folder, `${name}.properties`);
  }

  /** Runs a command of the manual, for `node` if it needs one, with `more` arguments. Rejects if it fails. */
  run(name: keyof typeof COMMANDS, more: readonly string[] = [], node?: ClusterNode): Promise<CommandResult> {
    const script = `exec ${COMMANDS[name].trim()} "$@"`;
    return runCommand('sh', ['-c', script, 'sh', ...more], {
      env: this.environment(node?.process.configFile),
    });
  }

  /** Starts a node with the command of the manual. Resolves when it serves. */
  async start(node: ClusterNode, program: Program): Promise<void> {
    node.process.switchTo(this.launchOf(program));
    await node.process.start();
  }

  /** Formats with Apache Kafka's tool, and starts with the manual's command for `program`. */
  private launchOf(program: Program): BrokerLaunch {
    const args = ['-c', `exec ${COMMANDS[program]}`];
    return {
      ...this.apache,
      name: 'server',
      command: file => ({ file: 'sh', args, env: this.environment(file) }),
    };
  }

  private environment(configFile = ''): NodeJS.ProcessEnv {
    return {
      ...process.env,
      PATH: `${join(this.folder, 'path')}${delimiter}${process.env['PATH']}`,
      BROKERS: this.bootstrap,
      CLIENT: this.clientFile('admin'),
      CONFIG: configFile,
      KAFKA: join(this.folder, 'kafka'),
      ODRADEK: projectRoot,
    };
  }

  /** Puts `odradek` into a folder for the PATH. Maven has no start script of Apache Kafka, so this writes one. */
  private async install({ version }: Scenario): Promise<BrokerLaunch> {
    mkdirSync(join(this.folder, 'path'));
    symlinkSync(join(projectRoot, 'bin/odradek.mjs'), join(this.folder, 'path/odradek'));
    const apache = await apacheKafka(version, [
      ...JAVA_FLAGS,
      ...(await brokerClasses(version, this.folder)),
    ]);
    const { file, args } = apache.command('', '');
    const script = `#!/bin/sh\nexec ${[file, ...args.slice(0, -1)].map(word => `'${word}'`).join(' ')} "$@"\n`;
    mkdirSync(join(this.folder, 'kafka/bin'), { recursive: true });
    writeFileSync(join(this.folder, 'kafka/bin/kafka-server-start.sh'), script, { mode: 0o755 });
    return apache;
  }
}

/** Flags for an archive of the broker's classes. The first call starts and stops a broker to make the archive. */
async function brokerClasses(version: Scenario['version'], folder: string): Promise<string[]> {
  const classPath = `${await fetchApacheKafka(version)}/*`;
  const flags = (makes: boolean): string[] => sharedClasses('kafka.Kafka', classPath, makes);
  if (flags(false).length === 0) {
    const launch = await apacheKafka(version, [...JAVA_FLAGS, ...flags(true)]);
    const options = { workDirectory: join(folder, 'classes'), properties: { 'log.cleaner.enable': 'false' } };
    const broker = await ClusterProcess.createSingle(launch, options);
    await broker.start();
    await broker.stop();
  }
  return flags(false);
}
