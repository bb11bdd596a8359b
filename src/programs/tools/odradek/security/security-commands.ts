import { ToolError } from '../../frame/tool-context.ts';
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
import { type Command, command } from '../../frame/command.ts';

const DIRECTORY_OPTION = {
  alias: 'd',
  type: 'string',
  default: 'secure',
  describe: 'The directory that security init has written',
} as const;

const init = command({
  usage: 'init [configurations..]',
  summary: 'make certificates, an admin user and the configurations of a cluster with TLS and authentication',
  positionals: {
    configurations: {
      type: 'string',
      array: true,
      default: ['config/cluster'] as string[],
      describe:
        'The configurations of the nodes without security: files, or directories of .properties files',
    },
  },
  options: {
    directory: {
      alias: 'd',
      type: 'string',
      default: 'secure',
      describe: 'Where the files are written; none is overwritten',
    },
    running: {
      type: 'boolean',
      default: false,
      describe: 'The cluster already has data on other machines. Local data is detected automatically',
    },
    'port-offset': {
      type: 'number',
      default: 1000,
      describe: 'For a cluster that has data: each TLS port is the plaintext port plus this number',
    },
    json: { type: 'boolean', default: false, describe: 'Print JSON' },
  },
  async run(context, args) {
    const { configurations: sources, directory, running: isRunning, portOffset } = args;
    if (!Number.isInteger(portOffset) || portOffset === 0) {
      throw new ToolError('--port-offset: it must be a whole number other than 0');
    }
    const cluster = initSecurity(context, { sources, directory, isRunning, portOffset });
    if (args.json) context.print(JSON.stringify(securedClusterJson(cluster), null, 2));
    else printSecuredCluster(context, cluster);
    return 0;
  },
});

const users = command({
  usage: 'create-users',
  summary: 'create the users of security init in a cluster that has data already',
  options: { directory: DIRECTORY_OPTION, ...ADMIN_OPTIONS },
  async run(context, args) {
    await withCluster(context, args, client => createUsers(context, client, args.directory));
    return 0;
  },
});

const add = command({
  usage: 'add-node <configuration>',
  summary: 'make the certificate and the configuration of one more node',
  positionals: {
    configuration: {
      type: 'string',
      demandOption: true,
      describe: 'The configuration of the node without security',
    },
  },
  options: { directory: DIRECTORY_OPTION },
  async run(context, { configuration, directory }) {
    await addNode(context, configuration, directory);
    return 0;
  },
});

const renew = command({
  usage: 'renew [nodes..]',
  summary: 'make new certificates for nodes, or a new authority; running nodes reload them',
  positionals: {
    nodes: {
      type: 'number',
      array: true,
      default: [] as number[],
      describe: 'The ids of the nodes; all if left out',
    },
  },
  options: {
    directory: DIRECTORY_OPTION,
    'new-authority': {
      type: 'boolean',
      default: false,
      describe: 'Make a new authority, which is trusted beside the old one',
    },
    'drop-old-authority': {
      type: 'boolean',
      default: false,
      describe: 'Stop trusting the old certificate authority',
    },
  },
  async run(context, args) {
    const { nodes, directory, newAuthority, dropOldAuthority } = args;
    if (newAuthority && dropOldAuthority) {
      throw new ToolError('--new-authority and --drop-old-authority: one after the other');
    }
    if ((newAuthority || dropOldAuthority) && nodes.length > 0) {
      throw new ToolError('the authority is one for all nodes: name none');
    }
    if (newAuthority) await renewAuthority(context, directory);
    else if (dropOldAuthority) await dropOldAuthorities(context, directory);
    else await renewNodes(context, directory, nodes);
    return 0;
  },
});

export const SECURITY_COMMANDS: readonly Command[] = [init, users, add, renew];
