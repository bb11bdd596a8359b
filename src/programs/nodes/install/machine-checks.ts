import { durationText } from '../../../common/base/text/time-text.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import { storeDirectoryOf } from '../../../common/config/tier/tier-config.ts';
import type { Disk, Network } from '../../../common/runtime/runtime.ts';
import { attempt, type Installation } from './installation.ts';
import { Mounts } from './mounts.ts';
import { mountPointsOfDropIn, unitProperty } from './service.ts';
import { hiddenAbove, SERVICE } from '../layout.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { NodeContext } from '../node-context.ts';
import type { Administration } from '../../../common/runtime/administration.ts';

/** The checks whose problems `--ignore` turns into warnings. */
export const IGNORABLE_CHECKS = [
  'names',
  'clock',
  'mount',
  'store',
  'history',
  'config',
  'data',
  'peers',
] as const;

export interface Finding {
  readonly check: (typeof IGNORABLE_CHECKS)[number] | 'ports' | 'paths';
  /** Whether the installation goes on nevertheless. */
  readonly isWarning?: boolean;
  readonly message: string;
}

const CLOCK_TOLERANCE_MS = 60_000;

/** Prints the warnings, and throws {@link ToolError} with all problems. */
export function judge(context: NodeContext, findings: readonly Finding[], ignored: readonly string[]): void {
  const isProblem = ({ check, isWarning }: Finding): boolean => !isWarning && !ignored.includes(check);
  for (const finding of findings) if (!isProblem(finding)) context.complain(`Warning: ${finding.message}`);
  const problems = findings.filter(isProblem);
  if (problems.length === 0) return;
  const checks = [...new Set(problems.map(({ check }) => check))];
  const lines = problems.map(({ check, message }) => `${check}: ${message}`);
  if (checks.every(check => IGNORABLE_CHECKS.some(each => each === check)))
    lines.push(`If you mean it nevertheless, add ${checks.map(check => `--ignore ${check}`).join(' ')}.`);
  throw new ToolError(`this machine cannot take the bundle yet:\n${lines.join('\n')}`);
}

/** Checks that the machine can run the node. It changes nothing. `isRunning`: the node holds its ports itself. */
export async function checkMachine(installation: Installation, isRunning: boolean): Promise<Finding[]> {
  return [
    ...(await checkNames(installation)),
    ...(await checkClock(installation)),
    ...(await checkPorts(installation, isRunning)),
    ...checkMounts(installation),
  ];
}

/** The addresses of the controllers that the configuration names, without those of the node itself. */
export function otherControllersOf(config: KafkaConfig): HostAndPort[] {
  const named = config.quorumVoters.length > 0 ? config.quorumVoters : config.quorumBootstrapServers;
  const isOwn = ({ host, port }: HostAndPort): boolean =>
    config.advertisedControllerListeners.some(own => own.host === host && own.port === port);
  return named.filter(address => !isOwn(address));
}

async function checkNames({ context, config, host: own }: Installation): Promise<Finding[]> {
  const { network } = context.runtime;
  const others = new Set(otherControllersOf(config).map(({ host }) => host));
  others.delete(own);
  const messages = await Promise.all(
    [own, ...others].map(async host => {
      const addresses = await network.lookUp?.(host).catch(() => undefined);
      if (addresses === undefined)
        return `the name ${host} is not known on this machine. Add it to DNS, or to /etc/hosts of all machines`;
      const problems = await Promise.all(
        addresses.map(each => whyNotBound(network, { host: each, port: 0 })),
      );
      const isHere = problems.includes(undefined);
      if (isHere === (host === own)) return undefined;
      return isHere
        ? `this machine is ${host}, and the bundle is for ${own}. Install ${host}.bundle here`
        : `the bundle is for ${own}, whose address ${addresses[0]} is not one of this machine. Install it on that ` +
            'machine, or point the name to this one. Behind NAT, add --ignore names';
    }),
  );
  return messages.flatMap(message => (message === undefined ? [] : [{ check: 'names', message }]));
}

async function checkClock({ context, admin, bundle }: Installation): Promise<Finding[]> {
  const behindMs = bundle.createdMs - context.runtime.clock.wallMs();
  if (behindMs > CLOCK_TOLERANCE_MS) {
    const message =
      `this machine's clock is at least ${durationText(behindMs)} behind that of the machine that made the bundle. ` +
      "Synchronize both, for example with 'timedatectl set-ntp true'";
    return [{ check: 'clock', message }];
  }
  const { output } = await admin.run('timedatectl', ['show', '--property=NTPSynchronized', '--value']);
  if (output.trim() === 'yes') return [];
  const message =
    'the clock is not known to be synchronized. Retention and certificates depend on it: run NTP';
  return [{ check: 'clock', isWarning: true, message }];
}

async function checkPorts(
  { context, admin, account, config, installed }: Installation,
  isRunning: boolean,
): Promise<Finding[]> {
  const { network, disk } = context.runtime;
  // A node that is starting must find its ports free, and further brokers have ports that no file names.
  const own = isRunning
    ? [...(installed ? addressesOf(installed) : []).map(({ port }) => port), ...portsOf(disk, account.uid)]
    : [];
  const lowest = await lowestPort(admin, disk);
  const findings: Finding[] = [];
  for (const { host, port } of addressesOf(config)) {
    if (port < lowest && port > 0) {
      const message = `the service may not listen on port ${port}. Choose one from ${lowest} on`;
      findings.push({ check: 'ports', message });
      continue;
    }
    const foreign = await whyNotBound(network, { host, port: 0 });
    const problem = foreign ?? (own.includes(port) ? undefined : await whyNotBound(network, { host, port }));
    if (problem === undefined) continue;
    const advice = foreign
      ? 'Name an address of this machine'
      : `Stop the program that 'ss -ltnp sport = :${port}' shows, or choose another port`;
    findings.push({
      check: 'ports',
      message: `the node cannot listen on port ${port}: ${problem}. ${advice}`,
    });
  }
  return findings;
}

function addressesOf({ listeners, metricsListener }: KafkaConfig): HostAndPort[] {
  return [...listeners, ...(metricsListener ? [metricsListener] : [])];
}

/** The ports on which the processes of a user listen. */
function portsOf(disk: Disk, uid: number): number[] {
  const LISTENING = '0A';
  const lines = ['tcp', 'tcp6'].flatMap(
    name => attempt(() => disk.readFileSync(`/proc/net/${name}`).toString().split('\n')) ?? [],
  );
  return lines.flatMap(line => {
    const [, local, , state, , , , owner] = line.trim().split(/\s+/);
    return state === LISTENING && Number(owner) === uid ? [Number.parseInt(local!.split(':')[1]!, 16)] : [];
  });
}

/** The lowest port on which the service may listen. */
async function lowestPort(admin: Administration, disk: Disk): Promise<number> {
  if ((await unitProperty(admin, SERVICE, 'AmbientCapabilities')).includes('cap_net_bind_service')) return 0;
  return Number(
    attempt(() => disk.readFileSync('/proc/sys/net/ipv4/ip_unprivileged_port_start').toString()) ?? 1024,
  );
}

async function whyNotBound(network: Network, { host, port }: HostAndPort): Promise<string | undefined> {
  try {
    await (await network.listen({ host, port, backlog: 1 }, socket => socket.destroy())).close();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** An empty mount point must not be taken for an empty disk, or for the shared store. */
export function checkMounts({ context, admin, config, directories }: Installation): Finding[] {
  const { disk } = context.runtime;
  const mounts = Mounts.read(disk);
  const findings: Finding[] = [];
  const data = directories.map(path => admin.realPath(path));
  const named = storeDirectoryOf(config);
  const store = named === undefined ? undefined : admin.realPath(named);
  for (const path of store === undefined ? data : [...data, store]) {
    const hidden = hiddenAbove(path);
    const missing = mounts.missingAbove(path, mountPointsOfDropIn(disk));
    const point = mounts.holding(path);
    if (hidden !== undefined) {
      findings.push({
        check: 'paths',
        message: `the service cannot see ${hidden}: choose another place than ${path}`,
      });
    } else if (missing !== undefined) {
      const message = `${missing}, which is to hold ${path}, is not mounted. Mount its disk, or a new one if it is lost`;
      findings.push({ check: 'mount', message });
    } else if (path !== store && point === '/') {
      const message = `${path} is on the root file system, which the records can fill. A disk of its own is safer`;
      findings.push({ check: 'mount', isWarning: true, message });
    } else if (path === store && (point === '/' || data.some(each => mounts.holding(each) === point))) {
      const message = `the store ${path} is on a disk of this machine. Mount a file system there that outlives it, and that all brokers share`;
      findings.push({ check: 'mount', isWarning: otherControllersOf(config).length === 0, message });
    }
  }
  return findings;
}
