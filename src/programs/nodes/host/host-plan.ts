import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { type EndPoint, formatEndPoint, formatHostAndPort } from '../../../common/config/listeners.ts';
import { MIN_ISR_KEYS } from '../../../broker/controller/topics/internal-topics.ts';
import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { sharesOf } from './host-shares.ts';

/** The configuration does not allow the requested number of brokers. */
export class HostPlanError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'HostPlanError';
  }
}

/** Only a controller may have this key switched on. */
const AUTO_JOIN = 'controller.quorum.auto.join.enable';
const PORT_MAX = 65_535;
export const BROKERS_MAX = 1_000;

/**
 * Returns the `key=value` overrides with which each of `count` brokers runs from one configuration file. The first
 * broker is the node of the file; the others have only the broker role. Their ids and ports count up from the first
 * broker's, skipping the ports that the file uses. Their directories are the first broker's with the id as a suffix. A
 * broker therefore keeps its id, ports and directories when others are added. Throws {@link HostPlanError}.
 */
export function planHost(config: KafkaConfig, count: number): string[][] {
  if (!config.processRoles.has('broker')) {
    throw new HostPlanError('process.roles: the file is of a controller alone, and a host needs a broker');
  }
  const limits = sharesOf(config, count).map(({ key, share }) => `${key}=${share}`);
  const { metricsListener } = config;
  const ports = new Set([...config.listeners, ...config.bootstrapListeners].map(({ port }) => port));
  if (metricsListener !== undefined) ports.add(metricsListener.port);
  const others = Array.from({ length: count - 1 }, (_, index) => {
    const nodeId = config.nodeId + index + 1;
    if (config.quorumVoters.some(voter => voter.nodeId === nodeId)) {
      throw new HostPlanError(
        `node.id=${config.nodeId}: ${count} brokers have the ids up to ${config.nodeId + count - 1}, and ${nodeId} is ` +
          'another node of controller.quorum.voters. Leave room between the ids of hosts: 100, 200, 300',
      );
    }
    return [
      ...identity(config, nodeId),
      ...listenersOf(config, ports),
      ...(metricsListener === undefined
        ? []
        : [
            `metrics.listener=${formatHostAndPort({ ...metricsListener, port: nextPort(metricsListener.port, ports) })}`,
          ]),
      ...directoriesOf(config, nodeId),
      ...limits,
    ];
  });
  return [limits, ...others];
}

/** Where the broker at `index` of {@link planHost} keeps its metadata. */
export function metadataDirectoryOf({ metadataLogDir, nodeId }: KafkaConfig, index: number): string {
  return index === 0 ? metadataLogDir : `${metadataLogDir}-${nodeId + index}`;
}

/** The indexes in {@link planHost} of the brokers that have a formatted metadata directory. */
export function formattedIndexes(disk: Disk, config: KafkaConfig): number[] {
  return Array.from({ length: BROKERS_MAX }, (_, index) => index).filter(
    index => readMetaProperties(disk, metadataDirectoryOf(config, index))?.nodeId === config.nodeId + index,
  );
}

/**
 * Overrides for a host that has the only controller of its cluster. Its replicas fail together, so a minimum of two in
 * sync protects nothing, and would stop transactions and share groups when only the first broker runs again.
 */
export function loneHostOverrides(config: KafkaConfig): string[] {
  const controllers = config.quorumVoters.length || config.quorumBootstrapServers.length;
  if (!config.processRoles.has('controller') || controllers > 1) return [];
  return [...MIN_ISR_KEYS.values()].filter(key => !config.isSet(key)).map(key => `${key}=1`);
}

function identity(config: KafkaConfig, nodeId: number): string[] {
  return [
    `node.id=${nodeId}`,
    ...(config.isSet('broker.id') ? [`broker.id=${nodeId}`] : []),
    'process.roles=broker',
    ...(config.boolean(AUTO_JOIN) ? [`${AUTO_JOIN}=false`] : []),
  ];
}

function listenersOf(config: KafkaConfig, ports: Set<number>): string[] {
  const moved = new Map<string, number>();
  const listeners = config.brokerListeners.map((endPoint): EndPoint => {
    const port = nextPort(endPoint.port, ports);
    moved.set(endPoint.listenerName, port - endPoint.port);
    return { ...endPoint, port };
  });
  const overrides = [`listeners=${listeners.map(formatEndPoint).join()}`];
  if (config.isSet('advertised.listeners') && !config.advertisesDialledAddress) {
    // An advertised port that differs from the listening port is shifted by the same amount.
    const advertised = config.advertisedListeners.map(endPoint => ({
      ...endPoint,
      port: endPoint.port + (moved.get(endPoint.listenerName) ?? 0),
    }));
    overrides.push(`advertised.listeners=${advertised.map(formatEndPoint).join()}`);
  }
  return overrides;
}

/** Returns the first free port from `port` on, and adds it to `taken`. Port 0 stays 0: the system chooses. */
function nextPort(port: number, taken: Set<number>): number {
  if (port === 0) return 0;
  let next = port;
  while (taken.has(next)) next++;
  if (next > PORT_MAX) throw new HostPlanError(`listeners: there is no port left after ${port}`);
  taken.add(next);
  return next;
}

function directoriesOf(config: KafkaConfig, nodeId: number): string[] {
  const beside = (directory: string): string => `${directory}-${nodeId}`;
  return [
    `log.dirs=${config.logDirs.map(beside).join()}`,
    ...(config.isSet('metadata.log.dir') ? [`metadata.log.dir=${beside(config.metadataLogDir)}`] : []),
    ...(config.cordonedLogDirs.length > 0
      ? [`cordoned.log.dirs=${config.cordonedLogDirs.map(beside).join()}`]
      : []),
  ];
}
