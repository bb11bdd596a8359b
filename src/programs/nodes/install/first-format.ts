import { type MetaProperties, readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { type Logger, silentLogger } from '../../../common/base/logger.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import {
  clusterFormatArguments,
  FORMAT_ARGUMENTS_FILE,
  parseListedVoters,
} from '../format/format-arguments.ts';
import { surveyQuorum, type Verdict } from '../format/quorum-survey.ts';
import { parseScramArgument } from '../format/scram-argument.ts';
import {
  directoriesOf,
  formatStorage,
  type InitialVoters,
  type ListedVoter,
  refuseUnownedData,
} from '../format/storage-formatter.ts';
import { clusterIdOf } from '../bundle/bundle.ts';
import { attempt, type Installation } from './installation.ts';
import { otherControllersOf } from './machine-checks.ts';
import { backupsInStore } from './store-access.ts';
import { KEY_DIRECTORY } from '../layout.ts';

/*
 * An empty disk does not show whether its cluster is new, so the other controllers are asked:
 *
 * | the others                          | the node is formatted                                                    |
 * |-------------------------------------|--------------------------------------------------------------------------|
 * | all are empty, or have never voted  | as one of the first voters, unless the store has a backup of the cluster |
 * | a leader has never seen this node   | as one of the first voters                                               |
 * | one has run before                  | with a new directory id, so it has no vote until the leader adds it      |
 * | some are silent, and none has run   | not yet                                                                  |
 */

/** The time for another machine to format its disk and to start its node. */
const START_MS = 60_000;

export const BACKUP_FOUND =
  'the store has a backup of this cluster, so its bundles begin no empty one. If all its disks are lost, restore it as ' +
  "RESTORE.md says, or make a new cluster with 'odradek cluster init' and another --directory";

/** Returns the identity of each formatted directory. Throws if a directory has data that is not this node's. */
export function ownDirectories({
  context,
  config,
  bundle,
  previous,
}: Installation): Map<string, MetaProperties> {
  const clusterId = clusterIdOf(bundle);
  // A restore and a recovery give the cluster a new id, which its bundles do not know.
  const wasInstalled = previous !== undefined && clusterIdOf(previous) === clusterId;
  const formatted = new Map<string, MetaProperties>();
  // The check `data` reports a dead disk.
  const readable = directoriesOf(config).filter(path =>
    attempt(() => [readMetaProperties(context.runtime.disk, path)]),
  );
  for (const path of readable) {
    const found = readMetaProperties(context.runtime.disk, path);
    if (found === undefined) continue;
    formatted.set(path, found);
    const isOfCluster = clusterId === undefined || wasInstalled || found.clusterId === clusterId;
    if (found.nodeId === config.nodeId && isOfCluster) continue;
    throw new ToolError(
      `${path} has the data of node ${found.nodeId} of the cluster ${found.clusterId}, and the bundle is for node ` +
        `${config.nodeId} of the cluster ${clusterId}, so nothing was changed. Install the bundle that belongs to this ` +
        'data, or move the directory away. If a restore or a recovery has given the cluster its id, write that id ' +
        `into ${FORMAT_ARGUMENTS_FILE} on your workstation, and run 'odradek cluster bundle'`,
    );
  }
  const empty = readable.filter(path => !formatted.has(path));
  refuseUnownedData(context.runtime, config, empty, formatted.size > 0);
  return formatted;
}

function listedVotersOf({ context }: Installation): ListedVoter[] {
  const voters = clusterFormatArguments(context, KEY_DIRECTORY)?.voters;
  return voters === undefined ? [] : parseListedVoters(voters);
}

/** Asks the other controllers about this node. It gives up after `limitMs` if one of them has never answered. */
export function askControllers(
  installation: Installation,
  limitMs: number,
  logger: Logger = silentLogger,
): Promise<Verdict> {
  const { context, config } = installation;
  const others = [
    ...otherControllersOf(config),
    ...listedVotersOf(installation).filter(({ id }) => id !== config.nodeId),
  ];
  const addresses = [...new Map(others.map(each => [formatHostAndPort(each), each])).values()];
  return surveyQuorum(context.runtime, logger, config, addresses, {
    limitMs,
    limitIfAllSeenMs: Math.max(limitMs, START_MS),
    acceptsAnyHistory: true,
  });
}

/** Whether the store has a backup of the bundle's cluster, which shows that the cluster has run. */
export async function hasBackup(installation: Installation): Promise<boolean> {
  const clusterId = clusterIdOf(installation.bundle);
  return (await backupsInStore(installation)).some(name => name.startsWith(`${clusterId}.`));
}

export interface Identity {
  readonly clusterId: string;
  readonly initialVoters: InitialVoters;
}

/** Decides how a node without a metadata log is formatted. Throws {@link ToolError} if it must not be. */
export function identityOf(
  config: KafkaConfig,
  { kind, peers }: Verdict,
  first: { clusterId: string | undefined; voters: readonly ListedVoter[]; hasBackup: boolean },
): Identity {
  const isNew = kind === 'alone' || kind === 'new-quorum';
  if (isNew && first.hasBackup)
    throw new ToolError(`no controller has its data any more, and ${BACKUP_FOUND}`);
  // The peers have shown certificates of the bundle's authority, so theirs is the id that the cluster has now.
  const ids = new Set(
    peers.flatMap(peer => ('clusterId' in peer && peer.clusterId !== '' ? peer.clusterId : [])),
  );
  if (ids.size > 1) {
    throw new ToolError(
      `the other controllers belong to different clusters (${[...ids].join(', ')}), so nothing is formatted. Finish ` +
        'their restore or recovery first',
    );
  }
  const clusterId = [...ids][0] ?? first.clusterId;
  if (clusterId === undefined)
    throw new ToolError(
      'the bundle has no cluster id, and no controller tells one. Start the controllers first',
    );
  const isController = config.processRoles.has('controller');
  if (config.quorumVoters.length > 0) {
    if (!isController || kind !== 'known') return { clusterId, initialVoters: { kind: 'fixed' } };
    throw new ToolError(
      `node ${config.nodeId} is a static voter of a cluster that has run, and would vote with an empty log, so ` +
        'nothing is formatted. Follow "Replace a static voter" in OPERATIONS.md',
    );
  }
  if (isController && kind === 'alone') return { clusterId, initialVoters: { kind: 'standalone' } };
  if (isController && kind === 'new-quorum' && first.voters.length === 0) {
    throw new ToolError(
      'no controller has run yet, and this cluster was to begin on one machine, so nothing is formatted. Restore it as ' +
        "RESTORE.md says, or make a new cluster of all machines with 'odradek cluster init' and another --directory",
    );
  }
  const isFirstVoter =
    isController &&
    kind !== 'known' &&
    clusterId === first.clusterId &&
    first.voters.some(({ id }) => id === config.nodeId);
  return {
    clusterId,
    initialVoters: isFirstVoter ? { kind: 'listed', voters: first.voters } : { kind: 'none' },
  };
}

/** The cluster id and the first voters of the installed bundle. */
export function firstStartOf(installation: Installation) {
  return { clusterId: clusterIdOf(installation.bundle), voters: listedVotersOf(installation) };
}

/** Formats the directories that are not formatted, as the account of the service. */
export async function formatDirectories(installation: Installation, identity: Identity): Promise<void> {
  const { context, admin, account, config, changed } = installation;
  const { runtime } = context;
  const users = clusterFormatArguments(context, KEY_DIRECTORY)!.scram;
  const credentials = users.map(text => parseScramArgument(text, size => runtime.random.bytes(size)));
  const { formatted } = await admin.as(account, () =>
    formatStorage(runtime, config, { ...identity, credentials, ignoreFormatted: true }),
  );
  for (const path of formatted)
    changed(`formatted ${path} for node ${config.nodeId} of the cluster ${identity.clusterId}`);
}
