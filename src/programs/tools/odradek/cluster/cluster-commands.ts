import { checkLimits, CROWDING_OPTION, MOVE_OPTIONS } from './move-limits.ts';
import { rebalance } from './rebalance.ts';
import { startCluster } from './cluster-start.ts';
import { BESIDE_OPTIONS } from '../server/beside-options.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { ADMIN_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';
import { MACHINE_COMMANDS } from './machine-commands.ts';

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
      describe: 'Start another cluster from them, with TLS and authentication; it is kept in data/secure',
    },
    ...BESIDE_OPTIONS,
  },
  run: (context, args) => startCluster(context, args),
});

const status = command({
  usage: 'status',
  summary: 'list the problems of the cluster, worst first, and show its brokers and controllers',
  options: {
    ...ADMIN_OPTIONS,
    json: JSON_OPTION,
    check: {
      type: 'boolean',
      default: false,
      describe: 'List only the problems, and exit with 0 (none), 1 (warning), 2 (critical) or 3 (unknown)',
    },
  },
  run: async (context, args) => (await import('./status.ts')).printStatus(context, args),
});

const rebalanceCommand = command({
  usage: 'rebalance',
  summary: 'even out zones, disks and leaders; shows the plan unless --execute is given',
  options: {
    ...ADMIN_OPTIONS,
    execute: {
      type: 'boolean',
      default: false,
      describe: 'Move the replicas; otherwise only the plan is shown',
    },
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
    ...CROWDING_OPTION,
    'remove-voter': {
      type: 'boolean',
      default: false,
      describe: 'Take it out of the metadata quorum too, if it is a controller',
    },
  },
  async run(context, args) {
    checkLimits(args);
    const { decommission } = await import('./decommission.ts');
    const { HELD_APIS } = await import('../../../diagnosis/health/survey.ts');
    const isEmpty = await withCluster(context, { ...args, separateApis: HELD_APIS }, client =>
      decommission(context, client, args.node, args),
    );
    return isEmpty ? 0 : 1;
  },
});

const STORE_OPTIONS = {
  ...ADMIN_OPTIONS,
  override: OVERRIDE_OPTION,
  force: {
    type: 'boolean',
    default: false,
    describe: 'Take the store over without a check that the original cluster has stopped',
  },
} as const;

const restore = command({
  usage: 'restore <configs..>',
  summary: 'build the data directories of a new cluster from the backup in the store',
  positionals: {
    configs: {
      type: 'string',
      array: true,
      demandOption: true,
      describe: 'The configuration files of all nodes of the new cluster, or a directory of them',
    },
  },
  options: {
    node: {
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe: 'Restore only the node with this id on this machine; may be repeated',
    },
    from: { type: 'string', describe: 'The name of the backup or its cluster id, if the store has several' },
    until: { type: 'string', describe: 'Restore the backup as it was at this time: 2026-01-31T08:00:30Z' },
    'take-over': {
      type: 'boolean',
      default: false,
      describe: 'Let the new cluster write and delete in the store from its first start',
    },
    'skip-damaged': {
      type: 'boolean',
      default: false,
      describe: 'Skip the records of corrupt objects',
    },
    rehearse: {
      type: 'boolean',
      default: false,
      describe: 'Restore into a temporary place, and compare with the running cluster',
    },
    verify: {
      type: 'boolean',
      default: false,
      describe: 'Read and check every remote segment that the restore needs',
    },
    start: {
      type: 'boolean',
      default: false,
      describe: 'With --rehearse: start the restored node on loopback, and read from it',
    },
    json: JSON_OPTION,
    ...STORE_OPTIONS,
  },
  run: async (context, args) => (await import('./restore.ts')).restore(context, args),
});

const takeOver = command({
  usage: 'take-over <configs..>',
  summary: 'make a running cluster that is restored, moved or fenced the owner of its store',
  positionals: {
    configs: {
      type: 'string',
      array: true,
      demandOption: true,
      describe: 'The configuration file of one of its brokers, which names the store',
    },
  },
  options: STORE_OPTIONS,
  run: async (context, args) => (await import('./take-over.ts')).takeOver(context, args),
});

const points = command({
  usage: 'points <configs..>',
  summary: 'list the restore points of the backups in the store, or pin one',
  positionals: {
    configs: {
      type: 'string',
      array: true,
      demandOption: true,
      describe: 'The configuration file of a broker, which names the store',
    },
  },
  options: {
    from: { type: 'string', describe: 'Only the backup with this name or cluster id' },
    pin: { type: 'string', describe: 'Keep the newest point under this label until it is released' },
    until: { type: 'string', describe: 'With --pin: keep the point of this time instead' },
    release: { type: 'string', describe: 'Release the pin with this label' },
    json: JSON_OPTION,
    override: STORE_OPTIONS.override,
  },
  run: async (context, args) => (await import('./points.ts')).points(context, args),
});

const purgeTopic = command({
  usage: 'purge-topic <topic> <configs..>',
  summary: 'free a full store: remove the records of a deleted topic from all restore points',
  positionals: {
    topic: { type: 'string', demandOption: true, describe: 'The name of the deleted topic' },
    configs: {
      type: 'string',
      array: true,
      demandOption: true,
      describe: 'The configuration file of a broker, which names the store and the key',
    },
  },
  options: {
    ...ADMIN_OPTIONS,
    override: OVERRIDE_OPTION,
    execute: { type: 'boolean', default: false, describe: 'Remove the records. This cannot be undone' },
  },
  run: async (context, args) => (await import('./purge-topic.ts')).purgeTopic(context, args),
});

const resumeRetention = command({
  usage: 'resume-retention',
  summary: 'let records and group offsets of a restored cluster expire again',
  options: ADMIN_OPTIONS,
  run: async (context, args) => (await import('./resume-retention.ts')).resume(context, args),
});

export const CLUSTER_COMMANDS: readonly Command[] = [
  ...MACHINE_COMMANDS,
  start,
  status,
  rebalanceCommand,
  decommissionCommand,
  points,
  purgeTopic,
  restore,
  takeOver,
  resumeRetention,
];
