import { withClient } from '../../frame/with-cluster.ts';
import { consumeInGroup } from '../../../../common/client/consumer/consume-loop.ts';
import type { ReadRecord } from '../../../../common/client/consumer/fetched-records.ts';
import { EARLIEST, LATEST } from '../../../../common/client/cluster/list-offsets.ts';
import { outputFailure, streamsOf } from '../../frame/process-streams.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { kafkaCommand, type PlainTool } from '../common/command-tool.ts';
import { withoutEffect } from '../common/option-parser.ts';
import { eventLine, eventPrinter, VERIFIABLE_OPTIONS, verifiableConnection } from './verifiable-events.ts';

/** `kafka-verifiable-consumer.sh` */
export const verifiableConsumerTool: PlainTool = {
  name: 'verifiable-consumer',
  ...kafkaCommand({
    about: 'Reads a topic as a member of a group, and prints as JSON what happens',
    options: {
      ...VERIFIABLE_OPTIONS,
      'consumer.config': { argument: 'file', describe: 'The old name of --command-config.' },
      'group-id': { argument: 'id', isRequired: true, describe: 'The group.' },
      'max-messages': { argument: 'number', describe: 'End after so many; -1, the default, for never.' },
      verbose: { describe: 'Print each record.' },
      'enable-autocommit': { describe: 'Commit now and then, without saying so.' },
      'reset-policy': {
        argument: 'policy',
        describe: 'earliest (the default) or latest: where a new group begins.',
      },
      'session-timeout': { argument: 'ms', describe: 'How long the group waits for a heartbeat.' },
      'close-timeout': withoutEffect('ms'),
      'group-instance-id': { argument: 'id', describe: 'Be the static member of this name.' },
      'group-protocol': withoutEffect('protocol'),
      'group-remote-assignor': withoutEffect('assignor'),
      'assignment-strategy': withoutEffect('class'),
    },
    async run(context, options) {
      const print = eventPrinter(context);
      const maximum = options.integer('max-messages') ?? -1;
      const limit = maximum < 0 ? Number.POSITIVE_INFINITY : maximum;
      const reset = options.value('reset-policy') ?? 'earliest';
      if (reset !== 'earliest' && reset !== 'latest') {
        throw new ToolError(`--reset-policy: '${reset}' must be earliest or latest`);
      }
      let taken = 0;
      let isOver = false;
      const group = options.value('group-id')!;
      const streams = streamsOf(context);
      streams.onInterrupt(() => {
        print('shutdown_requested');
        isOver = true;
      });
      const oldFile = options.value('consumer.config');
      const connection = verifiableConnection(context, options, 'consumer.config', oldFile);
      print('startup_complete');
      await withClient(context, connection, client =>
        consumeInGroup(client, group, [options.value('topic')!], {
          reset: reset === 'latest' ? LATEST : EARLIEST,
          commitPeriodMs: options.has('enable-autocommit') ? 5000 : 0,
          sessionTimeoutMs: options.integer('session-timeout'),
          instanceId: options.value('group-instance-id'),
          isOver: () => isOver || taken >= limit,
          async take(records) {
            const wanted = records.slice(0, limit - taken);
            if (wanted.length === 0) return 0;
            taken += wanted.length;
            const events = recordEvents(context, wanted, options.has('verbose'));
            if (!(await streams.write(Buffer.from(`${events.join('\n')}\n`)))) throw outputFailure(group);
            return wanted.length;
          },
          onAssigned: partitions => print('partitions_assigned', { partitions }),
          onRevoked: partitions => print('partitions_revoked', { partitions }),
          onCommitted(positions) {
            if (options.has('enable-autocommit')) return;
            const offsets = positions.map(({ topic, partition, offset }) => ({
              topic,
              partition,
              offset: Number(offset),
            }));
            print('offsets_committed', { offsets, success: true });
          },
        }),
      );
      print('shutdown_complete');
      // Apache Kafka's tool prints this event whenever its process ends.
      if (!isOver) print('shutdown_requested');
      return 0;
    },
  }),
};

function recordEvents(context: ToolContext, records: readonly ReadRecord[], isVerbose: boolean): string[] {
  const data = (isVerbose ? records : []).map(({ topic, partition, key, value, offset }) => {
    const texts = { key: key?.toString() ?? null, value: value?.toString() ?? null };
    return eventLine(context, 'record_data', { ...texts, topic, partition, offset: Number(offset) });
  });
  const summary = { count: records.length, partitions: summaryOf(records) };
  return [...data, eventLine(context, 'records_consumed', summary)];
}

interface PartitionSummary {
  readonly topic: string;
  readonly partition: number;
  count: number;
  readonly minOffset: number;
  maxOffset: number;
}

function summaryOf(records: readonly ReadRecord[]): PartitionSummary[] {
  const summaries = new Map<string, PartitionSummary>();
  for (const { topic, partition, offset } of records) {
    const key = partitionKey(topic, partition);
    const summary = summaries.get(key);
    if (summary === undefined) {
      const only = Number(offset);
      summaries.set(key, { topic, partition, count: 1, minOffset: only, maxOffset: only });
    } else {
      summary.count++;
      summary.maxOffset = Number(offset);
    }
  }
  return [...summaries.values()];
}
