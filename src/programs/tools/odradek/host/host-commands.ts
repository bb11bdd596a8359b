import { dirname } from 'node:path';
import type { KafkaConfig } from '../../../../common/config/kafka-config.ts';
import { formatHostAndPort } from '../../../../common/config/listeners.ts';
import { machineLimits } from '../../../../common/runtime/node/machine-limits.ts';
import { checkLimits, MOVE_OPTIONS } from '../cluster/move-limits.ts';
import { type Command, command } from '../../frame/command.ts';
import { BESIDE_OPTIONS, runBeside } from '../server/beside-options.ts';
import { defaultLogFormat, LOG_LEVEL_OPTION, SERVICE_LOG_FORMAT_OPTION } from '../server/log-options.ts';
import { loadConfig } from '../../../nodes/configuration-files.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { formatNodes } from '../../../nodes/format/format-nodes.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import { stopProcesses } from '../server/server-stop.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { jsonContext } from '../../frame/json-log.ts';
import { journalContext } from '../../frame/journal-context.ts';
import { TemporaryError } from '../../../nodes/service/start-failures.ts';
import { superviseHost } from './supervise-host.ts';
import { type HostLogin, hostLogin } from './host-client.ts';
import { inHostDirectory, refuseRoot } from './host-directory.ts';
import { hostOutput } from './host-log.ts';
import {
  addressesOf,
  formattedNodes,
  type HostFile,
  hasReplicas,
  nodesOf,
  processOf,
  supervisorLockOf,
  supervisorOf,
} from '../../../nodes/host/host-nodes.ts';
import { writeHostNote } from '../../../nodes/host/host-note.ts';
import { BROKERS_MAX, loneHostOverrides } from '../../../nodes/host/host-plan.ts';
import { resizeHost } from './host-resize.ts';
import { sharesOf } from '../../../nodes/host/host-shares.ts';
import { printHostStatus } from './host-status.ts';
import { restartInTurn } from './rolling-restart.ts';

const FILE_OPTIONS = {
  config: {
    alias: 'c',
    type: 'string',
    demandOption: true,
    describe: 'The configuration file of the first broker, from which those of the others follow',
  },
  override: OVERRIDE_OPTION,
} as const;

const CLIENT_OPTIONS = {
  'command-config': {
    type: 'string',
    describe: "Properties file of Kafka's clients, in place of the node's own inter-broker credentials",
  },
} as const;

const HOST_OPTIONS = {
  ...FILE_OPTIONS,
  ...CLIENT_OPTIONS,
  timeout: { type: 'number', default: 300, describe: 'Seconds to wait for one broker to be in sync' },
} as const;

/** One broker for each core. After a lower CPU quota, brokers that have replicas still start, unless `resizes`. */
function automaticCount(context: ToolContext, file: HostFile, resizes: boolean): number {
  const { cores } = machineLimits();
  const firstId = loadConfig(context, file.config, file.override).config.nodeId;
  const holders = resizes ? [] : formattedNodes(context, file).filter(node => hasReplicas(context, node));
  return Math.max(cores, ...holders.map(({ config }) => config.nodeId - firstId + 1));
}

const start = command({
  usage: 'start',
  summary: 'run a broker for each core of this machine, all from one configuration',
  options: {
    ...HOST_OPTIONS,
    brokers: {
      type: 'string',
      default: 'auto',
      describe: 'How many brokers; auto: one for each core, and all that have replicas',
    },
    resize: {
      type: 'boolean',
      default: false,
      describe: 'Move partitions to brokers that are new, or off those that are no longer wanted',
    },
    'divide-quotas': {
      type: 'boolean',
      default: false,
      describe: 'Quotas of clients hold for the whole machine: each broker allows an equal part',
    },
    format: {
      type: 'boolean',
      default: true,
      describe: 'Begin a new cluster at the first start; with --no-format a host without data does not start',
    },
    'log-level': LOG_LEVEL_OPTION,
    'log-format': SERVICE_LOG_FORMAT_OPTION,
    ...BESIDE_OPTIONS,
    ...MOVE_OPTIONS,
  },
  async run(caller, given) {
    const [plain, args] = inHostDirectory(caller, given);
    const count = args.brokers === 'auto' ? automaticCount(plain, args, args.resize) : Number(args.brokers);
    if (!Number.isSafeInteger(count) || count < 1 || count > BROKERS_MAX)
      throw new ToolError(`--brokers: it must be auto, or a whole number from 1 to ${BROKERS_MAX}`);
    checkTimeout(args);
    checkLimits(args);
    const logFormat = args.logFormat ?? defaultLogFormat(plain);
    const context = logFormat === 'json' ? jsonContext(plain, 'host') : journalContext(plain, 'warn');
    const { config } = loadConfig(context, args.config, args.override);
    const ofLoneHost = count > 1 ? loneHostOverrides(config) : [];
    const nodes = nodesOf(context, args, count, [
      ...ofLoneHost,
      ...(args.divideQuotas ? [`quota.divisor=${count}`] : []),
    ]);
    const first = nodes[0]!;
    refuseRoot(context, first);
    const login = args.resize ? await hostLogin(caller, first, args.commandConfig) : undefined;
    refuseRunning(context, first, formattedNodes(context, args));
    if (count > 1) refuseRootsOfDisks(context, first.config);
    writeHostNote(context, first, formatNodes(context, nodes, { foundsCluster: args.format }));
    const lock = context.runtime.disk.lockSync(supervisorLockOf(first));
    context.print(
      `Starting ${count} ${count === 1 ? 'broker' : 'brokers'}; clients: ${bootstrapServers(nodes)}`,
    );
    for (const { key, total, share } of sharesOf(config, count)) {
      context.print(`Each broker gets its part of ${key}=${total}: ${share}`);
    }
    if (args.divideQuotas) context.print(`Each broker allows 1/${count} of the quotas of a client`);
    for (const each of ofLoneHost) context.print(`Each broker gets ${each}: all replicas are on one machine`);
    const surplus = formattedNodes(context, args).filter(node => node.config.nodeId >= config.nodeId + count);
    const { supervisor, ended } = superviseHost(context, nodes, {
      restartsAll: true,
      sharers: count,
      logLevel: args.logLevel,
      output: hostOutput(plain, logFormat),
    });
    runBeside(
      context,
      nodes.map(node => node.config),
      args,
    );
    if (login !== undefined) {
      resizeHost(context, supervisor, { nodes, surplus }, { ...args, login }).then(
        () => context.print('The host has its new size'),
        (error: Error) =>
          context.complain(
            `--resize has not finished, and the brokers go on; start with it again later: ${error.message}`,
          ),
      );
    } else {
      for (const { config } of surplus.filter(node => hasReplicas(context, node))) {
        context.complain(
          `Broker ${config.nodeId} is not started, and its replicas in ${config.logDirs.join()} are offline. ` +
            'Start with more --brokers, or with --resize to move them to the others',
        );
      }
    }
    return ended.finally(() => lock.release());
  },
});

const restart = command({
  usage: 'restart',
  summary: 'restart the brokers of this machine one after the other, each when the one before is in sync',
  options: {
    ...HOST_OPTIONS,
    rolling: {
      type: 'boolean',
      default: true,
      describe: 'Restart one broker at a time, which is the only mode',
    },
  },
  async run(context, args) {
    checkTimeout(args);
    if (!args.rolling)
      throw new ToolError("--no-rolling: to restart all at once, stop 'odradek host start' and run it again");
    const { nodes, login } = await reachHost(context, args);
    await restartInTurn(context, nodes, { ...args, login });
    return 0;
  },
});

const status = command({
  usage: 'status',
  summary: 'show which brokers of this machine run, in which version, and whether they are in sync',
  options: {
    ...FILE_OPTIONS,
    ...CLIENT_OPTIONS,
    json: { type: 'boolean', default: false, describe: 'Print JSON' },
  },
  async run(context, args) {
    const { nodes, login } = await reachHost(context, args);
    return await printHostStatus(context, nodes, { ...args, login });
  },
});

const stop = command({
  usage: 'stop',
  summary: "stop 'odradek host start' and its brokers, one after the other",
  options: {
    ...FILE_OPTIONS,
    timeout: { type: 'number', default: 300, describe: 'Seconds to wait for the end of each process' },
  },
  async run(context, args) {
    checkTimeout(args);
    const nodes = existingNodes(...inHostDirectory(context, args));
    const stopOne = (pid: number | undefined, signal: NodeJS.Signals): Promise<number> =>
      stopProcesses(context, pid === undefined ? [] : [pid], signal, args.timeout);
    // A second SIGTERM would make a supervisor that is stopping kill its brokers.
    let stopped = await stopOne(supervisorOf(context, nodes[0]!), 'SIGHUP');
    for (const node of nodes.toReversed()) stopped += await stopOne(processOf(context, node), 'SIGTERM');
    if (stopped === 0) throw new ToolError('none of the brokers runs');
    return 0;
  },
});

export const HOST_COMMANDS: readonly Command[] = [start, restart, status, stop];

function checkTimeout({ timeout }: { readonly timeout: number }): void {
  if (!(timeout > 0)) throw new ToolError('--timeout: it must be a number of seconds');
}

/** The bootstrap servers for clients: the addresses that the brokers share, or else each broker's own. */
function bootstrapServers(nodes: readonly SupervisedNode[]): string {
  const [first] = nodes;
  const { bootstrapListeners, advertisedListeners } = first!.config;
  const shared = bootstrapListeners.map(({ listenerName, port }) => {
    const host = advertisedListeners.find(each => each.listenerName === listenerName)!.host;
    return formatHostAndPort({ host, port });
  });
  return shared.length > 0 ? shared.join() : addressesOf(nodes);
}

type ClientArguments = HostFile & { readonly commandConfig: string | undefined };

async function reachHost(
  context: ToolContext,
  args: ClientArguments,
): Promise<{ nodes: SupervisedNode[]; login: HostLogin }> {
  const nodes = existingNodes(...inHostDirectory(context, args));
  return { nodes, login: await hostLogin(context, nodes[0]!, args.commandConfig) };
}

/** The brokers that have run from a configuration; at least one. */
function existingNodes(context: ToolContext, file: HostFile): SupervisedNode[] {
  const nodes = formattedNodes(context, file);
  if (nodes.length > 0) return nodes;
  const { metadataLogDir } = loadConfig(context, file.config, file.override).config;
  throw new ToolError(
    `${file.config}: no broker has run from it in ${metadataLogDir}. Use the working directory and the --override ` +
      "options of 'odradek host start'",
  );
}

function refuseRunning(context: ToolContext, first: SupervisedNode, nodes: readonly SupervisedNode[]): void {
  const advice = `end it with 'odradek host stop -c ${first.path}' first`;
  const supervisor = supervisorOf(context, first);
  if (supervisor !== undefined)
    throw new TemporaryError(`the host runs already as process ${supervisor}: ${advice}`);
  for (const node of nodes) {
    const pid = processOf(context, node);
    if (pid !== undefined)
      throw new TemporaryError(`broker ${node.config.nodeId} still runs as process ${pid}: ${advice}`);
  }
}

/** Refuses a log directory that is a mount point: the other brokers' directories beside it would be on another disk. */
function refuseRootsOfDisks({ runtime: { disk } }: ToolContext, config: KafkaConfig): void {
  for (const directory of config.logDirs) {
    if (disk.statSync(directory) === undefined) continue;
    if (disk.spaceSync(directory).totalBytes === disk.spaceSync(dirname(directory)).totalBytes) continue;
    throw new ToolError(
      `${directory} is a disk of its own, and the data of the other brokers would be beside it, on another one. ` +
        `Stop the broker, move what is in it to ${directory}/node-${config.nodeId}, and name that in log.dirs`,
    );
  }
}
