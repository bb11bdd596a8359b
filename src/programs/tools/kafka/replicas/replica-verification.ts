import { listPartitions } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { LATEST, positionsAt } from '../../../../common/client/cluster/list-offsets.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import {
  type ComparedPartition,
  ReplicaComparison,
  type ReplicaFinding,
} from '../../../../common/client/consumer/replica-comparison.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { CONNECTION_OPTIONS } from '../common/common-options.ts';
import { timeFormat } from '../common/java-text.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import { type ParsedOptions, UsageError } from '../common/option-parser.ts';
import { nameFilter } from '../common/topic-filter.ts';

const OPTIONS = {
  'broker-list': CONNECTION_OPTIONS['bootstrap-server'],
  'command-config': CONNECTION_OPTIONS['command-config'],
  'topics-include': { argument: 'regex', describe: 'The topics to compare. Default: all.' },
  time: {
    argument: 'timestamp',
    describe: 'Where to begin: a time in ms, -2 for the start. Default: -1, the end.',
  },
  'fetch-size': { argument: 'bytes', describe: 'The most to read of a replica at a time. Default: 1048576.' },
  'max-wait-ms': { argument: 'ms', describe: 'How long a fetch waits for records. Default: 1000.' },
  'report-interval-ms': { argument: 'ms', describe: 'How often the largest lag is printed. Default: 30000.' },
} as const;

const timeText = timeFormat('yyyy-MM-dd HH:mm:ss,SSS');

/** `kafka-replica-verification.sh` */
export const replicaVerificationTool = kafkaTool({
  about: 'Compares the replicas of topics, until it is interrupted',
  options: OPTIONS,
  async run(context, options) {
    options.require('broker-list');
    const fetchBytes = options.integer('fetch-size') ?? 1024 * 1024;
    const maxWaitMs = options.integer('max-wait-ms', 3_600_000) ?? 1000;
    if (fetchBytes <= 0 || maxWaitMs < 0)
      throw new UsageError('--fetch-size must be positive, and --max-wait-ms must not be negative.');
    const periodMs = options.integer('report-interval-ms', Number.MAX_SAFE_INTEGER) ?? 30_000;
    const connection = {
      bootstrapServer: options.value('broker-list')!,
      commandConfig: options.value('command-config'),
    };
    const { clock } = context.runtime;
    let isOver = false;
    streamsOf(context).onInterrupt(() => {
      isOver = true;
    });
    return await withClient(context, connection, async client => {
      const partitions = await partitionsOf(client, options);
      const comparison = new ReplicaComparison(client, partitions, { fetchBytes, maxWaitMs });
      report(context, 'verification process is started');
      let reportedMs = clock.monotonicMs();
      let warned = new Set<string>();
      let hasFaults = false;
      while (!isOver) {
        const findings = await comparison.next();
        const warnings = new Set<string>();
        for (const finding of findings) {
          if (finding.kind === 'offset' || finding.kind === 'checksum') report(context, textOf(finding));
          else warnings.add(textOf(finding));
          if (finding.kind === 'offset') return 1;
          if (finding.kind !== 'unreadable') hasFaults = true;
        }
        for (const text of warnings) if (!warned.has(text)) context.complain(`WARN ${text}`);
        warned = warnings;
        if (clock.monotonicMs() - reportedMs <= periodMs) continue;
        reportedMs = clock.monotonicMs();
        const { lag, partition, offset } = comparison.largestLag;
        const place = `for partition ${partition} at offset ${offset}`;
        report(context, `max lag is ${lag ?? 'unknown'} ${place} among ${partitions.length} partitions`);
      }
      const { unfinished } = comparison;
      if (unfinished.length > 0) {
        const share = `${unfinished.length} of ${partitions.length} partitions, such as ${unfinished[0]}`;
        context.complain(`WARN stopped too early: records of ${share}, are not compared`);
      }
      // A warning of the last round names a partition that is not compared to its end.
      return hasFaults || warned.size > 0 || unfinished.length > 0 ? 1 : 0;
    });
  },
});

async function partitionsOf(
  client: ClusterClient,
  options: ParsedOptions<keyof typeof OPTIONS>,
): Promise<ComparedPartition[]> {
  const isWanted = nameFilter(options.value('topics-include') ?? '.*');
  const timestamp = options.integer('time', Number.MAX_SAFE_INTEGER) ?? LATEST;
  const wanted = (await listPartitions(client)).filter(({ topic }) => isWanted(topic));
  if (wanted.length === 0)
    throw new ToolError('No topics found: there is none, or --topics-include matches none.');
  const replicas = new Map(wanted.map(each => [partitionKey(each.topic, each.partition), each.replicas]));
  return (await positionsAt(client, wanted, timestamp)).map(each => ({
    ...each,
    replicas: replicas.get(partitionKey(each.topic, each.partition))!.toSorted((a, b) => a - b),
  }));
}

function report(context: ToolContext, text: string): void {
  context.print(`${timeText(context.runtime.clock.wallMs())}: ${text}`);
}

function textOf(finding: ReplicaFinding): string {
  const partition = `partition ${finding.partition}`;
  if (finding.kind === 'unreadable')
    return `${partition} is not compared while replica ${finding.replica} cannot be read: ${finding.reason}`;
  if (finding.kind === 'corrupt') {
    const { replica, lastOffset } = finding.batch;
    return `${partition}: replica ${replica} has a corrupt batch at offset ${lastOffset}`;
  }
  const { first, other } = finding;
  return finding.kind === 'offset'
    ? `${partition}: replica ${first.replica}'s offset ${first.lastOffset} doesn't match ` +
        `replica ${other.replica}'s offset ${other.lastOffset}`
    : `${partition} has unmatched checksum at offset ${other.lastOffset}; ` +
        `replica ${first.replica}'s checksum ${first.crc}; replica ${other.replica}'s checksum ${other.crc}`;
}
