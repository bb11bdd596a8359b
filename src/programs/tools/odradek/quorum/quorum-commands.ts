import { sub64 } from '../../../../common/base/int64.ts';
import {
  describeQuorum,
  type NewVoter,
  type QuorumReplica,
  removeVoter,
} from '../../../../common/client/admin/quorum.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';
import { heading, printJson, printTable } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { NODE_OPTIONS, recover, save } from './recovery-commands.ts';

const describe = command({
  usage: 'describe',
  summary: 'show the leader of the metadata quorum, and the lag of each node',
  options: READ_OPTIONS,
  async run(context, args) {
    const quorum = await withCluster(context, args, describeQuorum);
    const { leaderId, leaderEpoch, highWatermark, voters, observers, listeners } = quorum;
    const leader = voters.find(({ replicaId }) => replicaId === leaderId);
    const lineOf = (role: string, replica: QuorumReplica) => {
      const { replicaId, replicaDirectoryId, logEndOffset, lastFetchTimestamp } = replica;
      const isKnown = leader !== undefined && lastFetchTimestamp >= 0 && leader.lastFetchTimestamp >= 0;
      return {
        id: replicaId,
        directoryId: replicaDirectoryId,
        role,
        endOffset: logEndOffset,
        lag: leader === undefined ? null : sub64(leader.logEndOffset, logEndOffset),
        // Measured by the leader's clock. The leader's own last fetch time is always the present.
        silentMs: isKnown ? Math.max(0, Number(sub64(leader.lastFetchTimestamp, lastFetchTimestamp))) : null,
        addresses: (listeners.get(replicaId) ?? []).map(({ host, port }) => `${host}:${port}`),
      };
    };
    const nodes = [
      ...voters.map(voter => lineOf(voter === leader ? 'leader' : 'voter', voter)),
      ...observers.map(observer => lineOf('observer', observer)),
    ];
    if (args.json) {
      printJson(context, { leaderId, leaderEpoch, highWatermark, nodes });
      return 0;
    }
    context.print(heading(context, `Epoch ${leaderEpoch}, ${highWatermark} records are committed`));
    printTable(
      context,
      ['node', 'role', 'behind', 'silent', 'address'],
      nodes.map(({ id, role, lag, silentMs, addresses }) => [
        ...[id, role, lag === null ? '-' : Number(lag), silentMs === null ? '-' : `${silentMs} ms`],
        addresses.join(', '),
      ]),
    );
    return 0;
  },
});

const add = command({
  usage: 'add [id]',
  summary: 'make a running controller a voter, also after its disk was replaced',
  positionals: {
    id: { type: 'number', describe: 'Its node id, if it has the address of a former or a configured voter' },
  },
  options: {
    ...ADMIN_OPTIONS,
    ...NODE_OPTIONS,
    config: {
      alias: 'c',
      type: 'string',
      describe: 'In place of the id: the file of the controller on this machine',
    },
  },
  async run(context, args) {
    const { id, config: file } = args;
    if ((id === undefined) === (file === undefined))
      throw new ToolError(
        "quorum add: give either the controller's id, or on its machine -c and its configuration file",
      );
    if (file === undefined && args.override.length > 0)
      throw new ToolError('quorum add: --override changes the file of -c, so it does not go with an id');
    const { makeVoter, runningController } = await import('../../../nodes/recovery/make-voter.ts');
    const local = file === undefined ? undefined : await localController(context, file, args.override);
    await withCluster(context, args, async client => {
      const voter = local ?? (await runningController(client, id!));
      const { voterId } = voter;
      const isAdded = await makeVoter(client, voter, directoryId =>
        context.print(`Removed the lost disk of ${voterId} (directory id ${directoryId}) from the voters`),
      );
      context.print(isAdded ? `Added ${voterId} to the voters` : `Node ${voterId} is a voter already`);
    });
    return 0;
  },
});

async function localController(
  context: ToolContext,
  file: string,
  overrides: readonly string[] | undefined,
): Promise<NewVoter> {
  const { loadConfig } = await import('../../../nodes/configuration-files.ts');
  const { readIdentity } = await import('../../../nodes/recovery/saved-node.ts');
  const { config } = loadConfig(context, file, overrides);
  const { nodeId, directoryId, endpoints } = readIdentity(context.runtime.disk, config);
  if (endpoints.length === 0)
    throw new ToolError(`node ${nodeId} is no controller: see process.roles in ${file}`);
  return { voterId: nodeId, voterDirectoryId: directoryId, listeners: [...endpoints] };
}

const remove = command({
  usage: 'remove <id>',
  summary: 'remove a controller from the voters',
  positionals: { id: { type: 'number', demandOption: true, describe: 'Its node id' } },
  options: ADMIN_OPTIONS,
  async run(context, args) {
    const { HELD_APIS } = await import('../../../diagnosis/health/survey.ts');
    const { checkVoterRemoval } = await import('../../../diagnosis/health/voter-removal.ts');
    await withCluster(context, { ...args, separateApis: HELD_APIS }, async client => {
      const { voters } = await describeQuorum(client);
      const voter = voters.find(({ replicaId }) => replicaId === args.id);
      if (voter === undefined) throw new ToolError(`node ${args.id} is no voter`);
      await checkVoterRemoval(client, args.id);
      await removeVoter(client, args.id, voter.replicaDirectoryId);
    });
    context.print(`Removed ${args.id} from the voters`);
    return 0;
  },
});

export const QUORUM_COMMANDS: readonly Command[] = [describe, add, remove, save, recover];
