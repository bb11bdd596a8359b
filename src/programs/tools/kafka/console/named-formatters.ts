import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import * as groupRecords from '../../../../common/protocol/records/group-records.ts';
import * as shareRecords from '../../../../common/protocol/records/share-records.ts';
import * as transactionRecords from '../../../../common/protocol/records/transaction-records.ts';
import { CoordinatorJson } from '../../../decoding/coordinator-json.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { type MessageFormatter, messageFormatter } from './message-formatter.ts';
import { UsageError } from '../common/option-parser.ts';

const PACKAGE = 'org.apache.kafka.tools.consumer.';
const NOTHING = Buffer.alloc(0);

type Factory = (properties: ReadonlyMap<string, string>) => MessageFormatter;

/** Kafka's formatters, by the names of their classes. */
const FORMATTERS: ReadonlyMap<string, Factory> = new Map<string, Factory>([
  ['DefaultMessageFormatter', messageFormatter],
  ['LoggingMessageFormatter', messageFormatter],
  ['NoOpMessageFormatter', () => () => NOTHING],
  ['OffsetsMessageFormatter', () => coordinatorFormatter(groupRecords, /^(Legacy)?OffsetCommitKey$/)],
  ['GroupMetadataMessageFormatter', () => coordinatorFormatter(groupRecords, /^GroupMetadataKey$/)],
  ['ShareGroupMessageFormatter', () => coordinatorFormatter(groupRecords, /^ShareGroup/)],
  ['TransactionLogMessageFormatter', () => coordinatorFormatter(transactionRecords)],
  ['group.share.ShareGroupStateMessageFormatter', () => coordinatorFormatter(shareRecords)],
]);

/** The formatter that `--formatter` names. Throws {@link UsageError} for a class that is not one of Kafka's. */
export function namedFormatter(className: string, properties: ReadonlyMap<string, string>): MessageFormatter {
  const make = FORMATTERS.get(className.replace(PACKAGE, ''));
  if (make !== undefined) return make(properties);
  const known = [...FORMATTERS.keys()].join(', ');
  throw new UsageError(`--formatter: ${className} cannot be loaded without Java; ${PACKAGE}* has ${known}`);
}

/** Formats as JSON the records whose key type matches `shown`. As in Kafka, no line end is added. */
function coordinatorFormatter(module: Readonly<Record<string, unknown>>, shown = /^/): MessageFormatter {
  const records = new CoordinatorJson(module);
  return record => {
    try {
      const key = record.key === null ? undefined : records.key(record.key);
      if (key === undefined || !shown.test(key.message.name)) return NOTHING;
      const value = record.value && records.value(key, record.value);
      const valueJson = value && `{"version":${value.number},"data":${value.json}}`;
      return Buffer.from(`{"key":{"type":${key.number},"data":${key.json}},"value":${valueJson}}`);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      throw new ToolError(`Could not read record at offset ${record.offset} due to: ${error.message}`);
    }
  };
}
