import { entryKey, realEntry } from '../../../broker/backup/format/backup-format.ts';
import { diff64, type Offset } from '../../../common/base/int64.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import { listTopics } from '../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import {
  EARLIEST,
  LATEST,
  listOffsets,
  REPORT_WAIT_MS,
} from '../../../common/client/cluster/list-offsets.ts';
import { TopicLeaders } from '../../../common/client/cluster/topic-leaders.ts';
import { topicPartitionKey } from '../../../broker/log/format/topic-partition.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RemoteSegment } from '../../../broker/tiered/remote-segment.ts';
import { fetchBatch } from './fetch-batch.ts';
import type { PartitionPlan } from '../source/partition-plan.ts';
import type { Restored } from '../restore-cluster.ts';
import type { RestoreSource } from '../source/restore-source.ts';
import { restoreMarks } from '../../../common/client/admin/configs.ts';

const FETCHES_AT_ONCE = 8;
/** The time for the upload of a new partition, beyond two intervals. */
const UPLOAD_MS = 5_000;
/** A quota or a slow tier leaves a fetch without records. It is repeated until no batch has come for this long. */
const PATIENCE_MS = 10_000;
const RETRY_MS = 200;

export interface LiveComparison {
  /** The partitions whose offsets were compared. */
  readonly comparedPartitions: number;
  /** The partitions whose last restored batch was also found equal to the live one. */
  readonly comparedBatches: number;
  /** The number of offsets that the live cluster has written since the backup. */
  readonly offsetsBehind: number;
  /** Partitions that only the live cluster has, or only the backup. A recent change of topics can explain that. */
  readonly onlyLive: readonly string[];
  readonly onlyRestored: readonly string[];
  /** A sentence for each partition that differs, or cannot be compared. */
  readonly differences: readonly string[];
}

/**
 * Compares the topics, the offsets and the last batch of each partition of a restore with the running original.
 * `onWait` is told the longest time for which it waits until the backup has the partitions that it lacked.
 */
export async function compareWithLive(
  client: ClusterClient,
  { plans, samples, source }: Restored,
  onWait: (waitMs: number) => void = () => {},
): Promise<LiveComparison> {
  const live = await livePartitions(client);
  const isLive = ({ name, partition }: PartitionPlan): boolean => live.get(name) === entryKey(partition);
  const common = new Set(plans.filter(isLive).map(({ name }) => name));
  const compared = plans
    .filter(isLive)
    .filter(plan => plan.coverage !== 'left-out' || plan.missingFrom !== undefined);
  const offsetsAt = (timestamp: number) =>
    listOffsets(
      client,
      compared.map(({ partition }) => ({ ...partition, timestamp })),
      { waitMs: REPORT_WAIT_MS, ignoresDelay: true },
    );
  const [starts, ends] = [await offsetsAt(EARLIEST), await offsetsAt(LATEST)];
  const leaders = new TopicLeaders(client, [...new Set(compared.map(({ partition }) => partition.topic))]);
  await leaders.refresh();

  const { clock } = client.runtime;
  let lastBatchMs = clock.monotonicMs();
  const liveBatch = async ({ partition }: PartitionPlan, offset: Offset) => {
    const leader = leaders.leaderOf(partition);
    if (!leader) return leaders.noLeaderError(partition);
    for (; ; await client.pause(RETRY_MS)) {
      const batch = await fetchBatch(client, leader, partition, offset);
      if (batch !== undefined) lastBatchMs = clock.monotonicMs();
      if (batch !== undefined || clock.monotonicMs() - lastBatchMs > PATIENCE_MS) return batch;
    }
  };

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
    if (sample === undefined) return undefined;
    const batch = await liveBatch(plan, sample.offset);
    if (batch === undefined)
      return `${name} cannot be compared: no records have come for offset ${sample.offset}. Check the user's quota and the tier`;
    if (batch instanceof KafkaError && batch.code !== Errors.OFFSET_OUT_OF_RANGE)
      return `${name} cannot be compared: ${batch.message}`;
    // The batch may have expired since.
    if (batch instanceof KafkaError) return undefined;
    if (batch.crc === sample.crc) comparedBatches++;
    // The cleaner may have removed records from the live batch since.
    else if (!source.image.configs.topic(partition.topic).get('cleanup.policy')?.includes('compact'))
      return `${name} has other records at offset ${sample.offset} in the backup than in the cluster`;
    return undefined;
  });
  // Only the log start of the running cluster shows that retention has deleted the oldest records of the newest backup.
  const unexplained = plans
    .filter(plan => plan.missingFrom !== undefined && (source.isEarlier || !isLive(plan)))
    .map(
      ({ name, missingFrom, logStartOffset }) =>
        `${name} began at ${missingFrom}, but the store has it only from ${logStartOffset}`,
    );
  const onlyLive = [...live].filter(([name]) => !common.has(name));
  const lacking = source.isEarlier ? [] : await stillLacking(client, source, onlyLive, onWait);
  return {
    comparedPartitions: compared.length,
    comparedBatches,
    offsetsBehind,
    onlyLive: onlyLive.map(([name]) => name),
    onlyRestored: plans.filter(({ name }) => !common.has(name)).map(({ name }) => name),
    differences: [
      ...differences.filter(each => each !== undefined),
      ...unexplained,
      ...lacking.map(name => `${name} is not in the backup, and has not come into it within two intervals`),
    ],
  };
}

/** Whether the running cluster has deleted all records of a segment. */
export async function hasExpired(
  client: ClusterClient,
  { partition, endOffset }: RemoteSegment,
): Promise<boolean> {
  const name = topicPartitionKey(partition);
  if ((await livePartitions(client)).get(name) !== entryKey(partition)) return false;
  const starts = await listOffsets(client, [{ ...partition, timestamp: EARLIEST }], {
    waitMs: REPORT_WAIT_MS,
  });
  const start = starts.get(name)!;
  return !(start instanceof KafkaError) && start.offset > endOffset;
}

/** The `entryKey` of each partition that a backup should have, by name. */
async function livePartitions(client: ClusterClient): Promise<Map<string, string>> {
  const topics = (await listTopics(client)).filter(({ name }) => name !== InternalTopic.REMOTE_LOG_METADATA);
  const restoring = await restoreMarks(
    client,
    topics.map(({ name }) => name),
  );
  return new Map(
    topics
      .filter(({ name }) => !restoring.has(name))
      .flatMap(({ name, id, partitions }) =>
        partitions.map(({ partition }) => [`${name}-${partition}`, entryKey({ topicId: id, partition })]),
      ),
  );
}

/** The cluster does not tell the age of a partition. One that is only too new comes with the next backup. */
async function stillLacking(
  client: ClusterClient,
  { folder, survey }: RestoreSource,
  onlyLive: readonly (readonly [name: string, key: string])[],
  onWait: (waitMs: number) => void,
): Promise<string[]> {
  const { clock } = client.runtime;
  const intervalMs = Math.max(...survey.manifests.map(each => each.intervalMs));
  const waitMs = 2 * intervalMs + UPLOAD_MS;
  const endMs = clock.monotonicMs() + waitMs;
  let lacking = onlyLive;
  if (lacking.length > 0) onWait(waitMs);
  while (lacking.length > 0) {
    const isLast = clock.monotonicMs() >= endMs;
    const [{ entries }, live] = [await folder.survey(), await livePartitions(client)];
    lacking = lacking.filter(
      ([name, key]) => live.get(name) === key && realEntry(entries.get(key)) === undefined,
    );
    if (isLast) break;
    if (lacking.length > 0) await client.pause(waitMs / 20);
  }
  return lacking.map(([name]) => name);
}
