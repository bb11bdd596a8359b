import { KafkaError } from '../../../../common/protocol/errors.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import {
  AcknowledgeType,
  ShareConsumer,
  type SharedRecord,
} from '../../../../common/client/consumer/share-consumer.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { clientPropertiesIn, refuseBoth } from '../common/common-options.ts';
import { CONSUMER_OUTPUT_OPTIONS, formatterOf, OUTPUT_FAILED } from './console-options.ts';
import { exceptionName, kafkaTool, reasonOf } from '../common/kafka-tool.ts';
import { type ParsedOptions, UsageError } from '../common/option-parser.ts';

const OPTIONS = {
  'bootstrap-server': { argument: 'host:port,...', describe: 'REQUIRED: brokers to connect to.' },
  topic: { argument: 'topic', describe: 'REQUIRED: the topic to read.' },
  group: { argument: 'group', describe: 'The share group. Default: console-share-consumer.' },
  'max-messages': { argument: 'number', describe: 'Exit after this many records.' },
  'timeout-ms': { argument: 'ms', describe: 'End if no record comes for so long.' },
  reject: { describe: 'Reject the records: nobody gets them again.' },
  release: { describe: 'Release the records: another member of the group gets them.' },
  'reject-message-on-error': { describe: 'Reject a record that cannot be printed, and go on.' },
  ...CONSUMER_OUTPUT_OPTIONS,
  'formatter-property': {
    argument: 'key=value',
    describe:
      'What is printed of a record: print.timestamp, print.partition, print.offset, print.delivery, print.headers, ' +
      'print.key, print.value (true or false), key.separator, line.separator, headers.separator, null.literal, ' +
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
  'consumer-config': { argument: 'file', describe: 'The old name of --command-config.' },
  'consumer-property': { argument: 'key=value', describe: 'The old name of --command-property.' },
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

const DEFAULT_GROUP = 'console-share-consumer';
/** The longest wait of one fetch. It bounds how late the tool notices that it has to end. */
const WAIT_MS = 250;

/** `kafka-console-share-consumer.sh` */
export const consoleShareConsumerTool = kafkaTool({
  about: 'Prints the records of a topic as a member of a share group',
  options: OPTIONS,
  helpsAlways: true,
  async run(context, options) {
    checkOptions(context, options);
    const file = options.value('command-config') ?? options.value('consumer-config');
    const words = options.properties('consumer-property', 'command-property');
    const properties = await clientPropertiesIn(context, file, words);
    const group = groupOf(options, properties);
    const format = await formatterOf(context, options);
    const maximum = options.integer('max-messages') ?? -1;
    const limit = maximum < 0 ? Number.POSITIVE_INFINITY : maximum;
    const timeoutMs = options.integer('timeout-ms', Number.MAX_SAFE_INTEGER) ?? -1;
    const { clock } = context.runtime;
    const streams = streamsOf(context);
    let isOver = false;
    streams.onInterrupt(() => {
      isOver = true;
    });
    let taken = 0;
    let lastMs = clock.monotonicMs();
    /** Prints records and acknowledges them: those that cannot be printed are rejected, or end the tool. */
    const take = async (consumer: ShareConsumer, records: readonly SharedRecord[]): Promise<void> => {
      const printed: Buffer[] = [];
      const done: SharedRecord[] = [];
      const bad: SharedRecord[] = [];
      for (const record of records) {
        try {
          printed.push(format(record));
          done.push(record);
        } catch (error) {
          if (!options.has('reject-message-on-error')) throw error;
          context.complain(`ERROR ${(error as Error).message}`);
          bad.push(record);
        }
      }
      taken += records.length;
      lastMs = clock.monotonicMs();
      if (!(await streams.write(Buffer.concat(printed)))) {
        // Closing releases the records, so that the group gets them again.
        await consumer.close();
        throw new ToolError(OUTPUT_FAILED);
      }
      if (done.length > 0) await consumer.acknowledge(done, acknowledgement(options));
      if (bad.length > 0) await consumer.acknowledge(bad, AcknowledgeType.REJECT);
    };
    const connection = {
      bootstrapServer: options.value('bootstrap-server')!,
      commandConfig: undefined,
      properties,
    };
    try {
      await withClient(context, connection, async client => {
        const consumer = new ShareConsumer(client, group, options.value('topic')!, error =>
          context.complain(`WARN ${error.message}`),
        );
        while (!isOver && taken < limit) {
          const records = (await consumer.poll(WAIT_MS)).slice(0, limit - taken);
          if (records.length > 0) await take(consumer, records);
          else if (timeoutMs >= 0 && clock.monotonicMs() - lastMs > timeoutMs) isOver = true;
        }
        await consumer.close();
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
  options.require('bootstrap-server');
  if (!options.has('topic')) throw new UsageError('--topic is a required argument');
  if (options.has('reject') && options.has('release'))
    throw new UsageError('At most one of --reject and --release may be specified.');
  refuseBoth(context, options, ['consumer-property', 'command-property'], 'consumer-property');
  refuseBoth(context, options, ['consumer-config', 'command-config'], 'consumer-config');
  refuseBoth(context, options, ['property', 'formatter-property'], 'property');
}

function acknowledgement(options: Options): AcknowledgeType {
  if (options.has('reject')) return AcknowledgeType.REJECT;
  return options.has('release') ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
}

function groupOf(options: Options, properties: ReadonlyMap<string, string>): string {
  const given = [options.value('group'), properties.get('group.id')].filter(group => group !== undefined);
  const groups = [...new Set(given)];
  if (groups.length > 1) {
    throw new UsageError(
      "The group ids provided in different places (directly using '--group', via '--consumer-property', " +
        `or via '--consumer-config') do not match. Detected group ids: ${groups.map(group => `'${group}'`).join(', ')}`,
    );
  }
  return groups[0] ?? DEFAULT_GROUP;
}
