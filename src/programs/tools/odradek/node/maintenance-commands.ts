import { CONFIGURATION_PATH } from '../../../nodes/layout.ts';
import { type Command, command } from '../../frame/command.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { checkLimits, CROWDING_OPTION, MOVE_OPTIONS } from '../cluster/move-limits.ts';

/** The options of commands that work on this machine's service, and log in as its node does. */
const SERVICE_OPTIONS = {
  'bootstrap-server': {
    alias: 'b',
    type: 'string',
    describe:
      "Bootstrap servers. Default: this machine's node, or the current context for nodes that are named",
  },
  'command-config': {
    type: 'string',
    describe: "Properties file of Kafka's clients, in place of the node's own inter-broker credentials",
  },
  context: { type: 'string', describe: "A cluster and a login by their name: see 'odradek context'" },
  config: {
    alias: 'c',
    type: 'string',
    default: CONFIGURATION_PATH,
    describe: "The file of this machine's service",
  },
  override: OVERRIDE_OPTION,
  timeout: { type: 'number', default: 300, describe: 'Seconds to wait without progress' },
} as const;

const OPTIONS = {
  ...SERVICE_OPTIONS,
  json: { type: 'boolean', default: false, describe: 'Print JSON' },
} as const;

const POSITIONALS = {
  nodes: {
    type: 'string',
    array: true,
    describe: "Ids of nodes, or names of their hosts. Default: the nodes of this machine's service",
  },
} as const;

const load = () => import('./maintain-nodes.ts');

const restart = command({
  usage: 'restart',
  summary: "drain this machine's node, restart its service, wait until it is in sync, and undrain it",
  options: OPTIONS,
  run: async (context, args) => (await load()).restartNode(context, args),
});

const drain = command({
  usage: 'drain [nodes..]',
  summary: 'wait until nodes can be stopped safely, and move their leaderships to other nodes',
  positionals: POSITIONALS,
  options: OPTIONS,
  run: async (context, args) => (await load()).drainNodes(context, args),
});

const undrain = command({
  usage: 'undrain [nodes..]',
  summary: 'wait until drained nodes are in sync, end the drain, and elect them as preferred leaders',
  positionals: POSITIONALS,
  options: {
    ...OPTIONS,
    wait: {
      type: 'boolean',
      default: true,
      describe: 'Wait until the nodes are in sync. Use --no-wait for a node that is down',
    },
  },
  run: async (context, args) => (await load()).undrainNodes(context, args),
});

/** `odradek cluster grow`, which is built around the restart of this machine's node. */
export const growCommand = command({
  usage: 'grow',
  summary:
    'on the first machine, after the others have joined: replicate all topics, and restart with the new settings',
  options: { ...SERVICE_OPTIONS, ...MOVE_OPTIONS, ...CROWDING_OPTION },
  run: async (context, args) =>
    checkLimits(args) && (await import('./grow-cluster.ts')).growCluster(context, args),
});

export const MAINTENANCE_COMMANDS: readonly Command[] = [restart, drain, undrain];
