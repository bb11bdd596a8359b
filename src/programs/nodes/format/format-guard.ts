import type { Uuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { formatHostAndPort, type HostAndPort } from '../../../common/config/listeners.ts';
import { type MetaProperties, readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { REPLACEMENT_EFFECT, replacementFormatFlags } from '../../../broker/membership/node-identity.ts';
import { registeredNodes } from '../../../broker/membership/unowned-data.ts';
import { readHostNote } from '../host/host-note.ts';
import { formattedIndexes, metadataDirectoryOf } from '../host/host-plan.ts';
import type { SupervisedNode } from '../supervised-node.ts';
import { directoriesOf, refuseUnownedData } from './storage-formatter.ts';
import { shellWord } from '../../../common/runtime/shell-word.ts';
import type { NodeContext } from '../node-context.ts';
import { ToolError } from '../../../common/base/tool-error.ts';

/*
 * A missing directory may be new, or on a disk that is not mounted. Commands that format automatically call these
 * checks first. They format only if nothing shows that the node has run before, and if the configuration names no
 * controllers on other machines.
 */

/** The evidence of an earlier start. */
interface EarlierLife {
  readonly clusterId: string;
  /** Formatted directories, and the note of a host. */
  readonly paths: readonly string[];
  readonly formatted: ReadonlyMap<string, MetaProperties>;
}

const LOOPBACK = /^(localhost|127\.[\d.]+|::1)$/;
const ALL_ADDRESSES: ReadonlySet<string> = new Set(['', '0.0.0.0', '::']);

/**
 * Returns the id of the cluster that `nodes` belong to, or `undefined` if all of them are new. Throws {@link ToolError}
 * if a node has lost a directory that it had, and `MetaPropertiesError` if a directory has data but no identity.
 */
export function refuseLostDirectories(
  context: NodeContext,
  nodes: readonly SupervisedNode[],
): string | undefined {
  const earlier = earlierLifeOf(context, nodes);
  const { formatted = new Map<string, MetaProperties>() } = earlier ?? {};
  const missingOf = ({ config }: SupervisedNode): string[] =>
    directoriesOf(config).filter(path => !formatted.has(path));
  const incomplete = nodes.filter(node => missingOf(node).length > 0);
  for (const node of incomplete) {
    const missing = missingOf(node);
    refuseUnownedData(
      context.runtime,
      node.config,
      missing,
      missing.length < directoriesOf(node.config).length,
    );
  }
  if (earlier === undefined || incomplete.length === 0) return earlier?.clusterId;

  const intact = nodes.filter(({ config }) => formatted.has(config.metadataLogDir));
  const controller = intact.find(({ config }) => config.processRoles.has('controller'));
  const witness = controller ?? intact[0];
  const registered = witness && registeredNodes(context.runtime.disk, witness.config.metadataLogDir);
  const hasRun = ({ config }: SupervisedNode): boolean => {
    const present = directoriesOf(config).flatMap(path => formatted.get(path) ?? []);
    const directoryIds: readonly Uuid[] | undefined = registered?.get(config.nodeId);
    if (registered === undefined) return true;
    if (formatted.has(config.metadataLogDir))
      return directoryIds?.some(id => present.every(({ directoryId }) => directoryId !== id)) === true;
    // Controllers can be added only to a quorum that still exists and keeps its voters in the metadata log.
    const isVoter =
      config.processRoles.has('controller') && (controller === undefined || config.quorumVoters.length > 0);
    return isVoter || directoryIds !== undefined || present.length > 0;
  };
  const lost = incomplete.find(hasRun);
  if (lost === undefined) return earlier.clusterId;
  const hasQuorum = controller !== undefined || controllersElsewhere(context, nodes) !== undefined;
  throw new ToolError(
    `${missingOf(lost).join(', ')}: not formatted, but node ${lost.config.nodeId} has run before in cluster ` +
      `${earlier.clusterId}: see ${earlier.paths.slice(0, 2).join(' and ')}. An empty directory in its place would ` +
      'lose records, so nothing is started.\nIf its disk is not mounted, mount it. If log.dirs is relative, start ' +
      `in the same working directory as before.\n${hasQuorum ? replaceAdvice(lost, earlier) : beginAnewAdvice(earlier)}`,
  );
}

function earlierLifeOf(context: NodeContext, nodes: readonly SupervisedNode[]): EarlierLife | undefined {
  const { disk } = context.runtime;
  const first = nodes[0]!;
  const ofHost = formattedIndexes(disk, first.config).map(index => metadataDirectoryOf(first.config, index));
  const formatted = new Map<string, MetaProperties>();
  for (const path of [...nodes.flatMap(({ config }) => directoriesOf(config)), ...ofHost]) {
    const properties = readMetaProperties(disk, path);
    if (properties !== undefined) formatted.set(path, properties);
  }
  const note = readHostNote(context, first);
  const clusterId = [...formatted.values()][0]?.clusterId ?? note?.clusterId;
  if (clusterId === undefined) return undefined;
  return { clusterId, formatted, paths: [...formatted.keys(), ...(note === undefined ? [] : [note.path])] };
}

function replaceAdvice(node: SupervisedNode, { clusterId }: EarlierLife): string {
  const isController = node.config.processRoles.has('controller');
  return (
    `If the disk is lost for good${isController ? ', and a majority of the controllers still have theirs' : ''}, ` +
    `format a new one. ${REPLACEMENT_EFFECT}:\n  ${formatCommand(node, replacementFormatFlags(clusterId, node.config))}`
  );
}

function beginAnewAdvice({ paths }: EarlierLife): string {
  return (
    'It held the only controller: without it the cluster cannot run. To give the cluster up and begin an empty one, ' +
    `move these away:\n${paths.map(path => `  ${path}`).join('\n')}`
  );
}

/** Throws {@link ToolError} if new `nodes` name controllers elsewhere, which would have another cluster id. */
export function refuseSecondCluster(context: NodeContext, nodes: readonly SupervisedNode[]): void {
  const elsewhere = controllersElsewhere(context, nodes);
  if (elsewhere === undefined) return;
  const node = nodes.find(({ config }) => config.processRoles.has('controller')) ?? nodes[0]!;
  const { config } = node;
  const advice =
    config.processRoles.has('controller') && config.quorumVoters.length === 0
      ? `On the first controller of a new cluster:\n  ${formatCommand(node, '-t ID --standalone')}\n` +
        'On each of the others, which become voters with controller.quorum.auto.join.enable=true:\n' +
        `  ${formatCommand(node, '-t ID --no-initial-controllers')}`
      : `On each machine:\n  ${formatCommand(node, '-t ID')}`;
  throw new ToolError(
    `${directoriesOf(config).join(', ')}: not formatted, and ${node.path} names controllers elsewhere (${elsewhere}). ` +
      'A new cluster id would keep this node apart from them, so nothing is started.\nIf the node has run before, ' +
      'mount its disk. Otherwise format it once, with the ID of the cluster: the cluster.id in meta.properties of ' +
      `another node, or for a new cluster one result of 'odradek storage random-uuid' for all nodes.\n${advice}`,
  );
}

/** The controllers that the configurations name beside `nodes`; `undefined` if there are none. */
function controllersElsewhere(
  { hostName }: NodeContext,
  nodes: readonly SupervisedNode[],
): string | undefined {
  const own = nodes.map(({ config }) => config).filter(({ processRoles }) => processRoles.has('controller'));
  const others = nodes.flatMap(
    ({ config: { quorumVoters, quorumBootstrapServers } }): readonly HostAndPort[] =>
      quorumVoters.length > 0
        ? quorumVoters.filter(voter => !own.some(({ nodeId }) => nodeId === voter.nodeId))
        : quorumBootstrapServers.filter(address => !own.some(config => listensAt(config, address, hostName))),
  );
  return others.length === 0 ? undefined : [...new Set(others.map(formatHostAndPort))].join(', ');
}

/** Whether the configuration itself shows that `address` is its controller listener. No name is looked up. */
function listensAt(config: KafkaConfig, address: HostAndPort, hostName: string): boolean {
  const wanted = address.host.toLowerCase();
  return [...config.controllerListeners, ...config.advertisedControllerListeners].some(({ host, port }) => {
    if (port !== 0 && port !== address.port) return false;
    if (ALL_ADDRESSES.has(host)) return LOOPBACK.test(wanted) || wanted === hostName.toLowerCase();
    const names = [host.toLowerCase(), wanted];
    return names[0] === wanted || (names.includes('localhost') && names.every(name => LOOPBACK.test(name)));
  });
}

function formatCommand({ path, overrides }: SupervisedNode, flags: string): string {
  const words = ['-c', path, ...overrides.flatMap(each => ['--override', each])];
  return `odradek storage format ${flags} ${words.map(shellWord).join(' ')}`;
}
