import type { StopFacts, StopPartition } from '../../../broker/metadata/stop-rule.ts';
import { minInsyncReplicasOf } from '../../../common/client/admin/min-insync-replicas.ts';
import { describeLogDirs } from '../../../common/client/admin/log-dirs.ts';
import { isSilent, healthOf } from '../../../common/client/admin/quorum-health.ts';
import {
  describeTopics,
  listPartitions,
  type PartitionDescription,
} from '../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { keyOf } from '../../../common/client/cluster/topic-partition.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { NodeTrouble } from '../../../common/protocol/messages/30012-drain-nodes.ts';
import { type WatchedQuorum, watchQuorum } from '../current-voters.ts';
import { isLasting, type Obstacle, obstacleOf } from '../obstacle.ts';
import { drainedNodesOf } from './drain-problems.ts';
import { isAbsent, votersOf } from './node-problems.ts';
import { type BrokerReport, given, limitOf, type Survey, surveyCluster } from './survey.ts';

/** The time for watching the quorum, and then for the view of each broker. */
const STEP_MS = 12_000;

/** A cluster as a command sees it before a node is stopped. */
export interface StopSurvey extends StopFacts {
  readonly survey: Survey;
  /** `undefined` if no active controller has answered. */
  readonly quorum: WatchedQuorum | undefined;
  readonly partitions: readonly (StopPartition & PartitionDescription)[];
  /** The requests that have failed. The facts are incomplete if there are any. */
  readonly gaps: readonly Obstacle[];
}

interface BrokerView {
  readonly partitions: readonly PartitionDescription[];
  /** `min.insync.replicas` of the topics that the broker has replicas of. */
  readonly minimums: ReadonlyMap<string, number>;
}

/**
 * Adds to the survey of the verdict the evidence that a stop needs. It watches the voters fetch, and asks every broker
 * for the ISRs last, because one broker's metadata may be stale. Where brokers differ, the more cautious answer counts.
 * Rejects with `KafkaError` if no broker answers. The client needs `HELD_APIS`.
 */
export async function surveyForStop(client: ClusterClient): Promise<StopSurvey> {
  const survey = await surveyCluster(client, { withTransactions: false });
  if ('failures' in survey) throw survey.failures[0]!;
  const answering = survey.reports.filter(({ silence }) => silence === undefined);
  const quorum =
    survey.quorum instanceof KafkaError
      ? survey.quorum
      : await limitOf(client, survey.from, STEP_MS)(watchQuorum(client, survey.from));
  const answers = await Promise.all(
    answering.map(report => limitOf(client, report.broker, STEP_MS)(viewOf(client, report))),
  );
  const views = answers.flatMap(each => given(each) ?? []);
  const refusals = answers.filter(each => each instanceof KafkaError).filter(isLasting);
  const errors = [...(quorum instanceof KafkaError ? [quorum] : []), ...refusals];
  if (views.length === 0 && refusals.length === 0)
    errors.push(
      new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'no broker answers at the address that it advertises'),
    );

  const drained = drainedNodesOf(survey);
  const running = new Set(survey.brokers.filter(({ fenced }) => !fenced).map(({ id }) => id));
  const present = new Set(
    answering
      .filter((_, slot) => !(answers[slot] instanceof KafkaError) || isLasting(answers[slot]))
      .map(({ broker }) => broker.id),
  );
  return {
    survey,
    quorum: given(quorum),
    partitions: merged(survey, views),
    brokerIds: survey.brokers.map(({ id }) => id),
    troubleOf: id => (!running.has(id) ? 'down' : present.has(id) ? ifDrained(id, drained) : 'silent'),
    voters: quorum instanceof KafkaError ? reportedTroubles(survey, drained) : voterTroubles(quorum, drained),
    gaps: [...new Map(errors.map(obstacleOf).map(gap => [gap.reason, gap])).values()],
  };
}

async function viewOf(client: ClusterClient, { broker, directories }: BrokerReport): Promise<BrokerView> {
  const stored = (given(directories) ?? (await describeLogDirs(client, broker))).flatMap(
    each => each.replicas,
  );
  const partitions = await listPartitions(client, broker);
  // Metadata leaves out a topic that the user may not describe without an error, but DescribeLogDirs lists it.
  const listed = new Set(partitions.map(({ topic }) => topic));
  for (const topic of new Set(stored.map(each => each.topic))) {
    if (listed.has(topic)) continue;
    await describeTopics(client, [topic]).catch((error: unknown) => {
      // The files of a deleted topic may still be there.
      if (!(error instanceof KafkaError) || error.code !== Errors.UNKNOWN_TOPIC_OR_PARTITION) throw error;
    });
  }
  const held = partitions.filter(({ replicas }) => replicas.includes(broker.id));
  const topics = held.map(({ topic }) => topic);
  return { partitions, minimums: await minInsyncReplicasOf(client, topics, { from: broker }) };
}

function merged(survey: Survey, views: readonly BrokerView[]): StopSurvey['partitions'] {
  const minimums = new Map(survey.minimums);
  const partitions = new Map<string, PartitionDescription>();
  for (const view of views) {
    for (const [topic, minimum] of view.minimums)
      minimums.set(topic, Math.max(minimum, minimums.get(topic) ?? 1));
    for (const each of view.partitions) {
      const known = partitions.get(keyOf(each)) ?? each;
      const isr = each.isr.filter(id => known.isr.includes(id));
      partitions.set(keyOf(each), { ...each, isr, leader: known.leader < 0 ? known.leader : each.leader });
    }
  }
  const moves = new Map(survey.reassigning?.map(each => [keyOf(each), each]));
  const onFullDisks = new Set(
    survey.reports.flatMap(({ broker, directories, fullDirectories }) =>
      (given(directories) ?? [])
        .filter(({ path }) => fullDirectories.includes(path))
        .flatMap(({ replicas }) => replicas.map(each => `${broker.id} ${keyOf(each)}`)),
    ),
  );
  return Array.from(partitions, ([key, each]) => ({
    ...each,
    adding: moves.get(key)?.adding ?? [],
    removing: moves.get(key)?.removing ?? [],
    stalled: each.replicas.filter(id => onFullDisks.has(`${id} ${key}`)),
    minimum: minimums.get(each.topic) ?? 1,
  }));
}

/** Without an active controller, the brokers' reports still name the voters that are missing. */
function reportedTroubles(survey: Survey, drained: readonly number[]): StopFacts['voters'] {
  return new Map(
    votersOf(survey).map(voter => [
      voter.nodeId,
      isAbsent(voter) ? 'silent' : ifDrained(voter.nodeId, drained),
    ]),
  );
}

/** The trouble of each voter of a watched quorum, as the stop rule needs it. */
export function voterTroubles(quorum: WatchedQuorum, drained: readonly number[]): StopFacts['voters'] {
  return new Map(
    healthOf(quorum.state).voters.map(voter => {
      // A voter that has not fetched from this leader at all has not done so while it was watched either.
      const trouble = isSilent(voter) || voter.silentMs < 0 ? 'down' : 'silent';
      return [voter.id, quorum.current.includes(voter.id) ? ifDrained(voter.id, drained) : trouble];
    }),
  );
}

function ifDrained(id: number, drained: readonly number[]): NodeTrouble | undefined {
  return drained.includes(id) ? 'drained' : undefined;
}
