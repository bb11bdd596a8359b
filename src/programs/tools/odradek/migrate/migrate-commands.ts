import { type Command, command } from '../../frame/command.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { READ_OPTIONS } from '../../frame/with-cluster.ts';

const check = command({
  usage: 'check',
  summary: 'say what will work after a move from Apache Kafka, and what to do first; changes nothing',
  options: {
    ...READ_OPTIONS,
    config: { alias: 'c', type: 'string', describe: "A node's server.properties: checks its files too" },
    override: OVERRIDE_OPTION,
  },
  run: async (context, args) => (await import('./check-migration.ts')).checkMigration(context, args),
});

const status = command({
  usage: 'status',
  summary: 'show which node runs which program, and whether the next one may be stopped',
  options: {
    ...READ_OPTIONS,
    'controller-config': {
      type: 'string',
      describe: 'Client properties for controllers that are not brokers; default: --command-config',
    },
    node: { type: 'number', describe: 'The id of the node to stop; default: the next one to move' },
    back: { type: 'boolean', default: false, describe: 'The move goes back to Apache Kafka' },
    wait: { type: 'number', default: 0, describe: 'Seconds to wait until the node may be stopped' },
    'allow-pause': {
      type: 'boolean',
      default: false,
      describe:
        'Accept that partitions or a quorum with too few replicas are interrupted while the node is down',
    },
  },
  run: async (context, args) => (await import('./show-status.ts')).showStatus(context, args),
});

export const MIGRATE_COMMANDS: readonly Command[] = [check, status];
