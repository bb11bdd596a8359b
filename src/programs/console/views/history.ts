import { keyOf } from '../../../common/client/cluster/topic-partition.ts';
import { compare64, type Int64 } from '../../../common/base/int64.ts';
import { LATEST } from '../../../common/client/cluster/list-offsets.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { noteOnMarkers, type Progress } from '../../diagnosis/record-lag.ts';
import { someOf } from '../../diagnosis/some-of.ts';
import type { History } from '../api.ts';
import { wrong } from '../input.ts';
import { counted, ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { groupsOf, progressOf, unmeasured, withLags } from './group-lag.ts';
import { groupNamed, groupRows, known, committersOf } from './groups.ts';
import { offsetsOf, partitionsOf, sizesOf, sumOfKnown, topicsOf } from './inventory.ts';
import { findOldestUnread, lagTimeOf } from './lag-time.ts';
import { numberOf } from './paging.ts';
import { topicNamed } from './topics.ts';

/** The interval grows by this much for each partition and group that a sample asks about, within the two limits. */
const INTERVAL_PER_ITEM_MS = 1;
const INTERVAL_MIN_MS = 2_000;
const INTERVAL_MAX_MS = 15_000;
/** Samples older than this are dropped. */
const SPAN_MS = 15 * 60_000;
const GROUPS_MAX = 1_000;
const LAGGARDS = 5;
/** The most groups without any offset that a sample describes. */
const UNBEGUN_MAX = 50;

interface Subject {
  readonly topic?: string;
  readonly group?: string;
}

interface Reading extends Pick<History, 'note' | 'laggards'> {
  /** The offsets whose growth is the rate, by partition. */
  readonly offsets: ReadonlyMap<string, number>;
  readonly bytes: Int64 | undefined;
  readonly lag: Int64 | undefined;
  readonly groups: number;
}

/** Takes a sample if one is due. Nothing is sampled while nobody looks, and no session sees another's samples. */
export function historyOf(session: UserSession, { topic, group }: Subject): Promise<History> {
  if (topic !== undefined && group !== undefined) throw wrong('The subject', 'a topic or a group, not both');
  const key = JSON.stringify(['history', topic, group]);
  const { clock } = session.settings.runtime;
  const sample = async (): Promise<History> => {
    const before = session.histories.get(key);
    const sampledMs = clock.monotonicMs();
    if (before !== undefined && sampledMs - before.sampledMs < before.history.intervalMs / 2)
      return before.history;
    const time = clock.wallMs();
    const { offsets, bytes, lag, groups, note, laggards } =
      group === undefined ? await readTopics(session, topic) : await readGroup(session, group);
    const growth = before && growthOf(before.offsets, offsets);
    const newest = {
      time,
      recordsPerSecond:
        before === undefined || growth === undefined
          ? null
          : Math.round((growth * 100_000) / (sampledMs - before.sampledMs)) / 100,
      bytes: numberOf(bytes),
      lag: numberOf(lag),
    };
    const intervalMs = Math.min(
      INTERVAL_MAX_MS,
      Math.max(INTERVAL_MIN_MS, (offsets.size + groups) * INTERVAL_PER_ITEM_MS),
    );
    const kept = before?.history.samples.filter(each => each.time > time - SPAN_MS && each.time < time) ?? [];
    const history = { intervalMs, samples: [...kept, newest], note, laggards };
    session.histories.set(key, { history, offsets, sampledMs }, SPAN_MS);
    return history;
  };
  return session.cached(key, sample, 0);
}

/** Only partitions that are in both samples count, so that a new topic or a missing leader makes no peak. */
function growthOf(before: ReadonlyMap<string, number>, now: ReadonlyMap<string, number>): number | undefined {
  let growth = now.size === 0 && before.size === 0 ? 0 : undefined;
  for (const [key, offset] of now) {
    const earlier = before.get(key);
    if (earlier !== undefined) growth = (growth ?? 0) + Math.max(0, offset - earlier);
  }
  return growth;
}

async function readGroup(session: UserSession, id: string): Promise<Reading> {
  const { progress } = await groupNamed(session, id);
  const committed = progress.filter(({ offset }) => offset !== undefined);
  return {
    offsets: new Map(committed.map(each => [keyOf(each), Number(each.offset)])),
    bytes: undefined,
    lag: sumOfKnown(progress.map(({ lag }) => lag)),
    groups: 1,
    note: textOf([noteOnLeaders(progress), noteOnMarkers(progress)]),
    laggards: [],
  };
}

/** Reads one topic, or all that are not internal. */
async function readTopics(session: UserSession, topic: string | undefined): Promise<Reading> {
  const topics =
    topic === undefined
      ? (await topicsOf(session)).filter(({ isInternal }) => !isInternal)
      : [await topicNamed(session, topic)];
  const partitions = topics.flatMap(partitionsOf);
  const [ends, sizes, listed, committers] = await Promise.all([
    offsetsOf(session, partitions, LATEST),
    sizesOf(session),
    ifGiven(groupsOf(session)),
    topic === undefined ? undefined : ifGiven(committersOf(session, topic)),
  ]);
  const groups = topic === undefined ? listed?.groups : committers;
  const sampled = (groups ?? [])
    .toSorted((a, b) => Number(a.state === 'Empty') - Number(b.state === 'Empty') || (a.id < b.id ? -1 : 1))
    .slice(0, GROUPS_MAX);
  const progress = await progressOf(session, sampled, topic);
  const unbegun = sampled
    .filter(({ id, state }) => state !== 'Empty' && known(progress.get(id)).length === 0)
    .slice(0, UNBEGUN_MAX);
  const [measured, rows] = await Promise.all([
    withLags(session, Array.from(progress.values(), known)),
    groupRows(session, unbegun, topic),
  ]);
  const stuck = rows.filter(({ uncommitted }) => uncommitted !== '0').map(({ id }) => id);
  const lags = [...progress.keys()].flatMap((group, index) => {
    const lag = sumOfKnown(measured[index]!.map(each => each.lag));
    return lag === undefined ? [] : [{ group, lag, places: measured[index]! }];
  });
  const laggards = lags
    .filter(({ lag }) => lag > 0)
    .sort((a, b) => compare64(b.lag, a.lag))
    .slice(0, LAGGARDS);
  await findOldestUnread(
    session,
    laggards.map(({ places }) => places),
  );
  const unmeasuredEnds = partitions.length - ends.size;
  return {
    offsets: new Map(Array.from(ends, ([key, offset]) => [key, Number(offset)])),
    bytes: sumOfKnown(partitions.map(each => sizes.get(keyOf(each))?.all)),
    lag: sumOfKnown(lags.map(({ lag }) => lag)),
    groups: sampled.length,
    note: textOf([
      ...notesOnGroups(groups?.length, listed?.notes.length === 0, [...progress.values()], stuck),
      noteOnLeaders(measured.flat()),
      noteOnMarkers(measured.flat()),
      unmeasuredEnds > 0 &&
        `The throughput leaves out ${counted(unmeasuredEnds, 'partition')} for which no leader answers.`,
    ]),
    laggards: laggards.map(({ group, lag, places }) => ({
      group,
      lag: String(lag),
      leftOut: unmeasured(places).length,
      lagTime: lagTimeOf(session, places),
    })),
  };
}

function notesOnGroups(
  groups: number | undefined,
  isWhole: boolean,
  offsets: readonly (Progress[] | KafkaError)[],
  stuck: readonly string[],
): (string | false)[] {
  if (groups === undefined) return ['The lag is unknown, because no broker has listed its groups.'];
  const failed = offsets.filter(each => each instanceof KafkaError).length;
  return [
    !isWhole && 'The lag may leave out groups, because a broker has not listed its groups.',
    groups > GROUPS_MAX && `The lag covers ${GROUPS_MAX} of ${groups} groups, those with members first.`,
    failed > 0 && `The lag leaves out ${counted(failed, 'group')} whose offsets cannot be read.`,
    stuck.length > 0 &&
      `The lag leaves out groups that have never committed, and may be stuck at their first record: ${someOf(stuck)}.`,
  ];
}

function noteOnLeaders(progress: readonly Progress[]): string | false {
  const names = [...new Set(unmeasured(progress).map(keyOf))];
  return (
    names.length > 0 &&
    `The lag leaves out ${counted(names.length, 'partition')} for which no leader answers: ${someOf(names)}.`
  );
}

function textOf(notes: readonly (string | false)[]): string | null {
  return notes.filter(Boolean).join(' ') || null;
}
