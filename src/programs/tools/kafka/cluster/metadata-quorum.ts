import { type Uuid, isUuid, ZERO_UUID } from '../../../../common/base/uuid.ts';
import { sub64 } from '../../../../common/base/int64.ts';
import { parseHostAndPort } from '../../../../common/config/listeners.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import {
  addVoter,
  describeQuorum,
  type QuorumReplica,
  type QuorumState,
  removeVoter,
} from '../../../../common/client/admin/quorum.ts';
import { unregisterController } from '../../../../common/client/admin/unregister-nodes.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type CommandTool, kafkaCommand } from '../common/command-tool.ts';
import { NODE_OPTIONS, nodeConnectionOf } from '../common/common-options.ts';
import { tabbedTable } from '../common/java-text.ts';
import { exceptionText } from '../common/kafka-tool.ts';

const DRY_RUN = { describe: 'Only say what would be done.' } as const;

const describe = kafkaCommand({
  about: 'Show the metadata quorum',
  shared: NODE_OPTIONS,
  options: {
    status: { describe: 'A summary.' },
    replication: { describe: 'How far each node is.' },
    'human-readable': { describe: 'With --replication: times as what has passed since then.' },
  },
  async run(context, options) {
    if (options.has('status') && options.has('replication')) {
      throw new ToolError(
        'Only one of --status or --replication should be specified with describe sub-command',
      );
    }
    if (!options.has('status') && !options.has('replication')) {
      throw new ToolError('One of --status or --replication must be specified with describe sub-command');
    }
    if (options.has('status') && options.has('human-readable')) {
      throw new ToolError('The option --human-readable is only supported along with --replication');
    }
    await withClient(context, nodeConnectionOf(options), async client => {
      const quorum = await describeQuorum(client);
      if (options.has('replication')) printReplication(context, quorum, options.has('human-readable'));
      else await printStatus(context, client, quorum);
    });
    return 0;
  },
});

function leaderOf({ leaderId, voters }: QuorumState): QuorumReplica {
  const leader = voters.find(({ replicaId }) => replicaId === leaderId);
  if (leader === undefined) throw new ToolError('the metadata quorum has no leader now');
  return leader;
}

async function printStatus(context: ToolContext, client: ClusterClient, quorum: QuorumState): Promise<void> {
  const { clusterId } = await describeCluster(client, { withFenced: false });
  const { leaderId, leaderEpoch, highWatermark, voters, observers, listeners } = quorum;
  const leader = leaderOf(quorum);
  const last = voters.reduce((least, each) => (each.logEndOffset < least.logEndOffset ? each : least));
  const times = [leader.lastCaughtUpTimestamp, last.lastCaughtUpTimestamp];
  const lagMs = leader === last ? 0 : times.some(time => time < 0) ? -1 : sub64(times[0]!, times[1]!);
  const nodes = (replicas: readonly QuorumReplica[]): string =>
    `[${replicas.map(each => nodeText(each, listeners.get(each.replicaId) ?? [])).join(', ')}]`;
  const lines = [
    ['ClusterId', clusterId],
    ['LeaderId', leaderId],
    ['LeaderEpoch', leaderEpoch],
    ['HighWatermark', highWatermark],
    ['MaxFollowerLag', sub64(leader.logEndOffset, last.logEndOffset)],
    ['MaxFollowerLagTimeMs', lagMs],
    ['CurrentVoters', nodes(voters)],
    ['CurrentObservers', nodes(observers)],
  ];
  for (const [name, value] of lines) context.print(`${name}:`.padEnd(24) + value);
}

type Listeners = QuorumState['listeners'] extends ReadonlyMap<number, infer L> ? L : never;

function nodeText({ replicaId, replicaDirectoryId }: QuorumReplica, listeners: Listeners): string {
  const directory = replicaDirectoryId === ZERO_UUID ? 'null' : `"${replicaDirectoryId}"`;
  const endpoints = listeners.map(each => `"${endpointText(each)}"`).join(', ');
  return `{"id": ${replicaId}, "directoryId": ${directory}${endpoints === '' ? '' : `, "endpoints": [${endpoints}]`}}`;
}

function endpointText({ name, host, port }: Listeners[number]): string {
  return `${name}://${host.includes(':') ? `[${host}]` : host}:${port}`;
}

function printReplication(context: ToolContext, quorum: QuorumState, isForPeople: boolean): void {
  const { voters, observers } = quorum;
  const leader = leaderOf(quorum);
  const now = context.runtime.clock.wallMs();
  const time = (timestamp: number | bigint): string =>
    isForPeople && timestamp >= 0 ? `${sub64(now, timestamp)} ms ago` : String(timestamp);
  const rowsOf = (replicas: readonly QuorumReplica[], status: string): unknown[][] =>
    replicas.map(each => [
      each.replicaId,
      each.replicaDirectoryId,
      each.logEndOffset,
      sub64(leader.logEndOffset, each.logEndOffset),
      time(each.lastFetchTimestamp),
      time(each.lastCaughtUpTimestamp),
      status,
    ]);
  const rows = [
    ...rowsOf([leader], 'Leader'),
    ...rowsOf(
      voters.filter(each => each !== leader),
      'Follower',
    ),
    ...rowsOf(observers, 'Observer'),
  ];
  const head = ['NodeId', 'DirectoryId', 'LogEndOffset', 'Lag'];
  const times = ['LastFetchTimestamp', 'LastCaughtUpTimestamp'];
  for (const line of tabbedTable([...head, ...times, 'Status'], rows)) context.print(line);
}

const addController = kafkaCommand({
  about: 'Make a running controller a voter; --command-config is its configuration',
  shared: NODE_OPTIONS,
  options: { 'dry-run': DRY_RUN },
  async run(context, options) {
    const path = options.value('command-config');
    if (path === undefined) {
      throw new ToolError(
        'You must supply the configuration file of the controller you are adding when using add-controller.',
      );
    }
    const voter = await voterIn(context, path);
    if (!options.has('dry-run'))
      await withClient(context, nodeConnectionOf(options), client => addVoter(client, voter));
    const done = options.has('dry-run') ? 'DRY RUN of adding' : 'Added';
    const endpoints = voter.listeners.map(endpointText).join(', ');
    context.print(
      `${done} controller ${voter.voterId} with directory id ${voter.voterDirectoryId} and endpoints: ${endpoints}`,
    );
    return 0;
  },
});

/** Reads a controller's configuration, and the id of its metadata directory. */
async function voterIn(context: ToolContext, path: string) {
  const { readProperties } = await import('../../frame/command-config.ts');
  const { readMetaProperties } = await import('../../../../broker/log/directories/meta-properties.ts');
  const values = readProperties(context, path);
  const advice = 'Is this a valid controller configuration file?';
  const nodeId = values.get('node.id');
  if (nodeId === undefined) throw new ToolError(`node.id not found in configuration file. ${advice}`);
  if (!/^\d{1,10}$/.test(nodeId))
    throw new ToolError(`node.id was negative in configuration file. ${advice}`);
  if (!(values.get('process.roles') ?? '').includes('controller')) {
    throw new ToolError(`process.roles did not contain 'controller' in configuration file. ${advice}`);
  }
  const directory = values.get('metadata.log.dir') ?? values.get('log.dirs')?.split(',')[0];
  if (directory === undefined) {
    throw new ToolError(`Neither metadata.log.dir nor log.dirs were found. ${advice}`);
  }
  const { resolve } = await import('node:path');
  const meta = readMetaProperties(context.runtime.disk, resolve(context.workingDirectory, directory));
  if (meta === undefined) throw new ToolError(`Unable to read meta.properties from ${directory}`);
  if (meta.directoryId === undefined) throw new ToolError(`No directory id found in ${directory}`);
  return {
    voterId: Number(nodeId),
    voterDirectoryId: meta.directoryId,
    listeners: controllerListeners(values, advice),
  };
}

function controllerListeners(values: ReadonlyMap<string, string>, advice: string) {
  const names = values.get('controller.listener.names');
  if (names === undefined) throw new ToolError(`controller.listener.names was not found. ${advice}`);
  const all = ['listeners', 'advertised.listeners'].flatMap(key => (values.get(key) ?? '').split(','));
  const byName = new Map(
    all.flatMap(text => {
      const [, name, address] = /^\s*([^:/]+):\/\/(.*?)\s*$/.exec(text) ?? [];
      const parsed = parseHostAndPort(address ?? '');
      return parsed.ok ? [[name!.toUpperCase(), parsed.value] as const] : [];
    }),
  );
  return names.split(',').map(text => {
    const name = text.trim().toUpperCase();
    const address = byName.get(name);
    if (address === undefined) {
      throw new ToolError(`Cannot find information about controller listener name: ${name}`);
    }
    return { name, host: address.host === '' ? 'localhost' : address.host, port: address.port };
  });
}

const removeController = kafkaCommand({
  about: 'Take a controller out of the voters',
  shared: NODE_OPTIONS,
  options: {
    'controller-id': { short: 'i', argument: 'id', isRequired: true, describe: 'Its node id.' },
    'controller-directory-id': {
      short: 'd',
      argument: 'id',
      isRequired: true,
      describe: 'The id of its metadata directory.',
    },
    unregister: { describe: 'Make the cluster forget the controller, too.' },
    'dry-run': DRY_RUN,
  },
  async run(context, options) {
    const id = options.integer('controller-id')!;
    if (id < 0) throw new ToolError(`Invalid negative --controller-id: ${id}`);
    const directoryId: Uuid = options.value('controller-directory-id')!;
    if (!isUuid(directoryId)) {
      throw new ToolError(`Failed to parse --controller-directory-id: '${directoryId}' is not a UUID`);
    }
    const isDry = options.has('dry-run');
    const advice = `To unregister the controller from the cluster, run \`kafka-cluster.sh unregister-controller --id ${id}\``;
    const attempt = async (failure: string, action: () => Promise<void>): Promise<void> => {
      try {
        if (!isDry) await action();
      } catch (error) {
        if (!(error instanceof KafkaError) || !options.has('unregister')) throw error;
        throw new ToolError(`${failure}: ${exceptionText(error)}. ${advice}`);
      }
    };
    await withClient(context, nodeConnectionOf(options), async client => {
      await attempt(`Failed to remove KRaft voter ${id}`, () => removeVoter(client, id, directoryId));
      context.print(
        `${isDry ? 'DRY RUN of removing ' : 'Removed '}KRaft controller ${id} with directory id ${directoryId}`,
      );
      if (!options.has('unregister')) return;
      await attempt(`Failed to unregister controller ${id}`, () => unregisterController(client, id));
      context.print(`${isDry ? 'DRY RUN of unregistering ' : 'Unregistered '}KRaft controller ${id}`);
    });
    return 0;
  },
});

/** `kafka-metadata-quorum.sh` */
export const metadataQuorumTool: CommandTool = {
  name: 'kafka-metadata-quorum',
  about: 'Shows and changes the metadata quorum',
  options: NODE_OPTIONS,
  oneOf: ['bootstrap-server', 'bootstrap-controller'],
  commands: { describe, 'add-controller': addController, 'remove-controller': removeController },
};
