import { decommission } from './decommission.ts';
import { checkLimits, MOVE_OPTIONS } from './move-limits.ts';
import { rebalance } from './rebalance.ts';
import { printStatus } from './status.ts';
import { startCluster } from './cluster-start.ts';
import { ADMIN_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';

const JSON_OPTION = { type: 'boolean', default: false, describe: 'Print JSON' } as const;

const start = command({
  usage: 'start [directory]',
  summary: 'start the nodes of a directory of configurations on this machine, one process each',
  positionals: {
    directory: {
      type: 'string',
      default: 'config/cluster',
      describe: 'Holds a .properties file for each node',
    },
  },
  options: {
    secure: {
      type: 'boolean',
      default: false,
      describe: 'Start another cluster from them, with TLS and logins; it is kept in data/secure',
    },
  },
  run: (context, args) => startCluster(context, args),
});

const status = command({
  usage: 'status',
  summary: 'show brokers, racks, controllers, leaders and replicas that are not in sync',
  options: { ...ADMIN_OPTIONS, json: JSON_OPTION },
  async run(context, args) {
    await withCluster(context, args, client => printStatus(context, client, args.json));
    return 0;
  },
});

const rebalanceCommand = command({
  usage: 'rebalance',
  summary: 'plan how replicas and leaders are spread evenly, and move them if that is wanted',
  options: {
    ...ADMIN_OPTIONS,
    execute: { type: 'boolean', default: false, describe: 'Move; otherwise only the plan is shown' },
    json: JSON_OPTION,
    ...MOVE_OPTIONS,
  },
  async run(context, args) {
    checkLimits(args);
    await withCluster(context, args, client => rebalance(context, client, args));
    return 0;
  },
});

const decommissionCommand = command({
  usage: 'decommission <node>',
  summary: 'move everything off a broker, then take it out of the cluster',
  positionals: { node: { type: 'number', demandOption: true, describe: 'The id of the broker' } },
  options: {
    ...ADMIN_OPTIONS,
    ...MOVE_OPTIONS,
    'remove-voter': {
      type: 'boolean',
      default: false,
      describe: 'Take it out of the metadata quorum too, if it is a controller',
    },
  },
  async run(context, args) {
    checkLimits(args);
    await withCluster(context, args, client => decommission(context, client, args.node, args));
    return 0;
  },
});

export const CLUSTER_COMMANDS: readonly Command[] = [start, status, rebalanceCommand, decommissionCommand];
