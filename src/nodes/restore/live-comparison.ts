import { diff64 } from '../../base/int64.ts';
import { listTopics } from '../../client/admin/topics.ts';
import type { ClusterClient } from '../../client/cluster/cluster-client.ts';
import { EARLIEST, LATEST, listOffsets, REPORT_WAIT_MS } from '../../client/cluster/list-offsets.ts';
import { TopicLeaders } from '../../client/cluster/topic-leaders.ts';
import type { HostAndPort } from '../../client/connection/network-client.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { FetchRequest, FetchResponse } from '../../protocol/messages/01-fetch.ts';
import { storedBatchesOf } from '../../record/stored-batch.ts';
import { mapLimited } from '../../base/slots.ts';
import type { PartitionPlan } from './partition-plan.ts';
import type { Restored } from './restore-cluster.ts';
import type { BatchSample } from './restored-log.ts';

const FETCHES_AT_ONCE = 8;
const LAST_VERSION_WITH_NAMES = 12;

export interface LiveComparison {
  /** The partitions whose offsets were compared. */
  readonly comparedPartitions: number;
  /** The partitions whose last restored batch was also found equal to the live one. */
  readonly comparedBatches: number;
  /** The number of offsets that the live cluster has written since the backup. */
  readonly offsetsBehind: number;
  /** Partitions that only the live cluster has, or only the backup. A recent change of topics explains that. */
  readonly onlyLive: readonly string[];
  readonly onlyRestored: readonly string[];
  /** A sentence for each partition that differs, or cannot be compared. */
  readonly differences: readonly string[];
}

/** Compares the topics, the offsets and the last batch of each partition of a restore with the running original. */
export async function compareWithLive(
  client: ClusterClient,
  { plans, samples, source }: Restored,
): Promise<LiveComparison> {
  const topics = (await listTopics(client)).filter(({ name }) => name !== InternalTopic.REMOTE_LOG_METADATA);
  const live = new Map(
    topics.flatMap(({ name, id, partitions }) =>
      partitions.map(({ partition }) => [`${name}-${partition}`, id]),
    ),
  );
  const isLive = ({ name, partition }: PartitionPlan): boolean => live.get(name) === partition.topicId;
  const common = new Set(plans.filter(isLive).map(({ name }) => name));
  const compared = plans.filter(plan => isLive(plan) && plan.coverage !== 'left-out');
  const offsetsAt = (timestamp: number) =>
    listOffsets(
      client,
      compared.map(({ partition }) => ({ ...partition, timestamp })),
      { waitMs: REPORT_WAIT_MS },
    );
  const [starts, ends] = [await offsetsAt(EARLIEST), await offsetsAt(LATEST)];
  const leaders = new TopicLeaders(client, [...new Set(compared.map(({ partition }) => partition.topic))]);
  await leaders.refresh();

  let offsetsBehind = 0;
  let comparedBatches = 0;
  const differences = await mapLimited(compared, FETCHES_AT_ONCE, async plan => {
    const { name, partition, logStartOffset, endOffset } = plan;
    const [start, end] = [starts.get(name)!, ends.get(name)!];
    if (start instanceof KafkaError) return `${name} cannot be compared: ${start.message}`;
    if (end instanceof KafkaError) return `${name} cannot be compared: ${end.message}`;
    if (end.offset < endOffset)
      return `${name} ends at ${endOffset} in the backup, but at ${end.offset} in the cluster`;
    offsetsBehind += diff64(end.offset, endOffset);
    if (start.offset < logStartOffset)
      return `${name} begins at ${start.offset} in the cluster, but only at ${logStartOffset} in the backup`;
    const sample = samples.get(name);
    const leader = leaders.leaderOf(partition);
    const crc = sample && leader && (await liveChecksum(client, leader, plan, sample));
    if (crc === undefined) return undefined;
    if (crc === sample!.crc) comparedBatches++;
    // The cleaner may have removed records from the live batch since.
    else if (!source.image.configs.topic(partition.topic).get('cleanup.policy')?.includes('compact'))
      return `${name} has other records at offset ${sample!.offset} in the backup than in the cluster`;
    return undefined;
  });
  return {
    comparedPartitions: compared.length,
    comparedBatches,
    offsetsBehind,
    onlyLive: [...live.keys()].filter(name => !common.has(name)),
    onlyRestored: plans.filter(({ name }) => !common.has(name)).map(({ name }) => name),
    differences: differences.filter(each => each !== undefined),
  };
}

/** Returns `undefined` if the batch cannot be read now, for example because it has expired. */
async function liveChecksum(
  client: ClusterClient,
  leader: HostAndPort,
  { partition: { topic, partition } }: PartitionPlan,
  { offset }: BatchSample,
): Promise<number | undefined> {
  const { responses } = await client.send(
    'read records',
    leader,
    { request: FetchRequest, response: FetchResponse },
    {
      maxBytes: 1,
      topics: [{ topic, partitions: [{ partition, fetchOffset: offset, partitionMaxBytes: 1 }] }],
    },
    { minVersion: 4, maxVersion: LAST_VERSION_WITH_NAMES },
  );
  const answer = responses[0]?.partitions[0];
  if (answer?.errorCode !== Errors.NONE || answer.records === null) return undefined;
  const [batch] = storedBatchesOf(answer.records);
  return batch?.crc;
}
