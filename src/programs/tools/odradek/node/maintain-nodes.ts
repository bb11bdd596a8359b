import { resolve } from 'node:path';
import { someOf } from '../../../diagnosis/some-of.ts';
import {
  machineOf,
  machinesBehind,
  UNKNOWN_MACHINES,
  unknownMachinesText,
} from '../../../../common/client/admin/broker-machines.ts';
import { readMetaProperties } from '../../../../broker/log/directories/meta-properties.ts';
import { describeQuorum } from '../../../../common/client/admin/quorum.ts';
import { listPartitions } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { DEFAULT_BOOTSTRAP_SERVER } from '../../../../common/client/connection/bootstrap-servers.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import type { Administration } from '../../../../common/runtime/administration.ts';
import { NodeAdministration } from '../../../../common/runtime/node/platform/node-administration.ts';
import { enterCluster, HELD_APIS, locate } from '../../../diagnosis/health/survey.ts';
import { ifGiven, isRefusal, orRefusal } from '../../../diagnosis/refusals.ts';
import { nodesText } from '../../../diagnosis/stop-obstacles.ts';
import { suggestFor } from '../../../diagnosis/suggest.ts';
import type { HostFile } from '../../../nodes/host/host-nodes.ts';
import { CONFIGURATION_PATH, SERVICE } from '../../../nodes/layout.ts';
import { runs } from '../../../nodes/install/service.ts';
import { Maintenance } from '../../../nodes/maintenance/maintenance.ts';
import type { Synced } from '../../../nodes/maintenance/node-sync.ts';
import {
  asService,
  awaitedIds,
  knownBrokers,
  serviceNodes,
  serviceRestart,
} from '../../../nodes/maintenance/service-restart.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { chooseCluster } from '../../frame/cluster-choice.ts';
import { withLastWords } from '../../frame/last-words.ts';
import { printJson } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { withCluster } from '../../frame/with-cluster.ts';
import { hostLogin, withHost } from '../host/host-client.ts';
import { requireAbleToStart } from '../../../nodes/maintenance/start-check.ts';

export interface MaintenanceArguments extends HostFile {
  readonly nodes?: readonly string[] | undefined;
  readonly bootstrapServer: string | undefined;
  readonly commandConfig: string | undefined;
  readonly context: string | undefined;
  /** In seconds. */
  readonly timeout: number;
  readonly json: boolean;
}

/** `odradek node drain`. */
export async function drainNodes(caller: ToolContext, args: MaintenanceArguments): Promise<number> {
  await withNodes(caller, args, async (maintenance, nodeIds) => {
    const { isDrained, pauses } = await maintenance.drain();
    if (args.json) return printJson(caller, { nodeIds, isDrained, pauses });
    const name = nodesText('Node', nodeIds);
    if (isDrained) {
      caller.print(`${name} may be stopped now. The drain lasts until 'odradek node undrain'.`);
      return caller.print('If you do not stop right away, run this command again before the stop.');
    }
    caller.print(`${name} may be stopped now. The leaderships move during the controlled shutdown.`);
    caller.print(
      'The active controller does not support drains. Make sure that nobody stops another node meanwhile.',
    );
  });
  return 0;
}

/** `odradek node undrain`. */
export async function undrainNodes(
  caller: ToolContext,
  args: MaintenanceArguments & { readonly wait: boolean },
): Promise<number> {
  await withNodes(caller, args, async (maintenance, nodeIds, awaited) => {
    const synced = args.wait
      ? await maintenance
          .awaitSync({ awaited })
          .catch(withAdvice('To end the drain without waiting, add --no-wait.'))
      : undefined;
    await maintenance.undrain();
    if (args.json) printJson(caller, { nodeIds });
    else for (const line of undrainedLines(nodeIds, awaited, synced)) caller.print(line);
  });
  return 0;
}

/** Calls a node in sync only in a role that it has. `synced` is `undefined` if the command has not waited. */
function undrainedLines(
  nodeIds: readonly number[],
  awaited: readonly number[],
  synced: Synced | undefined,
): string[] {
  const lineOf = (id: number): string => {
    if (synced === undefined || !awaited.includes(id)) return 'not drained.';
    if (synced.brokerIds.includes(id)) return 'in sync, and not drained.';
    return synced.voterIds.includes(id)
      ? 'not drained. The controller has caught up with the metadata log. No broker with that id is registered.'
      : 'not drained. The cluster has no registered broker and no voter with that id, as after a decommission.';
  };
  return Array.from(Map.groupBy(nodeIds, lineOf), ([line, ids]) => `${nodesText('Node', ids)}: ${line}`);
}

/** `odradek node restart`. */
export async function restartNode(caller: ToolContext, args: MaintenanceArguments): Promise<number> {
  await withOwnService(caller, args, (_client, _nodes, restart) => restart());
  return 0;
}

/** Runs `run` with a client of this machine's cluster, the nodes of its service, and their safe restart. */
export async function withOwnService(
  caller: ToolContext,
  args: MaintenanceArguments,
  run: (
    client: ClusterClient,
    nodes: readonly SupervisedNode[],
    restart: () => Promise<void>,
  ) => Promise<void>,
): Promise<void> {
  const admin = new NodeAdministration();
  const { context, nodes } = await ownNodes(caller, args, admin);
  const restart = serviceRestart(context, admin, nodes);
  // A node without a process takes nothing from the cluster, which need not even have a quorum.
  const isRunning = await runs(admin, SERVICE);
  if (isRunning) await asService(admin, () => requireAbleToStart(context, nodes));
  await withOwnCluster(context, args, nodes, isRunning, async (client, nodeIds) => {
    const maintenance = new Maintenance(context, client, nodeIds, args.timeout);
    const override = `To restart it although clients may be interrupted: sudo systemctl restart ${SERVICE}`;
    const restartSafely = async (): Promise<void> => {
      const { pauses = [] } = isRunning ? await maintenance.drain().catch(withAdvice(override)) : {};
      await maintenance.restart(restart);
      if (args.json) printJson(caller, { nodeIds, pauses });
      else caller.print(`${nodesText('Node', nodeIds)}: restarted, and in sync.`);
    };
    const lastWords = () => maintenance.linesOfInterruption(undrainCommand(args, nodeIds));
    await run(client, nodes, () => withLastWords(caller, lastWords, restartSafely));
  });
}

/** The command that undrains the nodes, with the address, the login and the file that this command was given. */
function undrainCommand(args: MaintenanceArguments, nodeIds: readonly number[]): string {
  const { nodes = [], bootstrapServer, commandConfig, context, config, override } = args;
  const suggest = suggestFor({ bootstrapServer: DEFAULT_BOOTSTRAP_SERVER, commandConfig, isDefault: true });
  const address = { 'bootstrap-server': bootstrapServer, context };
  if (nodes.length > 0) return suggest('odradek node undrain', nodeIds, address);
  const file = { config: config === CONFIGURATION_PATH ? undefined : config, override };
  return `sudo ${suggest('odradek node undrain', [], { ...address, ...file })}`;
}

function withAdvice(advice: string): (error: unknown) => never {
  return error => {
    throw error instanceof ToolError ? new ToolError(`${error.message}\n${advice}`) : error;
  };
}

/** With `--json`, progress goes to the error output. */
function progressContext(context: ToolContext, { json, timeout }: MaintenanceArguments): ToolContext {
  if (!(timeout > 0)) throw new ToolError('--timeout: it must be a number of seconds');
  return json ? { ...context, print: context.complain } : context;
}

function ownNodes(caller: ToolContext, args: MaintenanceArguments, admin: Administration) {
  const file = { ...args, config: resolve(caller.workingDirectory, args.config) };
  return serviceNodes({ ...progressContext(caller, args), caller }, admin, file);
}

async function withNodes(
  caller: ToolContext,
  args: MaintenanceArguments,
  run: (maintenance: Maintenance, nodeIds: readonly number[], awaited: readonly number[]) => Promise<void>,
): Promise<void> {
  const runOn = (client: ClusterClient, ids: readonly number[], awaited = ids): Promise<void> => {
    const maintenance = new Maintenance(progressContext(caller, args), client, ids, args.timeout);
    const lines = () => maintenance.linesOfInterruption(undrainCommand(args, ids));
    return withLastWords(caller, lines, () => run(maintenance, ids, awaited));
  };
  const { nodes: names = [] } = args;
  if (names.length > 0) {
    const address = { ...chooseCluster(caller, args), separateApis: HELD_APIS };
    return await withCluster(caller, address, async client =>
      runOn(client, await idsOf(caller, client, names)),
    );
  }
  const { context, nodes } = await ownNodes(caller, args, new NodeAdministration()).catch(
    withAdvice('To work on other nodes, name their ids or hosts.'),
  );
  await withOwnCluster(context, args, nodes, true, (client, ids) =>
    runOn(client, ids, awaitedIds(context, nodes)),
  );
}

/**
 * Connects to the cluster of this machine's nodes, with their own credentials unless others are given. If `mustAnswer`,
 * it checks that the cluster is theirs, and leaves out the further brokers of a host that it does not have.
 */
async function withOwnCluster(
  context: ToolContext & { readonly caller: ToolContext },
  args: MaintenanceArguments,
  nodes: readonly SupervisedNode[],
  mustAnswer: boolean,
  run: (client: ClusterClient, nodeIds: readonly number[]) => Promise<void>,
): Promise<void> {
  const { bootstrapServer, commandConfig } = args;
  const first = nodes[0]!;
  const ids = nodes.map(({ config }) => config.nodeId);
  const runChecked = async (client: ClusterClient): Promise<void> => {
    if (!mustAnswer) return await run(client, ids);
    const entry = await orRefusal(enterCluster(client));
    if (entry instanceof KafkaError && isRefusal(entry)) throw entry;
    // The first node may be starting, as after a reboot. The waits then say that the cluster does not answer.
    if (entry instanceof KafkaError) return await run(client, ids);
    const { clusterId, brokers } = entry.answer;
    const own = readMetaProperties(context.runtime.disk, first.config.metadataLogDir)?.clusterId;
    if (own !== undefined && own !== clusterId)
      throw new ToolError(
        `the brokers belong to cluster ${clusterId}, and this node to ${own}: check the addresses`,
      );
    await run(client, [ids[0]!, ...ids.slice(1).filter(id => brokers.some(broker => broker.id === id))]);
  };
  if (bootstrapServer !== undefined || args.context !== undefined)
    return await withCluster(
      context.caller,
      { ...chooseCluster(context.caller, args), separateApis: HELD_APIS },
      runChecked,
    );
  if (!first.config.processRoles.has('broker')) {
    throw new ToolError(
      `node ${ids[0]} is only a controller, so its file has no login for the brokers. Name a broker with -b, and on a ` +
        "secured cluster an administrator's file with --command-config",
    );
  }
  const login = await hostLogin(commandConfig === undefined ? context : context.caller, first, commandConfig);
  await withHost(context, nodes, login, async ({ client }) => {
    if (!mustAnswer || (await ifGiven(enterCluster(client))) === undefined) {
      context.print(`Node ${ids[0]} does not answer, so the other brokers in its metadata are asked.`);
      for (const { host, port } of knownBrokers(context, first, login.listenerName))
        client.remember({ host, port });
    }
    await runChecked(client);
  });
}

/** A name is the id of a node, or the host of one or more nodes. */
async function idsOf(
  { complain }: ToolContext,
  client: ClusterClient,
  names: readonly string[],
): Promise<number[]> {
  const { from, answer } = await enterCluster(client);
  const quorum = await ifGiven(describeQuorum(client, from));
  const parts = names.flatMap(each => each.split(','));
  const areIds = parts.every(name => /^\d+$/.test(name));
  const brokers = areIds ? answer.brokers : await locate(client, answer.brokers);
  const caveat = areIds ? undefined : unknownMachinesText(brokers);
  if (caveat !== undefined) complain(`${caveat} ${UNKNOWN_MACHINES.effect} Ids of nodes are always right.`);
  const hosts = [
    ...brokers,
    ...brokers.map(broker => ({ id: broker.id, host: machineOf(broker) })),
    ...[...(quorum?.listeners ?? [])].flatMap(([id, listeners]) =>
      listeners.map(({ host }) => ({ id, host })),
    ),
  ];
  const followers = [...(quorum?.voters ?? []), ...(quorum?.observers ?? [])].map(each => each.replicaId);
  const ids = new Set<number>();
  for (const name of parts) {
    const machines = machinesBehind(name, brokers);
    if (machines.length > 1)
      throw new ToolError(
        `${name} stands for several hosts, as a load balancer does. Name one of them, or the ids of nodes: ${someOf(machines)}`,
      );
    const isNamed = (id: number): boolean => `${id}` === name;
    const found = [
      ...hosts
        .filter(({ id, host }) => isNamed(id) || host.toLowerCase() === name.toLowerCase())
        .map(({ id }) => id),
      ...followers.filter(isNamed),
    ];
    // Apache Kafka 3 does not list a fenced broker: only its replicas show it.
    if (found.length === 0)
      found.push(...(await listPartitions(client, from)).flatMap(({ replicas }) => replicas.filter(isNamed)));
    if (found.length === 0)
      throw new ToolError(
        `the cluster has no node with the id or the host ${name}. 'odradek cluster status' lists them`,
      );
    for (const id of found) ids.add(id);
  }
  return [...ids].sort((a, b) => a - b);
}
