import { prepareCodecs } from '../../compression/codecs.ts';
import { compressionTypeOf } from '../../compression/compression-type.ts';
import { ADMIN_OPTIONS, withCluster } from '../admin/with-cluster.ts';
import { command } from '../command/command.ts';
import { keyValues } from '../command/key-values.ts';
import { linesOf, streamsOf } from './process-streams.ts';
import { recordOfJson, recordOfLine } from './record-lines.ts';
import { RecordProducer, type RoutedRecord } from './record-producer.ts';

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
    'key-separator': { alias: 'K', type: 'string', describe: 'Ends the key at the beginning of each line' },
    header: {
      alias: 'H',
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe: 'key=value for all records; any number of times',
    },
    partition: { alias: 'p', type: 'number', describe: 'Default: that of the key, or one after the other' },
    compression: {
      alias: 'z',
      type: 'string',
      default: 'none',
      choices: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
      describe: 'How batches are compressed',
    },
    json: { type: 'boolean', default: false, describe: "Lines are JSON, as those of 'consume --json'" },
  },
  async run(context, args) {
    const { runtime } = context;
    const headers = Array.from(keyValues('--header', args.header), ([key, value]) => ({
      key,
      value: Buffer.from(value),
    }));
    let lineNumber = 0;
    const recordOf = (line: string): RoutedRecord => {
      lineNumber++;
      const nowMs = runtime.clock.wallMs();
      const record: RoutedRecord = args.json
        ? recordOfJson(line, lineNumber, nowMs)
        : recordOfLine(line, args.keySeparator, nowMs);
      return {
        ...record,
        key: record.key ?? (args.key === undefined ? null : Buffer.from(args.key)),
        partition: record.partition ?? args.partition,
        headers: [...(record.headers ?? []), ...headers],
      };
    };
    await prepareCodecs();
    await withCluster(context, args, async client => {
      const compression = compressionTypeOf(args.compression)!;
      const producer = new RecordProducer(client, args.topic, { compression });
      const values = args.values ?? [];
      if (values.length > 0) {
        await producer.send(values.map(recordOf));
        return;
      }
      const { input, isTyped } = streamsOf(context);
      if (isTyped) context.complain('Each line is a record; Ctrl-D ends.');
      for await (const lines of linesOf(input)) await producer.send(lines.map(recordOf));
    });
    return 0;
  },
});
