import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { compressionTypeOf } from '../../../../common/compression/compression-type.ts';
import { ADMIN_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { command } from '../../frame/command.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { keyValues } from '../../frame/key-values.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { asUtf8, linesOf } from '../../frame/input-lines.ts';
import { plainLine } from '../../frame/plain-text.ts';
import { streamsOf } from '../../frame/process-streams.ts';
import { DECODER_OPTIONS, loadDecoders } from './decoder-options.ts';
import { encodedRecord, encodedRecordOfJson } from './encoded-lines.ts';
import { exportNotesOf, recordOfJson, recordOfLine } from './record-lines.ts';
import { inRisingOrder } from './rising-order.ts';
import { RecordProducer, type RoutedRecord } from '../../../../common/client/producer/record-producer.ts';

const UTF16_WARNING =
  'Warning: the input looks like UTF-16, and its bytes are written as they are. To write text, convert it with: iconv -f UTF-16 -t UTF-8';

export const produceCommand = command({
  usage: 'produce <topic> [values..]',
  summary: 'write records to a topic: the values, or the lines of the standard input',
  positionals: {
    topic: { type: 'string', demandOption: true, describe: 'The topic' },
    values: {
      type: 'string',
      array: true,
      describe: 'One record each; without them, one for each line of the input',
    },
  },
  options: {
    ...ADMIN_OPTIONS,
    key: { alias: 'k', type: 'string', describe: 'The key of all records' },
    tombstone: {
      type: 'boolean',
      default: false,
      describe:
        'Write records without a value: one for --key, or else one for each value or line, as its key',
    },
    'key-separator': {
      alias: 'K',
      type: 'string',
      describe: 'The separator between the key and the value in each line',
    },
    header: {
      alias: 'H',
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe: 'key=value for all records; any number of times',
    },
    partition: { alias: 'p', type: 'number', describe: 'Default: chosen by the key, or round-robin' },
    compression: {
      alias: 'z',
      type: 'string',
      default: 'none',
      choices: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
      describe: 'How batches are compressed',
    },
    json: { type: 'boolean', default: false, describe: "Lines are JSON, as those of 'consume --json'" },
    'any-order': {
      type: 'boolean',
      default: false,
      describe: 'With --json: also write lines whose offsets fall within a partition',
    },
    'schema-registry': {
      type: 'string',
      describe: "URL of a schema registry: JSON is encoded with the latest schema of the topic's subject",
    },
    'decoder-config': DECODER_OPTIONS['decoder-config'],
    'value-subject': { type: 'string', describe: "Default: TOPIC-value. '' writes values as they are" },
    'key-subject': {
      type: 'string',
      describe: "Default: TOPIC-key, if it exists. '' writes keys as they are",
    },
  },
  async run(context, args) {
    const { clock } = context.runtime;
    const values = valuesOf(args);
    const headers = Array.from(keyValues('--header', args.header), ([key, value]) => ({
      key,
      value: Buffer.from(value),
    }));
    const hasSchema =
      (args.schemaRegistry ?? args.decoderConfig ?? args.valueSubject ?? args.keySubject) !== undefined;
    const encoder = hasSchema
      ? await (await loadDecoders(context, args)).encoderFor(args.topic, args)
      : undefined;
    const key = args.key === undefined ? null : (encoder?.key?.encodeText(args.key) ?? Buffer.from(args.key));
    let lineNumber = 0;
    let exitCode = 0;
    const recordOf = (line: Buffer): RoutedRecord => {
      const nowMs = clock.wallMs();
      if (args.json)
        return encoder
          ? encodedRecordOfJson(encoder, line, lineNumber, nowMs)
          : recordOfJson(line, lineNumber, nowMs);
      if (args.tombstone)
        return { timestamp: nowMs, key: encoder?.key?.encodeText(line.toString()) ?? line, value: null };
      const record = recordOfLine(line, args.keySeparator, nowMs);
      return encoder ? encodedRecord(encoder, record, lineNumber) : record;
    };
    const recordsOf = (line: Buffer): RoutedRecord[] => {
      if (++lineNumber === 1 && getBOMEncoding(line)?.startsWith('utf-16')) context.complain(UTF16_WARNING);
      const notes = args.json ? exportNotesOf(line) : undefined;
      if (notes !== undefined) exitCode = INCOMPLETE;
      for (const note of notes ?? [])
        context.complain(`Warning: this export is incomplete. ${plainLine(note)}`);
      if (args.json && (line.length === 0 || notes !== undefined)) return [];
      const record = recordOf(line);
      return [{ ...record, key: record.key ?? key, headers: [...(record.headers ?? []), ...headers] }];
    };
    await withCluster(context, args, async client => {
      const compression = compressionTypeOf(args.compression)!;
      const producer = new RecordProducer(client, args.topic, { compression });
      const route = router(context, args.topic, args.partition);
      const input = inputOf(context, values, args.json);
      const checksOrder = args.json && !args.anyOrder;
      async function* groups() {
        for await (const lines of checksOrder ? inRisingOrder(context.runtime.timers, input) : input) {
          const records: RoutedRecord[] = [];
          try {
            for (const line of lines) records.push(...recordsOf(line));
          } finally {
            // Send the lines that precede the wrong one.
            if (records.length > 0) {
              const count = await producer.partitionCount();
              yield records.map(record => ({ ...record, partition: route(record, count) }));
            }
          }
        }
      }
      await producer.sendAll(groups());
    });
    return exitCode;
  },
});

/** The lines that the command line gives. With `--tombstone` they are keys. */
function valuesOf(args: {
  readonly values?: readonly string[] | undefined;
  readonly key?: string | undefined;
  readonly keySeparator?: string | undefined;
  readonly tombstone: boolean;
  readonly json: boolean;
}): readonly string[] {
  const { values = [], key, keySeparator, tombstone, json } = args;
  if (!tombstone) return values;
  if (json || keySeparator !== undefined || (key !== undefined && values.length > 0))
    throw new ToolError('a tombstone has no value: give --tombstone only with --key, or with a list of keys');
  return key === undefined ? values : [key];
}

function inputOf(
  context: ToolContext,
  values: readonly string[],
  isJson: boolean,
): Iterable<Buffer[]> | AsyncIterable<Buffer[]> {
  if (values.length > 0) return [values.map(value => Buffer.from(value))];
  const { input, isTyped } = streamsOf(context);
  if (isTyped) context.complain('Each line is a record; Ctrl-D ends.');
  return linesOf(isJson ? asUtf8(input) : input);
}

/**
 * Chooses the partition of a record in a topic with `count` partitions; `undefined` leaves the choice to the producer.
 * Records from a partition that the topic lacks keep their order: by their key, or without a key in one partition.
 */
function router(
  context: ToolContext,
  topic: string,
  chosen: number | undefined,
): (record: RoutedRecord, count: number) => number | undefined {
  let hasWarned = false;
  return ({ key, partition }, count) => {
    if (chosen !== undefined || partition === undefined || partition < count) return chosen ?? partition;
    if (!hasWarned) {
      context.complain(
        `Warning: ${topic} has ${count} partition${count === 1 ? '' : 's'}, and the input names partition ${partition}. ` +
          'Such records go to the partitions that exist. To keep the numbers, create the topic with enough partitions first.',
      );
    }
    hasWarned = true;
    return key === null ? partition % count : undefined;
  };
}
