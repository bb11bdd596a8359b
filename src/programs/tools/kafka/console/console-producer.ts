import { type CompressionType, compressionTypeOf } from '../../../../common/compression/compression-type.ts';
import { KafkaError } from '../../../../common/protocol/errors.ts';
import type { RecordInput } from '../../../../common/record/record.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { linesOf } from '../../frame/input-lines.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { RecordProducer } from '../../../../common/client/producer/record-producer.ts';
import { parseBootstrapServers } from '../../../../common/client/connection/bootstrap-servers.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { clientPropertiesIn, propertiesIn, refuseBoth } from '../common/common-options.ts';
import { exceptionText, kafkaTool } from '../common/kafka-tool.ts';
import { LineError, LineMessageReader } from './line-message-reader.ts';
import { type ParsedOptions, UsageError, withoutEffect } from '../common/option-parser.ts';

const LINE_READER = 'org.apache.kafka.tools.LineMessageReader';

const OPTIONS = {
  'bootstrap-server': { argument: 'host:port,...', describe: 'REQUIRED: brokers to connect to.' },
  topic: { argument: 'topic', describe: 'REQUIRED: the topic to write to.' },
  'line-reader': { argument: 'class', describe: `How lines are read: only ${LINE_READER}.` },
  'reader-property': {
    argument: 'key=value',
    describe:
      'How lines are read: parse.key, parse.headers, ignore.error (true or false), key.separator, headers.delimiter, ' +
      'headers.separator, headers.key.separator, null.marker. May be repeated.',
  },
  property: { argument: 'key=value', describe: 'The old name of --reader-property.' },
  'reader-config': { argument: 'file', describe: 'A properties file with what --reader-property takes.' },
  'compression-codec': {
    argument: 'codec',
    isOptional: true,
    describe: 'none, gzip, snappy, lz4 or zstd; gzip if there is no codec after it.',
  },
  'request-required-acks': { argument: 'acks', describe: '-1 or all (the default), 1 or 0.' },
  sync: { describe: 'Write one record after the other.' },
  'command-config': { argument: 'file', describe: 'A properties file for the client.' },
  'command-property': { argument: 'key=value', describe: 'A property of the client. May be repeated.' },
  'producer.config': { argument: 'file', describe: 'The old name of --command-config.' },
  'producer-property': { argument: 'key=value', describe: 'The old name of --command-property.' },
  'batch-size': withoutEffect('bytes'),
  'max-block-ms': withoutEffect('ms'),
  'max-memory-bytes': withoutEffect('bytes'),
  'max-partition-memory-bytes': withoutEffect('bytes'),
  'message-send-max-retries': withoutEffect('number'),
  'metadata-expiry-ms': withoutEffect('ms'),
  'request-timeout-ms': withoutEffect('ms'),
  'retry-backoff-ms': withoutEffect('ms'),
  'socket-buffer-size': withoutEffect('bytes'),
  timeout: withoutEffect('ms'),
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** `kafka-console-producer.sh` */
export const consoleProducerTool = kafkaTool({
  about: 'Writes the lines of the standard input to a topic',
  options: OPTIONS,
  helpsAlways: true,
  async run(context, options) {
    checkOptions(context, options);
    const compression = compressionOf(options);
    const file = options.value('command-config') ?? options.value('producer.config');
    const words = options.properties('producer-property', 'command-property');
    const properties = await clientPropertiesIn(context, file, words);
    const acks = options.value('request-required-acks') ?? properties.get('acks') ?? '-1';
    try {
      const reader = new LineMessageReader(await readerProperties(context, options));
      const connection = {
        bootstrapServer: options.value('bootstrap-server')!,
        commandConfig: file,
        properties: words,
      };
      await withClient(context, connection, async client => {
        const topic = options.value('topic')!;
        const producer = new RecordProducer(client, topic, {
          onRefused: options.has('sync')
            ? undefined
            : (...refused) => context.complain(refusalText(topic, ...refused)),
          compression,
          acks: acks === '0' || acks === '1' ? 1 : -1,
        });
        const { input } = streamsOf(context);
        const records: RecordInput[] = [];
        async function* groups() {
          for await (const lines of linesOf(input)) {
            try {
              for (const line of lines) {
                records.push(reader.read(line, context.runtime.clock.wallMs()));
                if (options.has('sync')) await producer.send(records.splice(0));
              }
            } finally {
              // Send the lines that precede the wrong one.
              if (records.length > 0) yield records.splice(0);
            }
          }
        }
        await producer.sendAll(groups());
      });
      return 0;
    } catch (error) {
      if (error instanceof KafkaError) {
        context.complain(`ERROR ${exceptionText(error)}`);
        return 1;
      }
      if (!(error instanceof LineError)) throw error;
      context.complain(`org.apache.kafka.common.KafkaException: ${error.message}`);
      return 1;
    }
  },
});

/** Kafka's tool logs a record that is refused, goes on, and ends with the exit code 0. */
function refusalText(topic: string, { key, value }: RecordInput, error: KafkaError): string {
  const size = (bytes: Buffer | null): string => (bytes === null ? 'null' : `${bytes.length} bytes`);
  const record = `key: ${size(key)}, value: ${size(value)}`;
  return `ERROR Error when sending message to topic ${topic} with ${record} with error: ${exceptionText(error)}`;
}

function checkOptions(context: ToolContext, options: Options): void {
  options.require('topic');
  const servers = options.value('bootstrap-server') ?? '';
  if (servers.trim() === '') throw new UsageError('Error while validating the bootstrap address\n');
  if (!parseBootstrapServers(servers).ok) {
    throw new UsageError('Please provide valid host:port like host1:9091,host2:9092\n');
  }
  const reader = options.value('line-reader') ?? LINE_READER;
  if (reader !== LINE_READER) {
    throw new UsageError(`--line-reader: ${reader} cannot be loaded without Java; there is ${LINE_READER}`);
  }
  refuseBoth(context, options, ['command-property', 'producer-property'], 'producer-property');
  refuseBoth(context, options, ['command-config', 'producer.config'], 'producer.config');
  refuseBoth(context, options, ['reader-property', 'property'], 'property');
}

function compressionOf(options: Options): CompressionType {
  if (!options.has('compression-codec')) return 0;
  const name = options.value('compression-codec') ?? 'gzip';
  const compression = compressionTypeOf(name);
  if (compression === undefined) throw new UsageError(`Unknown compression name: ${name}`);
  return compression;
}

async function readerProperties(context: ToolContext, options: Options): Promise<Map<string, string>> {
  const fromFile = await propertiesIn(context, options.value('reader-config'));
  return new Map([...fromFile, ...options.properties('property', 'reader-property')]);
}
