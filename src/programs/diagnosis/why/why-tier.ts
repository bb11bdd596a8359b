import { bytesText } from '../../../common/base/text/bytes-text.ts';
import { durationText } from '../../../common/base/text/time-text.ts';
import { hasPausedRetention } from '../../../common/client/admin/retention-pause.ts';
import { type BrokerTierReport, describeTier } from '../../../common/client/admin/tier.ts';
import { describeTopics, listTopics } from '../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import {
  type DescribeTierResponse,
  NO_BACKUP_AGE_MS,
} from '../../../common/protocol/messages/30001-describe-tier.ts';
import { someOf } from '../some-of.ts';
import type { Suggest } from '../suggest.ts';
import { distinct, type Explanation } from './explanation.ts';

/** A restore is meant to lose two minutes at most. */
export const BACKUP_AGE_MAX_MS = 120_000;
/** One closed segment waits for its upload in any busy partition. */
const USUAL_COPY_LAG_SEGMENTS = 1;
const PARTITION_REASONS_MAX = 20;

type TierPartition = DescribeTierResponse['partitions'][number];

interface Reason {
  readonly answer: string;
  readonly advice?: string;
}

/** Explains what keeps tiered storage or the backup from working, for one topic or for all. */
export async function whyTier(
  client: ClusterClient,
  topic: string | undefined,
  suggest: Suggest,
): Promise<Explanation> {
  // Rejects for a topic that does not exist.
  const topics = await (topic === undefined ? listTopics(client) : describeTopics(client, [topic]));
  const leaderless = topics.flatMap(({ name, partitions }) =>
    partitions.filter(({ leader }) => leader < 0).map(({ partition }) => partitionKey(name, partition)),
  );
  const { answers, advice } = explainTier(await describeTier(client, topic), topic, suggest, leaderless);
  if (!(await hasPausedRetention(client))) return { answers, advice };
  return {
    answers: [
      'Retention is paused since the restore: no records or group offsets expire, and the disks fill.',
      ...answers,
    ],
    advice: [
      `When the applications have read the old records, run: ${suggest('odradek cluster resume-retention', [])}`,
      ...advice,
    ],
  };
}

/** `leaderless` has the names of the partitions without a leader, on which no broker reports. */
export function explainTier(
  reports: readonly BrokerTierReport[],
  topic: string | undefined,
  suggest: Suggest,
  leaderless: readonly string[] = [],
): Explanation {
  const tiers = reports.flatMap(({ state }) => (state?.noTierReason === null ? [state] : []));
  const partitions = tiers.flatMap(state => state.partitions);
  const reasons = [
    ...brokerReasons(reports, suggest),
    ...probationReasons(tiers, suggest),
    ...partitionReasons(partitions, tiers, suggest),
    ...keptCopyReasons(reports, suggest),
    ...(tiers.length > 0 ? leaderlessReasons(leaderless, suggest) : []),
    ...unknownTopicReasons(tiers),
  ];
  const answers = reasons.map(({ answer }) => answer);
  if (tiers.length > 0) {
    if (reasons.length === 0) answers.push('Tiered storage works: no broker reports a problem.');
    answers.push(sizeSummary(tiers, partitions, topic), backupSummary(tiers));
  }
  return { answers, advice: distinct(reasons.map(({ advice }) => advice)) };
}

/** Brokers with the same trouble share one sentence. */
function brokerReasons(reports: readonly BrokerTierReport[], suggest: Suggest): Reason[] {
  const merged = new Map<string, { reason: Reason; brokers: number[] }>();
  for (const report of reports) {
    for (const reason of reasonsOfBroker(report, suggest)) {
      const brokers = merged.get(reason.answer)?.brokers ?? [];
      merged.set(reason.answer, { reason, brokers: [...new Set([...brokers, report.broker])] });
    }
  }
  return Array.from(merged.values(), ({ reason, brokers }) => ({
    ...reason,
    answer: `${brokers.length === 1 ? 'Broker' : 'Brokers'} ${brokers.join(', ')}: ${sentence(reason.answer)}`,
  }));
}

function* reasonsOfBroker({ state, error }: BrokerTierReport, suggest: Suggest): Generator<Reason> {
  if (state === undefined) {
    yield error.code === Errors.UNSUPPORTED_VERSION
      ? { answer: 'Apache Kafka does not report on its tier' }
      : { answer: `no answer (${errorName(error.code)})` };
    return;
  }
  if (state.noTierReason !== null) {
    yield {
      answer: `there is no tiered storage: ${state.noTierReason}`,
      advice:
        'Set remote.log.storage.system.enable=true and remote.log.storage.url, and restart (docs/operators/TIERED-STORAGE.md).',
    };
  }
  if (state.storeProblem !== null) {
    yield {
      answer: `the store cannot be used: ${state.storeProblem}`,
      advice:
        'Repair the store or the way to it; the brokers keep trying. Watch their disks: uncopied segments stay there.',
    };
  }
  if (state.readProblem !== null) yield { answer: `a read from the store has failed: ${state.readProblem}` };
  if (state.catalogProblem !== null) {
    yield {
      answer: `the catalog of remote segments is late: ${state.catalogProblem}`,
      advice: `The catalog is a topic. See whether it lacks a broker: ${suggest('odradek why isr', ['__remote_log_metadata'])}`,
    };
  }
  if (state.ownerProblem !== null) {
    yield {
      answer: `the broker is fenced off the store, and keeps its local segments: ${state.ownerProblem}`,
      advice:
        'Only one cluster with these topics can own the store (docs/operators/BACKUP.md). If it is to be this one, stop the other ' +
        `one, and run with the file of a broker: ${suggest('odradek cluster take-over', ['server.properties'])}`,
    };
  }
  if (state.isReadOnly) {
    yield {
      answer: 'the cluster was restored from the store, and copies, deletes and backs up nothing there',
      advice: `When the original cluster is stopped for good, run with the file of a broker: ${suggest('odradek cluster take-over', ['server.properties'])}`,
    };
  }
  for (const answer of state.backupWarnings) yield { answer };
  if (state.backupAgeMs > BACKUP_AGE_MAX_MS || state.backupProblem !== null) {
    const why = state.backupProblem === null ? '' : `: ${state.backupProblem}`;
    const loss =
      state.backupAgeMs < NO_BACKUP_AGE_MS
        ? `a restore would lose the last ${durationText(Number(state.backupAgeMs))}`
        : 'a restore may lose whole partitions';
    yield { answer: loss + why };
  }
}

/** The wait of a single broker ends as soon as another one confirms it. */
function probationReasons(tiers: readonly DescribeTierResponse[], suggest: Suggest): Reason[] {
  const leftMs = Math.min(
    ...tiers.map(each => (each.ownerProblem === null ? Number(each.probationLeftMs) : 0)),
  );
  if (tiers.length === 0 || leftMs === 0) return [];
  return [
    {
      answer: `The cluster has started in a new place, so it deletes nothing in the store for another ${durationText(leftMs)}.`,
      advice:
        'If this cluster is a copy, take the store out of its configuration. Otherwise no action is needed. To free space ' +
        `sooner, run with the file of a broker: ${suggest('odradek cluster take-over', ['server.properties'])}`,
    },
  ];
}

function* partitionReasons(
  partitions: readonly TierPartition[],
  tiers: readonly DescribeTierResponse[],
  suggest: Suggest,
): Generator<Reason> {
  const byProblem = new Map<string, TierPartition[]>();
  for (const each of partitions) {
    const problem =
      each.problem ?? (each.isLoaded ? null : 'the leader does not know the remote segments yet');
    if (problem === null) continue;
    if (!byProblem.has(problem)) byProblem.set(problem, []);
    byProblem.get(problem)!.push(each);
  }
  yield* limited(
    Array.from(byProblem, ([problem, own]) => ({ answer: `${namesOf(own)}: ${sentence(problem)}` })),
  );
  const lagging = partitions
    .filter(({ copyLagSegments }) => copyLagSegments > USUAL_COPY_LAG_SEGMENTS)
    .sort((a, b) => Number(b.copyLagBytes) - Number(a.copyLagBytes));
  const [worst] = lagging;
  if (worst === undefined) return;
  const segments = sum(lagging, each => each.copyLagSegments);
  const answer = `Copying is ${bytesText(sum(lagging, each => each.copyLagBytes))} in ${segments} segments behind: ${namesOf(lagging)}.`;
  const isExplained =
    worst.problem !== null ||
    tiers.some(each => each.isReadOnly || (each.storeProblem ?? each.ownerProblem) !== null);
  const advice =
    'Segments wait for remote.copy.lag.ms and remote.copy.lag.bytes of the topic, for the quota ' +
    'remote.log.manager.copy.max.bytes.per.second, and for open transactions: ' +
    suggest('odradek why lso', [`${worst.topic}/${worst.partition}`]);
  yield isExplained ? { answer } : { answer, advice };
}

function leaderlessReasons(names: readonly string[], suggest: Suggest): Reason[] {
  if (names.length === 0) return [];
  const answer = `No broker leads ${someOf(names)}, so nothing of them is tiered or backed up now. A backup has their earlier state.`;
  return [
    {
      answer,
      advice: `See which brokers a partition waits for: ${suggest('odradek why isr', names.slice(0, 1))}`,
    },
  ];
}

function keptCopyReasons(reports: readonly BrokerTierReport[], suggest: Suggest): Reason[] {
  const copies = reports.flatMap(({ broker, state }) =>
    (state?.keptCopies ?? []).map(each => ({ broker, ...each })),
  );
  const reasons = copies.map(({ broker, topic, partition, firstOffset, lastOffset, isHeldBack }) => {
    const name = partitionKey(topic, partition);
    const answer =
      `Broker ${broker} keeps the offsets ${firstOffset} to ${lastOffset} of ${name} on its disk, because the store lacks ` +
      `them.${isHeldBack ? ' It could catch up only by dropping them, and so stays out of sync.' : ''}`;
    const elect = suggest('kafka-leader-election.sh', [], {
      'election-type': 'preferred',
      topic,
      partition: String(partition),
    });
    const advice = isHeldBack
      ? `Put the objects of ${name} back. Or stop broker ${broker}, move its folder ${name} to a safe place, and start it again.`
      : `If the leader of ${name} does not copy them again, let broker ${broker} lead and copy: make it the first replica ` +
        `with kafka-reassign-partitions.sh, and run ${elect}`;
    return { answer, advice };
  });
  return limited(reasons);
}

/** A store that is wiped gives each partition a sentence of its own. */
function limited(reasons: readonly Reason[]): Reason[] {
  const more = reasons.length - PARTITION_REASONS_MAX;
  const rest =
    more > 0 ? [{ answer: `There are ${more} more such findings. Name a topic to see its own.` }] : [];
  return [...reasons.slice(0, PARTITION_REASONS_MAX), ...rest];
}

function unknownTopicReasons(tiers: readonly DescribeTierResponse[]): Reason[] {
  const byId = new Map(tiers.flatMap(state => state.unknownTopics).map(each => [each.topicId, each]));
  return Array.from(byId.values(), ({ topic, topicId, remoteBytes, remoteSegments }) => ({
    answer:
      `The store keeps ${bytesText(Number(remoteBytes))} in ${remoteSegments} segments of a topic ${topic} with the id ` +
      `${topicId}. The cluster does not know that id, and no broker has seen the topic deleted.`,
    advice:
      'The objects of an unknown topic have its name and id in their keys. Remove them by hand if nobody needs them.',
  }));
}

function sizeSummary(
  tiers: readonly DescribeTierResponse[],
  partitions: readonly TierPartition[],
  topic: string | undefined,
): string {
  if (partitions.length === 0) {
    const subject = topic === undefined ? 'a tiered partition' : `a tiered partition of ${topic}`;
    return `No broker with a tier leads ${subject}. A topic is tiered if it has remote.storage.enable=true.`;
  }
  const stores = distinct(tiers.map(({ store }) => store || undefined)).join(', ') || 'The store';
  const bytes = bytesText(sum(partitions, each => each.remoteBytes));
  const segments = sum(partitions, each => each.remoteSegments);
  return `${stores} holds ${bytes} in ${segments} segments of ${namesOf(partitions)}.`;
}

function backupSummary(tiers: readonly DescribeTierResponse[]): string {
  const ages = tiers.map(({ backupAgeMs }) => Number(backupAgeMs)).filter(ageMs => ageMs >= 0);
  if (ages.length === 0) return 'No backup is made (docs/operators/BACKUP.md).';
  const lacking =
    ages.length < tiers.length ? `, and ${tiers.length - ages.length} of the brokers make none` : '';
  if (Math.max(...ages) >= NO_BACKUP_AGE_MS) return `No complete backup is known${lacking}.`;
  return `The backup is ${durationText(Math.max(...ages))} old${lacking}.`;
}

function namesOf(partitions: readonly TierPartition[]): string {
  return someOf(partitions.map(({ topic, partition }) => partitionKey(topic, partition)));
}

function sum<T>(items: readonly T[], amountOf: (item: T) => number | bigint): number {
  return items.reduce((total, item) => total + Number(amountOf(item)), 0);
}

function sentence(text: string): string {
  return text.endsWith('.') ? text : `${text}.`;
}
