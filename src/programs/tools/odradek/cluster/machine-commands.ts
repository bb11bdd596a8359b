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

const ALERTMANAGER_OPTION = {
  type: 'string',
  describe:
    'host:port of the Alertmanager to which Prometheus sends alerts; several with commas between them',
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
    alertmanager: ALERTMANAGER_OPTION,
    override: { ...OVERRIDE_OPTION, describe: 'key=value for all nodes' },
    ...FOLDER_OPTIONS,
  },
  async run(context, { hosts, directory, backup, s3Credentials, racks, alertmanager, override, json }) {
    const overrides = keyValues('--override', override);
    await (await loadWork()).initCluster(context, {
      hosts,
      racks: racksOf(racks),
      directory,
      backup,
      s3Credentials,
      alertmanager,
      overrides,
    });
    (await loadReport()).reportMachines(context, { directory, json, step: 'init' });
    return 0;
  },
});

const add = command({
  usage: 'add <hosts..>',
  summary: 'make the bundles of further machines',
  positionals: HOSTS,
  options: {
    racks: RACKS_OPTION,
    controllers: {
      type: 'boolean',
      default: false,
      describe: 'The new brokers are controllers too, as on the way from one machine to three',
    },
    override: {
      ...OVERRIDE_OPTION,
      describe: 'key=value for the new nodes; {host} in the value is the name of each',
    },
    ...FOLDER_OPTIONS,
  },
  async run(context, { hosts, directory, racks, controllers, override, json }) {
    const { addMachines } = await import('../../../nodes/install/add-machines.ts');
    const overrides = keyValues('--override', override);
    const ids = await addMachines(context, {
      hosts,
      racks: racksOf(racks),
      directory,
      controllers,
      overrides,
    });
    const report = controllers ? ({ step: 'add-controllers' } as const) : ({ step: 'add', ids } as const);
    (await loadReport()).reportMachines(context, { directory, json, ...report });
    return 0;
  },
});

const bundle = command({
  usage: 'bundle',
  summary: "check the folder after a change, and make the bundles and Prometheus' files anew",
  options: { alertmanager: ALERTMANAGER_OPTION, ...FOLDER_OPTIONS },
  async run(context, { alertmanager, directory, json }) {
    const { SecuredDirectory } = await import('../../../nodes/security/secured-directory.ts');
    await (await loadWork()).writeMachineFiles(SecuredDirectory.read(context, directory), alertmanager);
    (await loadReport()).reportMachines(context, { directory, json, step: 'bundle' });
    return 0;
  },
});

export const MACHINE_COMMANDS = [init, add, bundle];
