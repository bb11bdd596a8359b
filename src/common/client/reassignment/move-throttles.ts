import { Errors, KafkaError } from '../../protocol/errors.ts';
import { applySettings, type ConfigSetting, ConfigType, ownSettings } from '../admin/configs.ts';
import { alterQuotas, describeQuotas } from '../admin/quotas.ts';
import {
  DIRECTORY_RATE,
  FOLLOWER_RATE,
  FOLLOWER_REPLICAS,
  LEADER_RATE,
  LEADER_REPLICAS,
} from '../admin/replication-throttles.ts';
import { listTopics } from '../admin/topics.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../cluster/cluster-nodes.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import { ConnectionError } from '../connection/connection-error.ts';
import type { PlannedChange } from './placement.ts';
import { PlanError } from './plan-error.ts';
import { ifAnswered } from './settled-cluster.ts';

/*
 * The throttles of a command's moves. The cluster itself holds what is needed to undo them, so that any later command
 * can do that after a crash, and tell them from an operator's throttles:
 *
 * - In a topic's lists of throttled replicas, the command's entries stand between two marks, which name a partition that
 *   cannot exist.
 * - Before a broker's rate changes, a note stores the old and the new value. The note is the name of a quota for a
 *   client id that nobody uses. That is the only free text that Apache Kafka and all releases both store and show.
 */

const [BEGIN, END] = ['2147483647:0', '2147483647:1'];
const LISTS = [LEADER_REPLICAS, FOLLOWER_REPLICAS];
const NOTE = /^odradek-throttle:(\d+):([a-z.]+):(\d+):(.*)$/;
/** Unlike a byte rate, this quota makes brokers do no work for producers and consumers. */
const NOTE_QUOTA = 'controller_mutation_rate';
const RATES = [LEADER_RATE, FOLLOWER_RATE, DIRECTORY_RATE];
const VISIBLE_MS = 10_000;
/** The cluster lists a dead broker as running until its session ends, which takes 9 s by default. */
const FENCING_MS = 20_000;

export interface RateNote {
  readonly broker: number;
  readonly key: string;
  readonly set: string;
  /** Null if the broker had no value of its own. */
  readonly was: string | null;
}

/** The brokers that get a new replica. */
export function addedBy({ from, to }: PlannedChange): number[] {
  return to.filter(id => !from.includes(id));
}

/** The replicas that move between the log directories of their broker. */
export function movedWithin({ directories }: PlannedChange): PlannedChange['directories'] {
  return directories.filter(({ from }) => from !== undefined);
}

/**
 * Limits each broker that copies for `changes` to `rate` bytes a second. It adds the notes that it writes to `written`,
 * because another command that ends at that moment may delete them.
 */
export async function throttleChanges(
  client: ClusterClient,
  changes: readonly PlannedChange[],
  rate: number,
  written: RateNote[],
  onNotice: (text: string) => void = () => {},
): Promise<void> {
  const copying = changes.filter(each => addedBy(each).length > 0);
  const users = new Map([
    [LEADER_RATE, new Set(copying.flatMap(({ from }) => from))],
    [FOLLOWER_RATE, new Set(copying.flatMap(addedBy))],
    [DIRECTORY_RATE, new Set(changes.flatMap(movedWithin).map(({ broker }) => broker))],
  ]);
  for (const broker of (await describeCluster(client, { withFenced: false })).brokers) {
    const keys = RATES.filter(key => users.get(key)!.has(broker.id));
    if (keys.length > 0)
      await unlessFenced(client, broker.id, onNotice, () =>
        setRates(client, broker, keys, String(rate), written),
      );
  }
  const byTopic = Map.groupBy(copying, ({ topic }) => topic);
  const present = Map.groupBy(await readLists(client, [...byTopic.keys()]), ({ name }) => name);
  const lists = [...byTopic].flatMap(([name, own]) =>
    LISTS.flatMap((key): ConfigSetting[] => {
      const { standing } = partsOf(present.get(name)?.find(each => each.key === key)?.value);
      if (standing.includes('*')) return [];
      const entries = own
        .flatMap(each =>
          (key === LEADER_REPLICAS ? each.from : addedBy(each)).map(id => `${each.partition}:${id}`),
        )
        .filter(entry => !standing.includes(entry));
      return [{ type: ConfigType.topic, name, key, value: [...standing, BEGIN, ...entries, END].join() }];
    }),
  );
  await writeLists(client, lists);
}

/** The changes that a command has throttled, and so has started. */
export async function throttledAmong(
  client: ClusterClient,
  changes: readonly PlannedChange[],
): Promise<PlannedChange[]> {
  const notes = await readNotes(client);
  const isNoted = (key: string, id: number): boolean =>
    notes.some(each => each.key === key && each.broker === id);
  const lists = await readLists(client, [...new Set(changes.map(({ topic }) => topic))]);
  const followers = new Map(
    lists.filter(({ key }) => key === FOLLOWER_REPLICAS).map(({ name, value }) => [name, partsOf(value)]),
  );
  return changes.filter(change => {
    const { standing, own } = followers.get(change.topic) ?? partsOf(null);
    const isListed = (id: number): boolean =>
      standing.includes('*') ? isNoted(FOLLOWER_RATE, id) : own.includes(`${change.partition}:${id}`);
    return (
      addedBy(change).some(isListed) ||
      movedWithin(change).some(({ broker }) => isNoted(DIRECTORY_RATE, broker))
    );
  });
}

/**
 * Undoes the throttles of this command and of earlier ones. A rate that somebody has changed since then stays. Resolves
 * to the brokers that could not be given their rates back; their notes stay for the next command. Without `topics`, it
 * searches the settings of all topics for marks.
 */
export async function restoreThrottles(
  client: ClusterClient,
  written: readonly RateNote[],
  topics?: readonly string[],
): Promise<number[]> {
  const names = topics ?? (await listTopics(client)).map(({ name }) => name);
  const marked = (await readLists(client, names)).filter(({ value }) => value?.includes(BEGIN));
  await writeLists(
    client,
    marked.map(each => ({ ...each, value: partsOf(each.value).standing.join() || null })),
  );
  const { brokers } = await describeCluster(client);
  const failed: number[] = [];
  const all = new Map([...written, ...(await readNotes(client))].map(note => [nameOf(note), note]));
  for (const [id, notes] of Map.groupBy([...all.values()], ({ broker }) => broker)) {
    const broker = brokers.find(each => each.id === id);
    const from = broker?.fenced === false ? broker : undefined;
    const present = from && (await ifAnswered(readRates(client, from)));
    const due = notes.filter(
      ({ key, set }) => present === undefined || [set, null].includes(present.get(key)!),
    );
    const values = new Map(due.map(({ key, was }) => [key, was]));
    const isDone = await ifAnswered(writeRates(client, id, values, present && from).then(() => true));
    if (isDone || broker === undefined) for (const note of notes) await writeNote(client, note, null);
    else failed.push(id);
  }
  return failed;
}

/** Repeats `work` while it cannot reach its broker, and leaves it undone once the cluster has fenced that broker. */
async function unlessFenced(
  client: ClusterClient,
  id: number,
  onNotice: (text: string) => void,
  work: () => Promise<void>,
): Promise<void> {
  let isFirst = true;
  for (const retry = new RetryTimer(client.runtime, FENCING_MS, 500); ; await retry.pause()) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      const { brokers } = await describeCluster(client, { withFenced: false });
      if (!brokers.some(each => each.id === id)) return;
      if (retry.isExpired)
        throw new PlanError({ kind: 'unreachable' }, `broker ${id} cannot be throttled: ${error.message}`);
      if (isFirst)
        onNotice(`Broker ${id} cannot be reached. Waiting until it answers, or the cluster fences it`);
      isFirst = false;
    }
  }
}

async function setRates(
  client: ClusterClient,
  broker: BrokerDescription,
  keys: readonly string[],
  set: string,
  written: RateNote[],
): Promise<void> {
  // Another command may set or restore a rate meanwhile. Its note exists before the rate does, and until after it.
  const earlier = await readNotes(client);
  const present = await readRates(client, broker);
  const notes = [...written, ...earlier, ...(await readNotes(client))];
  const values = new Map<string, string>();
  const outdated: RateNote[] = [];
  for (const key of keys) {
    const value = present.get(key);
    const own = notes.filter(each => each.broker === broker.id && each.key === key);
    const valid = own.find(each => each.set === value || value === null);
    // Some versions of Apache Kafka hide the value, and then it could not be put back.
    if (valid?.set === set || (value === null && valid === undefined)) continue;
    const note = { broker: broker.id, key, set, was: valid === undefined ? (value ?? null) : valid.was };
    written.push(note);
    await writeNote(client, note, 1);
    outdated.push(...own.filter(each => nameOf(each) !== nameOf(note)));
    values.set(key, set);
  }
  await writeRates(client, broker.id, values, broker);
  for (const note of outdated) await writeNote(client, note, null);
}

/** The rates that are set on the broker itself; null for a value that it hides. */
async function readRates(
  client: ClusterClient,
  broker: BrokerDescription,
): Promise<Map<string, string | null>> {
  const own = await ownSettings(
    client,
    [{ type: ConfigType.broker, name: String(broker.id) }],
    RATES,
    broker,
  );
  return new Map(own.map(({ key, value }) => [key, value]));
}

/** Apache Kafka takes a broker's settings only at that broker. Without `from`, any broker is asked. */
async function writeRates(
  client: ClusterClient,
  id: number,
  values: ReadonlyMap<string, string | null>,
  from: BrokerDescription | undefined,
): Promise<void> {
  if (values.size === 0) return;
  const settings = Array.from(values, ([key, value]) => ({
    type: ConfigType.broker,
    name: String(id),
    key,
    value,
  }));
  await applySettings(client, settings, from);
  if (from === undefined) return;
  await untilVisible(client, async () => {
    const now = await readRates(client, from);
    return settings.every(({ key, value }) =>
      value === null ? !now.has(key) : [value, null].includes(now.get(key)!),
    );
  });
}

function partsOf(list: string | null | undefined): { standing: string[]; own: string[] } {
  const entries = (list ?? '').split(',').flatMap(entry => entry.trim() || []);
  const begin = entries.indexOf(BEGIN);
  const own = begin < 0 ? [] : entries.splice(begin, Math.max(1, entries.indexOf(END) + 1 - begin));
  return { standing: entries, own };
}

async function readLists(client: ClusterClient, topics: readonly string[]): Promise<ConfigSetting[]> {
  const resources = topics.map(name => ({ type: ConfigType.topic, name }));
  return resources.length === 0 ? [] : await ownSettings(client, resources, LISTS);
}

async function writeLists(client: ClusterClient, lists: readonly ConfigSetting[]): Promise<void> {
  if (lists.length === 0) return;
  try {
    await applySettings(client, lists);
  } catch (error) {
    // A topic was deleted meanwhile. The lists of the other topics have changed all the same.
    if (!(error instanceof KafkaError) || error.code !== Errors.UNKNOWN_TOPIC_OR_PARTITION) throw error;
  }
  const { name, key, value } = lists.at(-1)!;
  await untilVisible(
    client,
    async () => ((await readLists(client, [name])).find(each => each.key === key)?.value ?? null) === value,
  );
}

function nameOf({ broker, key, set, was }: RateNote): string {
  return `odradek-throttle:${broker}:${key}:${set}:${was ?? ''}`;
}

async function readNotes(client: ClusterClient): Promise<RateNote[]> {
  const quotas = await describeQuotas(client, [{ type: 'client-id', name: undefined }]).catch(error => {
    // A user who may not read the notes can still move partitions without a throttle.
    if (error instanceof KafkaError && error.code === Errors.CLUSTER_AUTHORIZATION_FAILED) return [];
    throw error;
  });
  return quotas.flatMap(({ entity }) => {
    const [, broker, key = '', set, was] = NOTE.exec(entity.get('client-id') ?? '') ?? [];
    return RATES.includes(key) ? [{ broker: Number(broker), key, set: set!, was: was || null }] : [];
  });
}

/** A `quota` of null removes the note. */
async function writeNote(client: ClusterClient, note: RateNote, quota: 1 | null): Promise<void> {
  const name = nameOf(note);
  await alterQuotas(client, new Map([['client-id', name]]), new Map([[NOTE_QUOTA, quota]]));
  await untilVisible(
    client,
    async () => (await describeQuotas(client, [{ type: 'client-id', name }])).length === (quota ?? 0),
  );
}

/** A broker learns of a change a moment after the controller. Until then, the next step would read the old value. */
async function untilVisible(client: ClusterClient, isVisible: () => Promise<boolean>): Promise<void> {
  const retry = new RetryTimer(client.runtime, VISIBLE_MS, 20);
  while (!(await isVisible()) && !retry.isExpired) await retry.pause();
}
