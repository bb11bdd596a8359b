import { availableParallelism } from 'node:os';
import { dirname } from 'node:path';
import type { KafkaConfig } from '../../config/kafka-config.ts';
import { formatHostAndPort } from '../../config/listeners.ts';
import { readMetaProperties } from '../../log/directories/meta-properties.ts';
import { checkLimits, MOVE_OPTIONS } from '../admin/move-limits.ts';
import { type Command, command } from '../command/command.ts';
import { loadConfig } from '../configuration-files.ts';
import { formatNodes } from '../format-nodes.ts';
import { NodeSupervisor, type SupervisedNode } from '../node-supervisor.ts';
import { type ToolContext, ToolError } from '../tool-context.ts';
import { addressesOf, type HostAccess, hasReplicas } from './host-nodes.ts';
import { HostPlanError, metadataDirectoryOf, planHost } from './host-plan.ts';
import { resizeHost } from './host-resize.ts';
import { sharesOf } from './host-shares.ts';
import { restartInTurn } from './rolling-restart.ts';

const HOST_OPTIONS = {
  config: {
    alias: 'c',
    type: 'string',
    demandOption: true,
    describe: 'The configuration file of the first broker, from which those of the others follow',
  },
  'command-config': {
    type: 'string',
    describe: "Properties file of Kafka's clients, for brokers with TLS or logins",
  },
  timeout: { type: 'number', default: 300, describe: 'Seconds to wait for one broker to be in sync' },
} as const;

const start = command({
  usage: 'start',
  summary: 'run a broker for each core of this machine, all from one configuration',
  options: {
    ...HOST_OPTIONS,
    brokers: {
      type: 'string',
      default: 'auto',
      describe: 'How many brokers; auto: as many as there are cores',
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
    ...MOVE_OPTIONS,
  },
  async run(context, args) {
    const count = args.brokers === 'auto' ? availableParallelism() : Number(args.brokers);
    if (!Number.isSafeInteger(count) || count < 1 || count > 1_000)
      throw new ToolError('--brokers: it must be auto, or a whole number from 1 to 1000');
    checkTimeout(args);
    checkLimits(args);
    const nodes = nodesOf(context, args.config, count, args.divideQuotas ? [`quota.divisor=${count}`] : []);
    if (count > 1) refuseRootsOfDisks(context, nodes[0]!.config);
    formatNodes(context, nodes);
    context.print(
      `Starting ${count} ${count === 1 ? 'broker' : 'brokers'}; clients: ${bootstrapServers(nodes)}`,
    );
    for (const { key, total, share } of sharesOf(loadConfig(context, args.config).config, count)) {
      context.print(`Each broker gets its part of ${key}=${total}: ${share}`);
    }
    if (args.divideQuotas) context.print(`Each broker allows 1/${count} of the quotas of a client`);
    const surplus = formattedNodes(context, args.config).slice(count);
    const supervisor = new NodeSupervisor(context, nodes, { restartsAll: true, sharers: count });
    if (args.resize) {
      resizeHost(context, supervisor, { nodes, surplus }, args).then(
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
    return supervisor.ended();
  },
});

const restart = command({
  usage: 'restart',
  summary: 'restart the brokers of this machine one after the other, each when the one before is in sync',
  options: {
    ...HOST_OPTIONS,
    rolling: { type: 'boolean', default: true, describe: 'One at a time; there is no other way' },
  },
  async run(context, args) {
    checkTimeout(args);
    if (!args.rolling)
      throw new ToolError("--no-rolling: to restart all at once, stop 'odradek host start' and run it again");
    await restartInTurn(context, formattedNodes(context, args.config), args);
    return 0;
  },
});

export const HOST_COMMANDS: readonly Command[] = [start, restart];

function checkTimeout({ timeout }: HostAccess): void {
  if (!(timeout > 0)) throw new ToolError('--timeout: it must be a number of seconds');
}

/** Where clients find the cluster: the addresses that the brokers share; else those of each. */
function bootstrapServers(nodes: readonly SupervisedNode[]): string {
  const [first] = nodes;
  const { bootstrapListeners, advertisedListeners } = first!.config;
  const shared = bootstrapListeners.map(({ listenerName, port }) => {
    const host = advertisedListeners.find(each => each.listenerName === listenerName)!.host;
    return formatHostAndPort({ host, port });
  });
  return shared.length > 0 ? shared.join() : addressesOf(nodes);
}

/** `common` are overrides for all of them. */
function nodesOf(
  context: ToolContext,
  path: string,
  count: number,
  common: readonly string[] = [],
): SupervisedNode[] {
  const { config } = loadConfig(context, path);
  try {
    return planHost(config, count).map(own => {
      const overrides = [...own, ...common];
      return { path, overrides, config: loadConfig(context, path, overrides).config };
    });
  } catch (error) {
    throw error instanceof HostPlanError ? new ToolError(`${path}: ${error.message}`) : error;
  }
}

/** The nodes that have run from a configuration, up to the first that has not. */
function formattedNodes(context: ToolContext, path: string): SupervisedNode[] {
  const { config } = loadConfig(context, path);
  let count = 0;
  while (readMetaProperties(context.runtime.disk, metadataDirectoryOf(config, count)) !== undefined) count++;
  if (count === 0) throw new ToolError(`${path}: no broker has run from it`);
  return nodesOf(context, path, count);
}

/** The directories of the other brokers are beside those of the first: they must be on the same disk. */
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
