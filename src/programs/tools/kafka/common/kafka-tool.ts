import { errorName, Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import { sentenceOf } from '../../../../common/protocol/error-sentences.ts';
import { RefusedError } from '../../../../common/client/cluster/cluster-client.ts';
import { complainLines } from '../../frame/plain-text.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { ArgumentError, type OptionTable, optionsHelp, ParsedOptions, UsageError } from './option-parser.ts';

/** The release of Apache Kafka whose flags and outputs the tools have, as `--version` prints it. */
const KAFKA_VERSION = '4.4.0';

/** One of Apache Kafka's command-line tools. */
export interface KafkaTool {
  /** One sentence, without a full stop. */
  readonly about: string;
  readonly options: OptionTable;
  /** Whether wrong options print the help as well as the message. */
  readonly helpsAlways?: boolean;
  /** Whether the output holds keys and values of records, which must not be escaped. */
  readonly printsRecords?: boolean;
  /** The prefix of the message about wrong arguments. */
  readonly complaint?: string;
  /** Converts positional arguments to options, for tools whose older versions took positionals. */
  readonly prepare?: (context: ToolContext, args: readonly string[]) => readonly string[];
  /** Resolves to the exit code. */
  run(context: ToolContext, options: ParsedOptions): Promise<number>;
}

/** Declares a tool, so that `run` can ask for its own options only. */
export function kafkaTool<const T extends OptionTable>(tool: {
  readonly about: string;
  readonly options: T;
  readonly helpsAlways?: boolean;
  readonly printsRecords?: boolean;
  readonly complaint?: string;
  readonly prepare?: KafkaTool['prepare'];
  run(context: ToolContext, options: ParsedOptions<keyof T & string>): Promise<number>;
}): KafkaTool {
  return tool as unknown as KafkaTool;
}

const COMMON_OPTIONS: OptionTable = {
  help: { describe: 'Print this help.' },
  version: { describe: "Print the version of Apache Kafka that this tool's options are those of." },
};

/** Runs a tool. Wrong arguments are printed as Kafka's tools print them, and end in the exit code 1. */
export async function runKafkaTool(
  context: ToolContext,
  { about, options: own, helpsAlways = false, complaint = '', prepare, run }: KafkaTool,
  args: readonly string[],
): Promise<number> {
  const table = { ...COMMON_OPTIONS, ...own };
  try {
    const options = new ParsedOptions(table, prepare?.(context, args) ?? args);
    if (args.length === 0 || options.has('help')) throw new UsageError(`${about}.`);
    if (options.has('version')) {
      context.print(KAFKA_VERSION);
      return 0;
    }
    return await run(context, options);
  } catch (error) {
    if (error instanceof UsageError || (helpsAlways && error instanceof ArgumentError)) {
      complainLines(context, [error.message, ...optionsHelp(table)].join('\n'));
      return 1;
    }
    return complainOf(context, error, complaint);
  }
}

/** Prints why a tool failed, and returns the exit code. Rethrows unexpected errors. */
export function complainOf(context: ToolContext, error: unknown, complaint = ''): number {
  if (error instanceof KafkaError) context.complain(`ERROR ${exceptionText(error)}`);
  else if (error instanceof ArgumentError || error instanceof ToolError) {
    complainLines(context, `${complaint}${error.message}`);
  } else throw error;
  return 1;
}

/** Formats an error like a Java exception: the class, then the message. */
export function exceptionText(error: KafkaError): string {
  return `${exceptionName(error.code)}: ${reasonOf(error)}`;
}

/** The message that Kafka's clients give an error: the broker's text, without a description of the request. */
export function reasonOf(error: KafkaError): string {
  if (error instanceof RefusedError) return error.reason ?? sentenceOf(error.code) ?? errorName(error.code);
  return error.message;
}

/** The exception classes of Kafka's client whose names do not follow from the error's name. */
const EXCEPTIONS: ReadonlyMap<number, string> = new Map([
  [Errors.UNKNOWN_SERVER_ERROR, 'UnknownServerException'],
  [Errors.CORRUPT_MESSAGE, 'CorruptRecordException'],
  [Errors.REQUEST_TIMED_OUT, 'TimeoutException'],
  [Errors.MESSAGE_TOO_LARGE, 'RecordTooLargeException'],
  [Errors.STALE_CONTROLLER_EPOCH, 'ControllerMovedException'],
  [Errors.OFFSET_METADATA_TOO_LARGE, 'OffsetMetadataTooLarge'],
  [Errors.RECORD_LIST_TOO_LARGE, 'RecordBatchTooLargeException'],
  [Errors.TOPIC_AUTHORIZATION_FAILED, 'TopicAuthorizationException'],
  [Errors.GROUP_AUTHORIZATION_FAILED, 'GroupAuthorizationException'],
  [Errors.CLUSTER_AUTHORIZATION_FAILED, 'ClusterAuthorizationException'],
  [Errors.TOPIC_ALREADY_EXISTS, 'TopicExistsException'],
  [Errors.INVALID_CONFIG, 'InvalidConfigurationException'],
  [Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 'TransactionalIdAuthorizationException'],
  [Errors.SASL_AUTHENTICATION_FAILED, 'SaslAuthenticationException'],
  [Errors.NON_EMPTY_GROUP, 'GroupNotEmptyException'],
  [Errors.INVALID_RECORD, 'InvalidRecordException'],
]);

/** The class of Kafka's client that stands for an error code, as its tools print it. */
export function exceptionName(code: number): string {
  const plain = errorName(code)
    .split('_')
    .map(word => word[0] + word.slice(1).toLowerCase())
    .join('');
  const name = EXCEPTIONS.get(code) ?? (plain.endsWith('Exception') ? plain : `${plain}Exception`);
  return `org.apache.kafka.common.errors.${name}`;
}
