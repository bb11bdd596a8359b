import { durationText } from '../../../common/base/text/time-text.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import { tierConfigOf } from '../../../common/config/tier/tier-config.ts';
import type { Network } from '../../../common/runtime/runtime.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import { hostOf } from '../security/bundle.ts';
import type { Installation } from './installation.ts';
import { isWithin, Mounts } from './mounts.ts';
import { mountPointsOfDropIn } from './service.ts';

/** The checks whose problems `--ignore` turns into warnings. */
export const IGNORABLE_CHECKS = ['names', 'clock', 'mount', 'store'] as const;

export interface Finding {
  readonly check: (typeof IGNORABLE_CHECKS)[number] | 'ports' | 'paths';
  /** Whether the installation goes on nevertheless. */
  readonly isWarning?: boolean;
  readonly message: string;
}

const CLOCK_TOLERANCE_MS = 60_000;
/** The unit hides these directories from the service. */
const HIDDEN = ['/home', '/root', '/run/user', '/tmp', '/var/tmp'];

/** Checks that the machine can run the node. It changes nothing. `isRunning`: the node holds its ports itself. */
export async function checkMachine(installation: Installation, isRunning: boolean): Promise<Finding[]> {
  return [
    ...(await checkNames(installation)),
    ...(await checkClock(installation)),
    ...(isRunning ? [] : await checkPorts(installation)),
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

async function checkNames({ context, config }: Installation): Promise<Finding[]> {
  const { network } = context.runtime;
  const own = hostOf(config);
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

async function checkPorts({ context, config }: Installation): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const address of [...config.listeners, ...(config.metricsListener ? [config.metricsListener] : [])]) {
    const problem = await whyNotBound(context.runtime.network, address);
    if (problem === undefined) continue;
    const message =
      `the node cannot listen on port ${address.port}: ${problem}. Stop the program that ` +
      `'ss -ltnp sport = :${address.port}' shows`;
    findings.push({ check: 'ports', message });
  }
  return findings;
}

async function whyNotBound(network: Network, { host, port }: HostAndPort): Promise<string | undefined> {
  try {
    await (await network.listen({ host, port, backlog: 1 }, socket => socket.destroy())).close();
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** The directory of the store; `undefined` for a bucket, and without a store. */
export function storeDirectoryOf(config: KafkaConfig): string | undefined {
  const store = config.processRoles.has('broker') ? tierConfigOf(config)?.store : undefined;
  return store?.kind === 'directory' ? store.root : undefined;
}

/** An empty mount point must not be taken for an empty disk, or for the shared store. */
export function checkMounts({ context, admin, config }: Installation): Finding[] {
  const { disk } = context.runtime;
  const mounts = Mounts.read(disk);
  const findings: Finding[] = [];
  const data = directoriesOf(config).map(path => admin.realPath(path));
  const named = storeDirectoryOf(config);
  const store = named === undefined ? undefined : admin.realPath(named);
  for (const path of store === undefined ? data : [...data, store]) {
    const hidden = HIDDEN.find(each => isWithin(path, each));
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
