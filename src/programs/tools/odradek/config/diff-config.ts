import { brokerKey } from '../../../../common/config/dynamic/dynamic-broker-keys.ts';
import { isSensitiveBrokerKey } from '../../../../common/config/keys/broker-keys.ts';
import type { ConfigReport } from '../../../../common/config/loader/config-loader.ts';
import { formatConfigMessage, formatSource } from '../../../../common/config/config-message.ts';
import { parseConfigValue } from '../../../../common/config/values/config-value.ts';
import type { ConfigEntry } from '../../../../common/config/kafka-config.ts';
import { HIDDEN, withoutSecrets } from '../../../../common/config/values/secret-text.ts';
import {
  type BrokerConfigEntry,
  type BrokerConfigLayer,
  describeBrokerConfig,
} from '../../../../common/client/admin/broker-config.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { printJson } from '../../frame/output.ts';
import { textTable } from '../../frame/text-table.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

export interface ConfigDiffOptions {
  /** The id of the broker. Default: the `node.id` of the file. */
  readonly broker: number | undefined;
  /** Whether keys without a difference are shown too. */
  readonly all: boolean;
  readonly json: boolean;
}

/** One key as the file has it, and as the running broker does. `null`: no value. Secrets are hidden. */
interface DiffRow {
  readonly key: string;
  readonly file: string | null;
  /** `server.properties:7`, or `default`. */
  readonly fileSource: string;
  readonly running: string | null;
  /** The source of the effective value. */
  readonly counts: 'this broker' | 'cluster default' | 'start' | 'default';
  readonly clusterDefault: string | null;
  readonly thisBroker: string | null;
  readonly differs: boolean;
  /** Whether the file's value differs from the value with which the broker was started. */
  readonly restart: boolean;
  readonly note: string;
}

const VALUE_WIDTH_MAX = 36;

/** `odradek config diff`: compares a file with the static and dynamic configuration of a running broker. */
export async function diffConfig(
  context: ToolContext,
  client: ClusterClient,
  report: ConfigReport,
  options: ConfigDiffOptions,
): Promise<void> {
  const id = options.broker ?? nodeIdOf(report);
  const { brokers } = await describeCluster(client);
  const broker = brokers.find(each => each.id === id);
  if (broker === undefined) {
    const others = brokers.map(each => each.id).join(', ');
    throw new ToolError(
      `node ${id} is no broker of this cluster, which has ${others}: give the file of one of them, or --broker`,
    );
  }
  if (broker.fenced)
    throw new ToolError(`broker ${id} is not running: start it, or give --broker of another`);
  const running = new Map((await describeBrokerConfig(client, broker)).map(entry => [entry.name, entry]));
  // Brokers describe Kafka's internal keys only if they are set.
  const known = [...report.entries].filter(
    ([key, { source }]) => running.has(key) || source.kind !== 'default',
  );
  const rows = [...new Set([...known.map(([key]) => key), ...running.keys()])]
    .map(key => rowOf(key, report, running.get(key)))
    .filter(row => options.all || row.differs || row.note !== '');
  if (options.json) {
    const keys = rows.map(({ note: _, ...row }) => row);
    printJson(context, { broker: id, address: `${broker.host}:${broker.port}`, keys });
  } else {
    print(context, id, rows);
  }
  for (const problem of report.problems) context.complain(`error: ${formatConfigMessage(problem)}`);
}

function nodeIdOf({ entries }: ConfigReport): number {
  for (const key of ['node.id', 'broker.id']) {
    const entry = entries.get(key);
    if (entry !== undefined && entry.source.kind !== 'default') return Number(entry.value);
  }
  throw new ToolError('the file has no node.id: say with --broker which broker it is to be compared with');
}

/** A broker reports `node.id` as the value of `broker.id`, unless its file sets both. */
function entryOf({ entries }: ConfigReport, key: string): ConfigEntry | undefined {
  const entry = entries.get(key);
  return key === 'broker.id' && entry?.source.kind === 'default' ? entries.get('node.id') : entry;
}

function rowOf(key: string, report: ConfigReport, entry: BrokerConfigEntry | undefined): DiffRow {
  const given = entryOf(report, key);
  const inFile = given?.text ?? null;
  const layers = entry?.layers ?? [];
  const from = (source: BrokerConfigLayer['source']): BrokerConfigLayer | undefined =>
    layers.find(each => each.source === source);
  const dynamic = from('this broker') ?? from('cluster default');
  const started = from('start') ?? from('default');
  const winner = dynamic ?? started;
  const isSensitive = entry?.isSensitive === true || (inFile !== null && isSensitiveBrokerKey(key));
  const changed = isSensitive
    ? (inFile !== null) !== (started !== undefined)
    : !sameValue(key, inFile, started?.value ?? null);
  const shown = (value: string | null): string | null =>
    value === null ? null : isSensitive ? HIDDEN : withoutSecrets(value);
  const textOf = (layer: BrokerConfigLayer | undefined): string | null =>
    layer !== undefined && isSensitive ? HIDDEN : shown(layer?.value ?? null);
  return {
    key,
    file: shown(inFile),
    fileSource: formatSource(given?.source ?? { kind: 'default' }),
    running: textOf(winner),
    counts: winner?.source ?? 'default',
    clusterDefault: textOf(from('cluster default')),
    thisBroker: textOf(from('this broker')),
    differs: changed || dynamic !== undefined,
    restart: changed,
    note: noteOf(changed, entry, dynamic, isSensitive && inFile !== null && started !== undefined),
  };
}

/** Says what the user must do for the file's value to take effect. */
function noteOf(
  changed: boolean,
  entry: BrokerConfigEntry | undefined,
  dynamic: BrokerConfigLayer | undefined,
  isUnknown: boolean,
): string {
  if (isUnknown) return 'secrets are not compared';
  if (!changed) return '';
  if (dynamic !== undefined) return `after a restart, and when the ${dynamic.source} value is deleted`;
  return entry?.readOnly === false ? 'after a restart, or set it while it runs' : 'after a restart';
}

/** Compares two values, ignoring blanks in lists, the case of booleans, and Java's prefix before a class name. */
function sameValue(key: string, a: string | null, b: string | null): boolean {
  if (a === b) return true;
  const definition = brokerKey(key);
  if (a === null || b === null || definition === undefined) return false;
  const parse = (text: string) => parseConfigValue(definition, text.replace(/^class /, ''));
  const [one, other] = [parse(a), parse(b)];
  return one.ok && other.ok && JSON.stringify(one.value) === JSON.stringify(other.value);
}

function print(context: ToolContext, id: number, rows: readonly DiffRow[]): void {
  if (rows.length === 0) {
    context.print(`Broker ${id} runs with what is in the file, and nothing else is set`);
    return;
  }
  const head = ['key', 'file', 'running', 'cluster default', 'this broker', 'counts', 'the file counts'];
  const cells = rows.map(row => [
    row.key,
    shorten(row.file ?? '(none)'),
    shorten(row.running ?? '(none)'),
    row.clusterDefault === null ? '' : shorten(row.clusterDefault),
    row.thisBroker === null ? '' : shorten(row.thisBroker),
    row.counts,
    row.note,
  ]);
  for (const line of textTable(head, cells)) context.print(line);
  context.print('');
  const restarts = rows.filter(row => row.restart).length;
  context.print(
    `Broker ${id}: ${rows.filter(row => row.differs).length} keys differ, ${restarts} of them in what it was started with`,
  );
}

function shorten(value: string): string {
  if (value === '') return '(empty)';
  return value.length > VALUE_WIDTH_MAX ? `${value.slice(0, VALUE_WIDTH_MAX - 3)}...` : value;
}
