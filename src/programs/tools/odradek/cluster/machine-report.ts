import { join } from 'node:path';
import { hasBackupKey } from '../../../../broker/backup/format/backup-key.ts';
import { formatHostAndPort } from '../../../../common/config/listeners.ts';
import { shellWord } from '../../../../common/runtime/shell-word.ts';
import { PROMETHEUS_FILE, RULES_FILE } from '../../../nodes/install/prometheus-files.ts';
import { twoRackNotes } from '../../../nodes/install/racks.ts';
import { bundlePathOf, hostOf } from '../../../nodes/security/bundle.ts';
import { SecuredDirectory } from '../../../nodes/security/secured-directory.ts';
import { ADMIN_FILE } from '../../../nodes/security/secured-files.ts';
import { printJson, printLines, printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

export interface MachineReport {
  readonly directory: string;
  readonly json: boolean;
  readonly step: 'init' | 'add' | 'bundle';
  /** Default: all machines. */
  readonly hosts?: readonly string[];
}

/** Prints the machines that have got a bundle, the ports to open, and the next commands. */
export function reportMachines(context: ToolContext, { directory, json, step, hosts }: MachineReport): void {
  const nodes = new SecuredDirectory(context, directory).nodes();
  const machines = nodes
    .filter(({ config }) => hosts?.some(host => host.toLowerCase() === hostOf(config)) ?? true)
    .map(({ id, config }) => ({
      host: hostOf(config),
      nodeId: id,
      roles: [...config.processRoles],
      bundle: bundlePathOf(directory, config),
      ports: {
        clients: config.brokerListeners.map(({ port }) => port),
        nodes: config.listeners.map(({ port }) => port),
        prometheus: config.metricsListener === undefined ? [] : [config.metricsListener.port],
      },
    }));
  const [admin, prometheus, rules] = [ADMIN_FILE, PROMETHEUS_FILE, RULES_FILE].map(name =>
    join(directory, name),
  );
  const hasBackup = nodes.some(({ config }) => hasBackupKey(config));
  const notes = step === 'bundle' ? [] : twoRackNotes(nodes.map(({ config }) => config));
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
  const broker = nodes.flatMap(({ config }) => config.advertisedListeners).map(formatHostAndPort)[0];
  const access = `-b ${broker} --command-config ${shellWord(admin!)}`;
  const last = {
    init: ['Then look at the cluster:', `  odradek cluster status ${access}`],
    add: ['Then move partitions to the new brokers:', `  odradek cluster rebalance --execute ${access}`],
    bundle: [],
  }[step];
  printLines(context, [
    '',
    ...notes,
    ...(step === 'init'
      ? [`Keep a copy of ${directory} in a safe place: it has the only keys of the cluster.`]
      : []),
    ...(hasBackup ? [] : ['The cluster has no backup. BACKUP.md says how to turn it on.']),
    `Give ${prometheus} and ${rules} to Prometheus.`,
    'Copy each bundle to its machine, install the package there, and run:',
    `  sudo odradek node install ${machines.length === 1 ? machines[0]!.host : 'MACHINE'}.bundle`,
    ...last,
  ]);
}
