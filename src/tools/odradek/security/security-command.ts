import type { Argv } from 'yargs';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { ADMIN_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { addNode } from '../../../nodes/security/add-node.ts';
import { createUsers } from './create-users.ts';
import {
  dropOldAuthorities,
  renewAuthority,
  renewNodes,
} from '../../../nodes/security/renew-certificates.ts';
import { initSecurity } from '../../../nodes/security/security-init.ts';
import { printSecuredCluster, securedClusterJson } from './secured-cluster-report.ts';

const DIRECTORY_OPTION = {
  alias: 'd',
  type: 'string',
  default: 'secure',
  describe: 'The directory that security init has written',
} as const;

/** `odradek security init|create-users|add-node|renew`. */
export function securityCommand(yargs: Argv, context: ToolContext, done: (exitCode: number) => void): Argv {
  return yargs
    .command(
      'init [configurations..]',
      'make certificates, an admin user and the configurations of a cluster with TLS and logins',
      args =>
        args
          .positional('configurations', {
            type: 'string',
            array: true,
            default: ['config/cluster'],
            describe:
              'The configurations of the nodes without security: files, or directories of .properties files',
          })
          .option('directory', {
            alias: 'd',
            type: 'string',
            default: 'secure',
            describe: 'Where the files are written; none is overwritten',
          })
          .option('running', {
            type: 'boolean',
            default: false,
            describe: 'The cluster has data already, on other machines; on this one it is noticed',
          })
          .option('port-offset', {
            type: 'number',
            default: 1000,
            describe: 'For a cluster that has data: TLS is at the port of each listener and so much more',
          })
          .option('json', { type: 'boolean', default: false, describe: 'Print JSON' }),
      args => {
        const { configurations: sources, directory, running: isRunning, portOffset } = args;
        if (!Number.isInteger(portOffset) || portOffset === 0) {
          throw new ToolError('--port-offset: it must be a whole number other than 0');
        }
        const cluster = initSecurity(context, { sources, directory, isRunning, portOffset });
        if (args.json) context.print(JSON.stringify(securedClusterJson(cluster), null, 2));
        else printSecuredCluster(context, cluster);
        done(0);
      },
    )
    .command(
      'create-users',
      'create the users of security init in a cluster that has data already',
      args => args.option('directory', DIRECTORY_OPTION).options(ADMIN_OPTIONS),
      async args => {
        await withCluster(context, args, client => createUsers(context, client, args.directory));
        done(0);
      },
    )
    .command(
      'add-node <configuration>',
      'make the certificate and the configuration of one more node',
      args =>
        args
          .positional('configuration', {
            type: 'string',
            demandOption: true,
            describe: 'The configuration of the node without security',
          })
          .option('directory', DIRECTORY_OPTION),
      args => {
        addNode(context, args.configuration, args.directory);
        done(0);
      },
    )
    .command(
      'renew [nodes..]',
      'make new certificates for nodes, or a new authority; running nodes take them over',
      args =>
        args
          .positional('nodes', {
            type: 'number',
            array: true,
            default: [] as number[],
            describe: 'The ids of the nodes; all if left out',
          })
          .option('directory', DIRECTORY_OPTION)
          .option('new-authority', {
            type: 'boolean',
            default: false,
            describe: 'Make a new authority, which is trusted beside the old one',
          })
          .option('drop-old-authority', {
            type: 'boolean',
            default: false,
            describe: 'End the trust in the old authority',
          }),
      args => {
        const { nodes, directory, newAuthority, dropOldAuthority } = args;
        if (newAuthority && dropOldAuthority) {
          throw new ToolError('--new-authority and --drop-old-authority: one after the other');
        }
        if ((newAuthority || dropOldAuthority) && nodes.length > 0) {
          throw new ToolError('the authority is one for all nodes: name none');
        }
        if (newAuthority) renewAuthority(context, directory);
        else if (dropOldAuthority) dropOldAuthorities(context, directory);
        else renewNodes(context, directory, nodes);
        done(0);
      },
    )
    .demandCommand(1, 'a subcommand is needed: init, create-users, add-node or renew')
    .strict();
}
