import { command } from '../../frame/command.ts';
import { keyValues, OVERRIDE_OPTION } from '../../frame/key-values.ts';

/* The commands that make the files for the machines of a cluster. They run on a workstation, and ask no node. */

const FOLDER_OPTIONS = {
  directory: { alias: 'd', type: 'string', default: 'secure', describe: "The folder of the cluster's files" },
  json: { type: 'boolean', default: false, describe: 'Print JSON' },
} as const;

const RACKS_OPTION = {
  type: 'string',
  describe: 'The rack or zone of each machine, with commas between them',
} as const;

const HOSTS = {
  hosts: {
    type: 'string',
    array: true,
    demandOption: true,
    describe: 'The names under which clients and the other machines reach the machines',
  },
} as const;

const racksOf = (text: string | undefined): string[] => text?.split(',').map(rack => rack.trim()) ?? [];
const loadWork = () => import('../../../nodes/install/production-cluster.ts');
const loadReport = () => import('./machine-report.ts');

const init = command({
  usage: 'init <hosts..>',
  summary: 'make a bundle for each machine of a new cluster with TLS, logins and ACLs',
  positionals: HOSTS,
  options: {
    backup: {
      type: 'string',
      describe: 'Back up to s3://bucket/prefix, or to a directory that the machines share',
    },
    's3-credentials': {
      type: 'string',
      describe:
        'A file with aws.access.key.id and aws.secret.access.key; without it, the role of each machine',
    },
    racks: RACKS_OPTION,
    override: { ...OVERRIDE_OPTION, describe: 'key=value for all nodes' },
    ...FOLDER_OPTIONS,
  },
  async run(context, { hosts, directory, backup, s3Credentials, racks, override, json }) {
    const overrides = keyValues('--override', override);
    (await loadWork()).initCluster(context, {
      hosts,
      racks: racksOf(racks),
      directory,
      backup,
      s3Credentials,
      overrides,
    });
    (await loadReport()).reportMachines(context, { directory, json, step: 'init', hosts });
    return 0;
  },
});

const add = command({
  usage: 'add <hosts..>',
  summary: 'make the bundles of further machines, which are brokers',
  positionals: HOSTS,
  options: { racks: RACKS_OPTION, ...FOLDER_OPTIONS },
  async run(context, { hosts, directory, racks, json }) {
    (await loadWork()).addMachines(context, { hosts, racks: racksOf(racks), directory });
    (await loadReport()).reportMachines(context, { directory, json, step: 'add', hosts });
    return 0;
  },
});

const bundle = command({
  usage: 'bundle',
  summary: "make the bundles and Prometheus' files anew, after a change of the configurations",
  options: FOLDER_OPTIONS,
  async run(context, { directory, json }) {
    (await loadWork()).writeMachineFiles(context, directory);
    (await loadReport()).reportMachines(context, { directory, json, step: 'bundle' });
    return 0;
  },
});

export const MACHINE_COMMANDS = [init, add, bundle];
