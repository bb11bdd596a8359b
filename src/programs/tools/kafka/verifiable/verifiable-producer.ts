import { KafkaError } from '../../../../common/protocol/errors.ts';
import { withClient } from '../../frame/with-cluster.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { RecordProducer } from '../../../../common/client/producer/record-producer.ts';
import { kafkaCommand, type PlainTool } from '../common/command-tool.ts';
import { exceptionName, reasonOf } from '../common/kafka-tool.ts';
import { eventPrinter, VERIFIABLE_OPTIONS, verifiableConnection } from './verifiable-events.ts';

/** `kafka-verifiable-producer.sh` */
export const verifiableProducerTool: PlainTool = {
  name: 'verifiable-producer',
  ...kafkaCommand({
    about: 'Writes increasing numbers, and prints as JSON what became of each',
    options: {
      ...VERIFIABLE_OPTIONS,
      'producer.config': { argument: 'file', describe: 'The old name of --command-config.' },
      'max-messages': { argument: 'number', describe: 'End after so many; -1, the default, for never.' },
      throughput: {
        argument: 'number',
        describe: 'Records a second at most; -1, the default, for no limit.',
      },
      acks: { argument: 'acks', describe: '-1 (the default), 0 or 1.' },
      'message-create-time': { argument: 'ms', describe: 'The timestamp of the first record.' },
      'value-prefix': { argument: 'number', describe: 'Values are NUMBER.0, NUMBER.1 and so on.' },
      'repeating-keys': {
        argument: 'number',
        describe: 'Keys go from 0 up to this number, again and again.',
      },
    },
    async run(context, options) {
      const print = eventPrinter(context);
      const { clock } = context.runtime;
      const maximum = options.integer('max-messages') ?? -1;
      const throughput = options.integer('throughput') ?? -1;
      const createTime = options.integer('message-create-time', Number.MAX_SAFE_INTEGER) ?? -1;
      const prefix = options.integer('value-prefix');
      const keys = options.integer('repeating-keys');
      const topic = options.value('topic')!;
      const acks = options.value('acks');
      let isOver = false;
      streamsOf(context).onInterrupt(() => {
        isOver = true;
      });
      const startMs = clock.monotonicMs();
      let sent = 0;
      let acked = 0;
      const oldFile = options.value('producer.config');
      const connection = verifiableConnection(context, options, 'producer.config', oldFile);
      print('startup_complete');
      await withClient(context, connection, async client => {
        const producer = new RecordProducer(client, topic, { acks: acks === '0' || acks === '1' ? 1 : -1 });
        while (!isOver && (maximum < 0 || sent < maximum)) {
          const elapsedMs = clock.monotonicMs() - startMs;
          const due =
            throughput < 0 ? Number.POSITIVE_INFINITY : Math.floor((elapsedMs * throughput) / 1000) + 1;
          const limit = Math.min(due, maximum < 0 ? Number.POSITIVE_INFINITY : maximum, sent + BATCH);
          if (sent >= limit) {
            await client.pause(Math.max(1, 1000 / Math.max(1, throughput)));
            continue;
          }
          const records = Array.from({ length: limit - sent }, (_, index) => {
            const number = sent + index;
            return {
              timestamp: createTime < 0 ? clock.wallMs() : createTime + Math.floor(elapsedMs),
              key: keys === undefined ? null : Buffer.from(String(number % keys)),
              value: Buffer.from(prefix === undefined ? String(number) : `${prefix}.${number}`),
            };
          });
          sent = limit;
          const text = (bytes: Buffer | null): string | null => bytes?.toString() ?? null;
          try {
            for (const { partition, firstOffset, records: written } of await producer.send(records)) {
              acked += written.length;
              for (const [index, { key, value }] of written.entries()) {
                const offset = Number(firstOffset) + (firstOffset < 0 ? 0 : index);
                print('producer_send_success', {
                  key: text(key),
                  value: text(value),
                  topic,
                  partition,
                  offset,
                });
              }
            }
          } catch (error) {
            if (!(error instanceof KafkaError)) throw error;
            const exception = `class ${exceptionName(error.code)}`;
            for (const { key, value } of records) {
              const failed = {
                key: text(key),
                value: text(value),
                topic,
                exception,
                message: reasonOf(error),
              };
              print('producer_send_error', failed);
            }
          }
        }
      });
      print('shutdown_complete');
      const seconds = Math.max(1, clock.monotonicMs() - startMs) / 1000;
      print('tool_data', { sent, acked, target_throughput: throughput, avg_throughput: acked / seconds });
      return 0;
    },
  }),
};

const BATCH = 500;
