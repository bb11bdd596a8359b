import { jsonProblem } from '../../frame/json-problem.ts';
import { partitionKey, type TopicPartition } from '../../../../common/client/cluster/topic-partition.ts';
import { readTextFile, type ToolContext } from '../../frame/tool-context.ts';
import { ArgumentError } from './option-parser.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Reads `{"version": 1, "NAME": [{...}, ...]}`, as several of Kafka's tools take it. */
export function readList(context: ToolContext, path: string, name: string): readonly Fields[] {
  const text = readTextFile(context, path);
  let parsed: Fields;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    const { line, column, message } = jsonProblem(text);
    throw new ArgumentError(`The input string is not a valid JSON\n${path}:${line}:${column}: ${message}`);
  }
  const { version = 1, [name]: list } = isFields(parsed) ? parsed : ({} as Fields);
  if (version !== 1) throw new ArgumentError(`Not supported version field value ${version}`);
  if (!Array.isArray(list)) throw new ArgumentError(`Missing ${name} field`);
  if (!list.every(isFields)) throw new ArgumentError(`${path}: each of '${name}' must be an object`);
  return list;
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Reads the list `partitions` of a JSON file. `more` parses the other fields of each entry. */
export function readPartitions<T>(
  context: ToolContext,
  path: string,
  more: (fields: Fields, partition: TopicPartition) => T,
): (TopicPartition & T)[] {
  return readList(context, path, 'partitions').map(fields => {
    const topic = stringField(fields, 'topic');
    const partition = numberField(fields, 'partition');
    return { topic, partition, ...more(fields, { topic, partition }) };
  });
}

export function stringField(fields: Fields, name: string): string {
  const value = fields[name];
  if (typeof value === 'string') return value;
  throw new ArgumentError(`'${name}' must be a string in ${JSON.stringify(fields)}`);
}

export function numberField(fields: Fields, name: string): number {
  const value = fields[name];
  if (Number.isSafeInteger(value)) return value as number;
  throw new ArgumentError(`'${name}' must be a whole number in ${JSON.stringify(fields)}`);
}

/** The partitions that a list has more than once, as `topic-partition`. */
export function duplicatesIn(partitions: readonly TopicPartition[]): string[] {
  const keys = partitions.map(({ topic, partition }) => partitionKey(topic, partition));
  return [...new Set(keys.filter((key, index) => keys.indexOf(key) !== index))];
}
