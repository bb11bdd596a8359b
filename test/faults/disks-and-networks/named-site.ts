import { writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterProcess, type NodeOptions } from '../../support/processes/cluster-process.ts';
import type { NodeProperties, Role } from '../../support/config/node-properties.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { NameServer, type Zone } from './name-server.ts';
import { addressOf, createNetwork, onHostOf } from './network.ts';

export const BROKER_PORT = 9092;
export const CONTROLLER_PORT = 9093;
export const MACHINES = [1, 2, 3];
/** The sandbox's own address on the bridge, and a second one. Each has a name server. */
const NAME_SERVERS = [addressOf(254), addressOf(253)] as const;

export const brokerName = (id: number): string => `broker-${id}.site.test`;
export const controllerName = (id: number): string => `controller-${id}.site.test`;

/**
 * The network of a sandbox with two name servers of its own, and nodes that know each other only by their names. The
 * case itself reaches the nodes by their addresses, so it sees them whatever the name servers say.
 */
export class NamedSite {
  readonly zone: Zone;
  readonly nameServers: readonly NameServer[];
  private readonly resolverFile = join(tmpdir(), 'resolv.conf');

  private constructor(zone: Zone, nameServers: readonly NameServer[]) {
    this.zone = zone;
    this.nameServers = nameServers;
  }

  static async open(): Promise<NamedSite> {
    await createNetwork(MACHINES);
    await runCommand('ip', ['address', 'add', `${NAME_SERVERS[1]}/24`, 'dev', 'hub']);
    const zone: Zone = new Map(
      MACHINES.flatMap(id => [brokerName(id), controllerName(id)].map(name => [name, [addressOf(id)]])),
    );
    const site = new NamedSite(
      zone,
      await Promise.all(NAME_SERVERS.map(each => NameServer.start(each, zone))),
    );
    site.setResolverOptions('');
    await runCommand('mount', ['--bind', site.resolverFile, '/etc/resolv.conf']);
    return site;
  }

  /** Sets the `options` of resolv.conf, such as `timeout:1`. */
  setResolverOptions(options: string): void {
    const servers = NAME_SERVERS.map(each => `nameserver ${each}\n`).join('');
    writeFileSync(this.resolverFile, `${servers}options ${options}\n`);
  }

  /** A node on the machine with its id. */
  node(id: number, roles: readonly Role[]): NodeOptions {
    const launch = odradek();
    const advertised = roles.map(role =>
      role === 'broker'
        ? `PLAINTEXT://${brokerName(id)}:${BROKER_PORT}`
        : `CONTROLLER://${controllerName(id)}:${CONTROLLER_PORT}`,
    );
    return {
      id,
      roles,
      launch: { ...launch, command: (...args) => onHostOf(id, launch.command(...args)) },
      host: addressOf(id),
      port: BROKER_PORT,
      controllerPort: CONTROLLER_PORT,
      properties: { 'advertised.listeners': advertised.join() },
    };
  }

  /** Starts a broker on each machine. `voters` are controllers too. */
  async startCluster(voters: readonly number[], properties: NodeProperties = {}): Promise<ClusterProcess> {
    const cluster = await ClusterProcess.create({
      workDirectory: tmpdir(),
      nodes: MACHINES.map(id => this.node(id, voters.includes(id) ? ['broker', 'controller'] : ['broker'])),
      properties: {
        'controller.quorum.voters': voters.map(id => `${id}@${controllerName(id)}:${CONTROLLER_PORT}`).join(),
        'broker.session.timeout.ms': '9000',
        ...properties,
      },
    });
    await cluster.start();
    return cluster;
  }

  /** Runs a shell script on a machine, and returns its output. */
  async shell(machine: number, script: string): Promise<string> {
    const { file, args } = onHostOf(machine, { file: 'sh', args: ['-ec', script] });
    return (await runCommand(file, args)).stdout;
  }

  /** Runs an `odradek` command beside the machines, and returns both its outputs, also if it fails. */
  async command(...args: string[]): Promise<string> {
    const words = [join(projectRoot, 'bin/odradek.mjs'), ...args];
    const { stdout, stderr } = await runCommand(process.execPath, words, { allowedExitCodes: [1, 2, 3] });
    return stdout + stderr;
  }
}
