import type { Argv } from 'yargs';
import type { ClusterClient } from '../../../client/cluster/cluster-client.ts';
import { decommission } from './decommission.ts';
import { checkLimits, MOVE_OPTIONS } from './move-limits.ts';
import { rebalance } from './rebalance.ts';
import { printStatus } from './status.ts';
import { startCluster } from './cluster-start.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { ADMIN_OPTIONS, type AdminArguments, withCluster } from '../../frame/with-cluster.ts';

const JSON_OPTION = { type: 'boolean', default: false, describe: 'Print JSON' } as const;

/** `odradek cluster start|status|rebalance|decommission`. */
export function clusterCommand(yargs: Argv, context: ToolContext, done: (exitCode: number) => void): Argv {
  const ask = async (
    cluster: AdminArguments,
    run: (client: ClusterClient) => Promise<void>,
  ): Promise<void> => {
    await withCluster(context, cluster, run);
    done(0);
  };
  return yargs
    .command(
      'start [directory]',
      'start the nodes of a directory of configurations on this machine, one process each',
      args =>
        args
          .positional('directory', {
            type: 'string',
            default: 'config/cluster',
            describe: 'Holds a .properties file for each node',
          })
          .option('secure', {
            type: 'boolean',
            default: false,
            describe: 'Start another cluster from them, with TLS and logins; it is kept in data/secure',
          }),
      args => startCluster(context, args, done),
    )
    .command(
      'status',
      'show brokers, racks, controllers, leaders and replicas that are not in sync',
      args => args.options(ADMIN_OPTIONS).option('json', JSON_OPTION),
      args => ask(args, client => printStatus(context, client, args.json)),
    )
    .command(
      'rebalance',
      'plan how replicas and leaders are spread evenly, and move them if that is wanted',
      args =>
        args
          .options(ADMIN_OPTIONS)
          .option('execute', {
            type: 'boolean',
            default: false,
            describe: 'Move; otherwise only the plan is shown',
          })
          .option('json', JSON_OPTION)
          .options(MOVE_OPTIONS)
          .check(checkLimits),
      args => ask(args, client => rebalance(context, client, args)),
    )
    .command(
      'decommission <node>',
      'move everything off a broker, then take it out of the cluster',
      args =>
        args
          .positional('node', { type: 'number', demandOption: true, describe: 'The id of the broker' })
          .options(ADMIN_OPTIONS)
          .options(MOVE_OPTIONS)
          .option('remove-voter', {
            type: 'boolean',
            default: false,
            describe: 'Take it out of the metadata quorum too, if it is a controller',
          })
          .check(checkLimits),
      args => ask(args, client => decommission(context, client, args.node, args)),
    )
    .demandCommand(1, 'a subcommand is needed: start, status, rebalance or decommission')
    .strict();
}
