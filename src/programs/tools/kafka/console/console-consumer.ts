import { KafkaError } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import { withClient } from '../../frame/with-cluster.ts';
import {
  consumeInGroup,
  type ConsumeOptions,
  consumePartitions,
} from '../../../../common/client/consumer/consume-loop.ts';
import {
  EARLIEST,
  LATEST,
  type Position,
  positionsAt,
} from '../../../../common/client/cluster/list-offsets.ts';
import { PartitionWatch } from '../../../../common/client/consumer/partition-watch.ts';
import { outputFailure, streamsOf } from '../../frame/process-streams.ts';
import { TopicLeaders } from '../../../../common/client/cluster/topic-leaders.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { clientPropertiesIn, refuseBoth } from '../common/common-options.ts';
import { CONSUMER_OUTPUT_OPTIONS, formatterOf, OUTPUT_FAILED } from './console-options.ts';
import { exceptionName, kafkaTool, reasonOf } from '../common/kafka-tool.ts';
import type { MessageFormatter } from './message-formatter.ts';
import { type ParsedOptions, UsageError } from '../common/option-parser.ts';

const OPTIONS = {
  'bootstrap-server': { argument: 'host:port,...', describe: 'REQUIRED: brokers to connect to.' },
  topic: { argument: 'topic', describe: 'The topic to read.' },
  include: { argument: 'regex', describe: 'Read all topics whose names match this regular expression.' },
  partition: {
    argument: 'number',
    describe: 'Read this partition only, from its end unless --offset is given.',
  },
  offset: {
    argument: 'offset',
    describe: "With --partition: where to begin; a number, 'earliest' or 'latest'.",
  },
  'from-beginning': { describe: 'Begin with the first record, where the group has committed no offset.' },
  group: { argument: 'group', describe: 'Read as a member of this consumer group, and commit its offsets.' },
  'max-messages': { argument: 'number', describe: 'Exit after this many records.' },
  'timeout-ms': { argument: 'ms', describe: 'End if no record comes for so long.' },
  'isolation-level': {
    argument: 'level',
    describe:
      'read_committed leaves out records of transactions that are open or aborted. Default: read_uncommitted.',
  },
  ...CONSUMER_OUTPUT_OPTIONS,
  'formatter-property': {
    argument: 'key=value',
    describe:
      'What is printed of a record: print.timestamp, print.partition, print.offset, print.headers, print.key, ' +
      'print.value (true or false), key.separator, line.separator, headers.separator, null.literal, ' +
      'key.deserializer, value.deserializer, headers.deserializer. May be repeated.',
  },
  property: { argument: 'key=value', describe: 'The old name of --formatter-property.' },
  'formatter-config': {
    argument: 'file',
    describe: 'A properties file with what --formatter-property takes.',
  },
  'key-deserializer': { argument: 'class', describe: 'The same as key.deserializer.' },
  'value-deserializer': { argument: 'class', describe: 'The same as value.deserializer.' },
  'command-config': { argument: 'file', describe: 'A properties file for the client.' },
  'command-property': { argument: 'key=value', describe: 'A property of the client. May be repeated.' },
  'consumer.config': { argument: 'file', describe: 'The old name of --command-config.' },
  'consumer-property': { argument: 'key=value', describe: 'The old name of --command-property.' },
  'skip-message-on-error': { describe: 'Go on after a record that cannot be printed.' },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** `kafka-console-consumer.sh` */
export const consoleConsumerTool = kafkaTool({
  about: 'Prints the records of topics',
  options: OPTIONS,
  helpsAlways: true,
  async run(context, options) {
    checkOptions(context, options);
    const properties = await clientProperties(context, options);
    const group = groupOf(options, properties);
    const reset = resetOf(options, properties);
    if (reset === undefined) {
      const value = properties.get('auto.offset.reset');
      context.complain(
        `Can't simultaneously specify --from-beginning and 'auto.offset.reset=${value}', please remove one option`,
      );
      return 1;
    }
    const start = startOf(options);
    const format = await formatterOf(context, options);
    const formatOrSkip: MessageFormatter = record => {
      try {
        return format(record);
      } catch (error) {
        if (!options.has('skip-message-on-error')) throw error;
        context.complain(`ERROR ${(error as Error).message}`);
        return Buffer.alloc(0);
      }
    };
    const maximum = options.integer('max-messages') ?? -1;
    const timeoutMs = options.integer('timeout-ms', Number.MAX_SAFE_INTEGER) ?? -1;
    const streams = streamsOf(context);
    const { clock } = context.runtime;
    const limit = maximum < 0 ? Number.POSITIVE_INFINITY : maximum;
    let taken = 0;
    let isOver = false;
    let lastMs = clock.monotonicMs();
    streams.onInterrupt(() => {
      isOver = true;
    });
    const write = async (bytes: Buffer): Promise<void> => {
      if (await streams.write(bytes)) return;
      throw group === undefined ? new ToolError(OUTPUT_FAILED) : outputFailure(group);
    };
    const consumeOptions: ConsumeOptions = {
      reset,
      onlyCommitted:
        (options.value('isolation-level') ?? properties.get('isolation.level')) === 'read_committed',
      isOver() {
        const isLate = timeoutMs >= 0 && clock.monotonicMs() - lastMs > timeoutMs;
        if (isLate && !isOver) context.complain(`ERROR ${exceptionName(7)}: no record for ${timeoutMs} ms`);
        isOver ||= isLate;
        return isOver || taken >= limit;
      },
      async take(records) {
        const wanted = records.slice(0, limit - taken);
        if (wanted.length === 0) return 0;
        const printed: Buffer[] = [];
        try {
          for (const record of wanted) {
            taken++;
            printed.push(formatOrSkip(record));
          }
        } finally {
          // Print the records that precede the one that cannot be formatted.
          await write(Buffer.concat(printed));
        }
        lastMs = clock.monotonicMs();
        return wanted.length;
      },
    };
    const connection = {
      bootstrapServer: options.value('bootstrap-server')!,
      commandConfig: undefined,
      properties,
    };
    try {
      await withClient(context, connection, async client => {
        const partition = options.integer('partition');
        if (partition !== undefined) {
          const position = await positionOf(
            client,
            options.value('topic')!,
            partition,
            start ?? { timestamp: reset },
          );
          await consumePartitions(client, position, consumeOptions);
          return;
        }
        const maxAgeMs = Number(properties.get('metadata.max.age.ms'));
        const watch = new PartitionWatch(
          client,
          () => topicsOf(client, options),
          maxAgeMs >= 0 ? maxAgeMs : undefined,
        );
        const partitions = await watch.look({ mayCreate: options.has('topic') });
        if (group === undefined) {
          await consumePartitions(client, await positionsAt(client, partitions, reset), {
            ...consumeOptions,
            watch,
          });
        } else {
          const commits = properties.get('enable.auto.commit') !== 'false';
          await consumeInGroup(client, group, watch.topics, { ...consumeOptions, commits, watch });
        }
      });
      return 0;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      context.complain(`ERROR ${exceptionName(error.code)}: ${reasonOf(error)}`);
      return 1;
    } finally {
      context.complain(`Processed a total of ${taken} messages`);
      if (options.has('enable-systest-events')) context.print('shutdown_complete');
    }
  },
});

function checkOptions(context: ToolContext, options: Options): void {
  if (options.has('topic') === options.has('include')) {
    throw new UsageError('Exactly one of the following arguments is required: [topic], [include]');
  }
  if (options.has('partition')) {
    if (!options.has('topic')) throw new UsageError('The topic is required when partition is specified.');
    if (options.has('from-beginning') && options.has('offset')) {
      throw new UsageError('Options from-beginning and offset cannot be specified together.');
    }
  } else if (options.has('offset')) {
    throw new UsageError('The partition is required when offset is specified.');
  }
  options.require('bootstrap-server');
  refuseBoth(context, options, ['consumer-property', 'command-property'], 'consumer-property');
  refuseBoth(context, options, ['consumer.config', 'command-config'], 'consumer.config');
  refuseBoth(context, options, ['property', 'formatter-property'], 'property');
}

async function clientProperties(context: ToolContext, options: Options): Promise<Map<string, string>> {
  const file = options.value('command-config') ?? options.value('consumer.config');
  const words = options.properties('consumer-property', 'command-property');
  return await clientPropertiesIn(context, file, words);
}

/** The group id, from the option or from the properties. */
function groupOf(options: Options, properties: ReadonlyMap<string, string>): string | undefined {
  const given = [options.value('group'), properties.get('group.id')].filter(group => group !== undefined);
  const groups = [...new Set(given)];
  if (groups.length > 1) {
    throw new UsageError(
      "The group ids provided in different places (directly using '--group', via '--consumer-property', " +
        `or via '--consumer.config') do not match. Detected group ids: ${groups.map(group => `'${group}'`).join(', ')}`,
    );
  }
  if (groups.length > 0 && options.has('partition')) {
    throw new UsageError('Options group and partition cannot be specified together.');
  }
  return groups[0];
}

/** `undefined` if the options contradict each other. */
function resetOf(
  options: Options,
  properties: ReadonlyMap<string, string>,
): typeof EARLIEST | typeof LATEST | undefined {
  const isBeginning = options.has('from-beginning');
  const given = properties.get('auto.offset.reset') ?? (isBeginning ? 'earliest' : 'latest');
  if (isBeginning && given !== 'earliest') return undefined;
  return given === 'earliest' ? EARLIEST : LATEST;
}

/** Parses `--offset`: an offset, or Kafka's special timestamp for the earliest or latest offset. */
function startOf(options: Options): { readonly offset?: number; readonly timestamp: number } | undefined {
  const text = options.value('offset');
  if (text === undefined) return undefined;
  if (text.toLowerCase() === 'earliest') return { timestamp: EARLIEST };
  if (text.toLowerCase() === 'latest') return { timestamp: LATEST };
  if (/^\d{1,15}$/.test(text)) return { offset: Number(text), timestamp: EARLIEST };
  throw new UsageError(
    `The provided offset value '${text}' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.`,
  );
}

async function topicsOf(client: ClusterClient, options: Options): Promise<string[]> {
  const topic = options.value('topic');
  if (topic !== undefined) return [topic];
  const expression = new RegExp(`^(?:${options.value('include')})$`);
  const topics = await listTopics(client);
  return topics
    .filter(({ name, isInternal }) => !isInternal && expression.test(name))
    .map(({ name }) => name);
}

async function positionOf(
  client: ClusterClient,
  topic: string,
  partition: number,
  { offset, timestamp }: NonNullable<ReturnType<typeof startOf>>,
): Promise<Position[]> {
  if (offset !== undefined) return [{ topic, partition, offset }];
  await new TopicLeaders(client, [topic], { mayCreate: true }).refresh();
  return positionsAt(client, [{ topic, partition }], timestamp);
}
