import { resolve } from 'node:path';
import { timeText } from '../../../../common/base/text/time-text.ts';
import type { RecoverySummary } from '../../../nodes/recovery/recovery-plan.ts';
import { command } from '../../frame/command.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { printJson, printLines, printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';

export const NODE_OPTIONS = {
  config: { alias: 'c', type: 'string', demandOption: true, describe: 'The configuration file of this node' },
  override: OVERRIDE_OPTION,
} as const;
const FOLDER = {
  folder: { type: 'string', demandOption: true, describe: 'The folder with the saved nodes' },
} as const;
const PARTITIONS_SHOWN = 20;

export const save = command({
  usage: 'save <folder>',
  summary: "copy the metadata of a stopped node into a folder, for 'quorum recover'",
  positionals: FOLDER,
  options: NODE_OPTIONS,
  async run(context, args) {
    const { loadConfig } = await import('../../../nodes/configuration-files.ts');
    const { saveNode } = await import('../../../nodes/recovery/saved-node.ts');
    const { config } = loadConfig(context, args.config, args.override);
    const node = saveNode(context.runtime.disk, config, resolve(context.workingDirectory, args.folder));
    context.print(`Saved node ${node.nodeId} of the cluster ${node.clusterId} in ${args.folder}`);
    return 0;
  },
});

export const recover = command({
  usage: 'recover <folder>',
  summary: 'make a new quorum from the saved nodes, after most voters are lost for good',
  positionals: FOLDER,
  options: {
    ...NODE_OPTIONS,
    execute: {
      type: 'boolean',
      default: false,
      describe: 'Change this node; without it, only show the plan',
    },
    json: { type: 'boolean', default: false, describe: 'Print JSON' },
  },
  async run(context, args) {
    const { loadConfig } = await import('../../../nodes/configuration-files.ts');
    const { readSavedNodes } = await import('../../../nodes/recovery/saved-node.ts');
    const { planRecovery, summaryOf } = await import('../../../nodes/recovery/recovery-plan.ts');
    const { recoverNode } = await import('../../../nodes/recovery/recover-node.ts');
    const { disk } = context.runtime;
    const { config } = loadConfig(context, args.config, args.override);
    const nodes = readSavedNodes(disk, resolve(context.workingDirectory, args.folder));
    const plan = planRecovery(
      nodes,
      config.quorumVoters.map(({ nodeId }) => nodeId),
    );
    const summary = summaryOf(plan);
    if (!args.json) printSummary(context, summary);
    const backup = args.execute ? recoverNode(disk, config, plan) : null;
    if (args.json) printJson(context, { ...summary, backup });
    else if (backup === null)
      context.print('Nothing was changed. Run this with --execute on every saved node.');
    else context.print(`Recovered node ${config.nodeId}. Its old metadata is kept in ${backup}`);
    return summary.partitionsAtRisk.length > 0 ? INCOMPLETE : 0;
  },
});

function printSummary(context: ToolContext, summary: RecoverySummary): void {
  const { nodes, sourceNodeId, lastRecordMs, clusterId, voters, lostBrokers, partitionsAtRisk } = summary;
  printTable(
    context,
    ['node', 'roles', 'epoch', 'end offset', 'metadata'],
    nodes.map(({ id, roles, epoch, endOffset, metadata }) => [
      id,
      roles.join(','),
      epoch,
      `${endOffset}`,
      metadata,
    ]),
  );
  const lines = [
    '',
    `Every node gets the metadata of node ${sourceNodeId}. The voters are ${voters.join(', ')}.`,
    `The new cluster id is ${clusterId}. It must be the same on every node.`,
    `Changes to topics, configurations, users and ACLs after ${timeText(lastRecordMs)} may be lost.`,
    "A backup may have newer metadata and records. If the cluster has one, check it with 'odradek cluster points'.",
  ];
  if (lostBrokers.length > 0) {
    lines.push(
      `These brokers count as lost: ${lostBrokers.join(', ')}. If one still has its data, save it too.`,
    );
  }
  const warn = (partitions: typeof partitionsAtRisk, what: string): void => {
    const internalLast = (a: string, b: string): number =>
      Number(a.startsWith('__')) - Number(b.startsWith('__'));
    const names = partitions
      .map(({ name }) => name)
      .sort(internalLast)
      .slice(0, PARTITIONS_SHOWN);
    const more =
      partitions.length > names.length ? ` and ${partitions.length - names.length} more (see --json)` : '';
    if (names.length > 0) lines.push(`${what}: ${names.join(', ')}${more}`);
  };
  warn(
    partitionsAtRisk.filter(({ leader }) => leader !== null),
    'A replica that was not in sync will lead these partitions, so their newest records may be lost',
  );
  warn(
    partitionsAtRisk.filter(({ leader }) => leader === null),
    'No replica of these partitions has survived',
  );
  printLines(context, [...lines, '']);
}
