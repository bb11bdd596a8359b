import { join } from 'node:path';
import { hasBackupKey } from '../../../../broker/backup/format/backup-key.ts';
import { formatHostAndPort } from '../../../../common/config/listeners.ts';
import { shellWord } from '../../../../common/runtime/shell-word.ts';
import { alertingIn, PROMETHEUS_FILE, RULES_FILE } from '../../../nodes/install/prometheus-files.ts';
import { twoRackNotes } from '../../../nodes/install/racks.ts';
import { SecuredDirectory } from '../../../nodes/security/secured-directory.ts';
import { ADMIN_FILE } from '../../../nodes/security/secured-files.ts';
import { printJson, printLines, printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { interBrokerListenerOf } from '../../../nodes/node-client.ts';

export interface MachineReport {
  readonly directory: string;
  readonly json: boolean;
  readonly step: 'init' | 'add' | 'add-controllers' | 'bundle';
  /** Default: all nodes. */
  readonly ids?: readonly number[];
}

/** Prints the machines that have got a bundle, the ports to open, and the next commands. */
export function reportMachines(context: ToolContext, { directory, json, step, ids }: MachineReport): void {
  const secured = SecuredDirectory.read(context, directory);
  const { nodes } = secured;
  const machines = nodes
    .filter(({ id }) => ids?.includes(id) ?? true)
    .map(node => {
      const configs = node.machineConfigs() ?? [node.config];
      return {
        host: node.host,
        nodeId: node.id,
        roles: [...node.config.processRoles],
        bundle: node.bundlePath,
        ports: {
          clients: configs.flatMap(({ brokerListeners }) => brokerListeners.map(({ port }) => port)),
          nodes: configs.flatMap(({ listeners }) => listeners.map(({ port }) => port)),
          prometheus: configs.flatMap(({ metricsListener }) => metricsListener?.port ?? []),
        },
      };
    });
  const [admin, prometheus, rules] = [ADMIN_FILE, PROMETHEUS_FILE, RULES_FILE].map(name =>
    join(directory, name),
  );
  const hasBackup = nodes.some(({ config }) => hasBackupKey(config));
  const notes =
    step === 'bundle'
      ? []
      : [...twoRackNotes(nodes.map(({ config }) => config)), ...oneMachineNotes(secured)];
  if (json) {
    printJson(context, { directory, machines, admin, prometheus, rules, hasBackup, notes });
    return;
  }
  printTable(
    context,
    ['machine', 'node', 'roles', 'bundle', 'open to clients', 'to nodes', 'to Prometheus'],
    machines.map(({ host, nodeId, roles, bundle, ports }) => [
      ...[host, nodeId, roles.join(), bundle],
      ...[ports.clients, ports.nodes, ports.prometheus].map(each => each.join()),
    ]),
  );
  const brokers = secured.brokers
    .slice(0, 3)
    .map(({ config }) => formatHostAndPort(interBrokerListenerOf(config)));
  const access = `-b ${brokers.join()} --command-config ${shellWord(admin!)}`;
  const name = nodes[0]!.host;
  const last = {
    init: [
      'Then give the cluster a name on this machine, and look at it:',
      `  odradek context add ${name} ${access}`,
      `  odradek cluster status --context ${name}`,
    ],
    add: ['Then move partitions to the new brokers:', `  odradek cluster rebalance --execute ${access}`],
    'add-controllers': [
      'If the cluster had one machine, then run this there. It replicates all topics, and restarts that node:',
      '  sudo odradek cluster grow',
    ],
    bundle: ['It says what changes, and whether the node needs a restart. With --dry-run it only says so.'],
  }[step];
  printLines(context, [
    '',
    ...notes,
    ...(step === 'init'
      ? [`Keep a copy of ${directory} in a safe place: it has the only keys of the cluster.`]
      : []),
    ...(hasBackup ? [] : ['The cluster has no backup. BACKUP.md says how to turn it on.']),
    `Give ${prometheus} and ${rules} to Prometheus.`,
    ...(alertingIn(secured) === ''
      ? ["Its alerts reach nobody until you run 'odradek cluster bundle --alertmanager HOST:PORT'."]
      : []),
    'Copy each bundle to its machine, install the package there, and run:',
    `  sudo odradek node install ${machines.length === 1 ? machines[0]!.host : 'MACHINE'}.bundle`,
    ...last,
  ]);
}

/** Says what a cluster that depends on one machine can lose. */
function oneMachineNotes({ nodes, controllers }: SecuredDirectory): string[] {
  if (controllers.length !== 1) return [];
  const { host, config } = controllers[0]!;
  if (nodes.length > 1)
    return [
      `The cluster still needs ${host}, which has its only controller. 'odradek cluster add --controllers' adds more.`,
    ];
  return [
    'With one machine, clients wait during each restart, and only a backup survives the loss of the disk.',
    ...(config.string('log.durability') === 'page-cache'
      ? ['With log.durability=page-cache, a power cut loses acknowledged records.']
      : []),
  ];
}
