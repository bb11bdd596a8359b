import type { LeaderEpoch, Offset, Timestamp } from '../../../common/base/int64.ts';
import { ListOffsetsTimestamp, readsRecords } from '../../log/read/log-offset-lookup.ts';
import { type FetchIsolation, consumerIsolation, isLimited } from '../../log/state/read-limit.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import { DEBUGGING_CONSUMER } from '../../../common/protocol/messages/01-fetch.ts';
import { LIST_OFFSETS, type ListOffsetsRequest } from '../../../common/protocol/messages/02-list-offsets.ts';
import { SCHEMAS_TOPIC } from '../../../common/schemas/topic/topic-records.ts';
import { CONSUMER } from '../../replication/fetch/fetch-params.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import { isOfChannel } from '../../channels/leader/channel-purposes.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { repeatedIn } from './allowed-topics.ts';
import { defineHandler } from './handler.ts';
import { ownSyncs } from './own-syncs.ts';
import type { RequestContext } from '../network/request-context.ts';
import { awaitRemoteLookup } from './02-list-offsets-in-tier.ts';

const { LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD } =
  ListOffsetsTimestamp;
const FIRST_VERSION_OF_LEADER_EPOCHS = 4;
const FIRST_VERSION_OF_OFFSET_NOT_AVAILABLE = 5;
/** The first version of ListOffsets that knows each special timestamp. */
const FIRST_VERSION_OF: ReadonlyMap<Timestamp, number> = new Map([
  [LATEST, 0],
  [EARLIEST, 0],
  [MAX_TIMESTAMP, 7],
  [EARLIEST_LOCAL, 8],
  [LATEST_TIERED, 9],
  [EARLIEST_PENDING_UPLOAD, 11],
]);

type RequestedPartition = ListOffsetsRequest['topics'][number]['partitions'][number];

interface ListedOffset {
  readonly errorCode: number;
  readonly timestamp: Timestamp;
  readonly offset: Offset;
  readonly leaderEpoch: LeaderEpoch;
  readonly oldStyleOffsets: Offset[];
}

interface ListedPartition extends ListedOffset {
  readonly partitionIndex: number;
}

const NONE: ListedOffset = { errorCode: 0, timestamp: -1, offset: -1, leaderEpoch: -1, oldStyleOffsets: [] };

/**
 * ListOffsets, v0 to v11.
 *
 * - v0: the starts of segments before a timestamp. v1: one offset by timestamp. v2: isolation levels.
 * - v4: leader epochs. v6: flexible. v7: the largest timestamp. v8: earliest local. v9: latest tiered. v10: a timeout.
 * - v11: earliest not yet in tiered storage.
 */
export const listOffsetsHandler = defineHandler({
  ...LIST_OFFSETS,
  authorize: ['Describe Topic'],
  async handle(context, request, broker, rights) {
    const mayDescribe = rights.filter('Describe Topic');
    const duplicates = repeatedIn(
      request.topics.flatMap(({ name, partitions }) =>
        partitions.map(each => `${name}-${each.partitionIndex}`),
      ),
    );
    const syncs = ownSyncs(broker, request.topics);
    if (syncs !== undefined) await syncs;
    const topics: { name: string; partitions: ListedPartition[] }[] = [];
    const running: Promise<void>[] = [];
    const isOver = broker.runtime.turns.answers.begin();
    for (const { name, partitions } of request.topics) {
      if (mayDescribe?.(name) === false) {
        topics.push({ name, partitions: partitions.map(forbidden) });
        continue;
      }
      const listed: ListedPartition[] = [];
      for (const wanted of partitions) {
        const { partitionIndex, timestamp } = wanted;
        if (duplicates.has(`${name}-${partitionIndex}`)) {
          listed.push({ ...NONE, partitionIndex, errorCode: Errors.INVALID_REQUEST });
          continue;
        }
        if (isOver()) await broker.runtime.turns.answers.next();
        const found = listOne(context, request, name, wanted, broker);
        const log = broker.replicaManager.partition(name, partitionIndex)?.log;
        if (!readsTier(timestamp, log) && log?.readers.readLimit === undefined) {
          listed.push({ partitionIndex, ...(await found) });
          continue;
        }
        // Look-ups in the tier and searches for due records run side by side, so that their waits do not add up.
        const slot = listed.push({ ...NONE, partitionIndex }) - 1;
        running.push(
          found.then(offset => {
            listed[slot] = { partitionIndex, ...offset };
          }),
        );
      }
      topics.push({ name, partitions: listed });
    }
    if (running.length > 0) await Promise.all(running);
    return { topics };
  },
  failure: (request, errorCode) => ({
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    })),
  }),
});

function forbidden({ partitionIndex }: RequestedPartition): ListedPartition {
  return { ...NONE, partitionIndex, errorCode: Errors.TOPIC_AUTHORIZATION_FAILED };
}

function readsTier(timestamp: Timestamp, log: UnifiedLog | undefined): boolean {
  return readsRecords(timestamp) && log?.isTiered === true;
}

/** A follower, or a tool that compares replicas, asks for the end of the log itself. */
function isolationOf(
  { replicaId, isolationLevel, ignoresDelay }: ListOffsetsRequest,
  timestamp: Timestamp,
): FetchIsolation {
  if (replicaId !== CONSUMER) return 'logEnd';
  return consumerIsolation(isolationLevel === 1, ignoresDelay && timestamp === LATEST);
}

async function listOne(
  context: RequestContext,
  request: ListOffsetsRequest,
  topic: string,
  wanted: RequestedPartition,
  broker: BrokerServices,
): Promise<ListedOffset> {
  try {
    const { timestamp } = wanted;
    const isolation = isolationOf(request, timestamp);
    if (timestamp < 0 && context.apiVersion < (FIRST_VERSION_OF.get(timestamp) ?? Number.POSITIVE_INFINITY)) {
      throw new KafkaError(
        Errors.UNSUPPORTED_VERSION,
        `version ${context.apiVersion} has no timestamp ${timestamp}`,
      );
    }
    const partition = broker.replicaManager.partitionOrThrow({ topic, partition: wanted.partitionIndex });
    const log =
      request.replicaId === DEBUGGING_CONSUMER
        ? partition.anyLog()
        : partition.leaderLog(wanted.currentLeaderEpoch);
    partition.checkLeaderEpoch(wanted.currentLeaderEpoch);
    if (context.apiVersion > 0 && timestamp === LATEST && isolation !== 'logEnd')
      checkOffsetsAreKnown(context, partition, log);
    const { readLimit } = log.readers;
    if (readLimit !== undefined && isLimited(isolation) && timestamp !== EARLIEST) {
      await readLimit.refresh().catch((error: Error) => {
        throw notAvailable(context, error.message);
      });
      if (readsRecords(timestamp)) await broker.runtime.turns.answers.pause();
    }
    if (context.apiVersion === 0) {
      return { ...NONE, oldStyleOffsets: segmentStarts(log, timestamp, wanted.maxNumOffsets) };
    }
    let lookup = log.fetchOffsetByTimestamp(timestamp, isolation);
    if (readsTier(timestamp, log)) {
      const timeoutMs =
        request.timeoutMs > 0
          ? request.timeoutMs
          : broker.config.long('remote.list.offsets.request.timeout.ms');
      lookup = awaitRemoteLookup(lookup, partition, broker.runtime.timers, timeoutMs);
    }
    const found = await lookup;
    // A broker refuses a record for good if `_schemas` lacks its schema, so a former leader must not tell the end.
    if (
      topic === SCHEMAS_TOPIC &&
      isOfChannel(context.clientId, 'schemas') &&
      partition.registration.replicas.length > 1
    )
      await broker.leadership.confirm(partition, { needsEvidence: true });
    if (found === undefined) {
      if (isolation !== 'logEnd') checkOffsetsAreKnown(context, partition, log);
      return NONE;
    }
    const leaderEpoch = context.apiVersion >= FIRST_VERSION_OF_LEADER_EPOCHS ? found.leaderEpoch : -1;
    return { ...NONE, timestamp: found.timestamp, offset: found.offset, leaderEpoch };
  } catch (error) {
    return { ...NONE, errorCode: errorCodeOf(error) };
  }
}

/**
 * A new leader does not know how far its predecessor had committed until its high watermark reaches the start of its
 * epoch. Before that it could return a lower end offset than clients have already seen (KIP-207).
 */
function checkOffsetsAreKnown(context: RequestContext, partition: Partition, log: UnifiedLog): void {
  const start = partition.leaderEpochStartOffset;
  if (start === undefined || start <= log.highWatermark) return;
  throw notAvailable(context, 'the leader is new and does not know yet what is committed');
}

function notAvailable({ apiVersion }: RequestContext, reason: string): KafkaError {
  const knowsCode = apiVersion >= FIRST_VERSION_OF_OFFSET_NOT_AVAILABLE;
  return new KafkaError(knowsCode ? Errors.OFFSET_NOT_AVAILABLE : Errors.LEADER_NOT_AVAILABLE, reason);
}

/** The answer of v0: the start offsets of segments, newest first. The high watermark replaces offsets above it. */
function segmentStarts(log: UnifiedLog, timestamp: Timestamp, maxCount: number): Offset[] {
  const { highWatermark } = log;
  const offsets = log.queries.legacyFetchOffsetsBefore(timestamp, maxCount);
  if (!offsets.some(offset => offset > highWatermark)) return offsets;
  return [highWatermark, ...offsets.filter(offset => offset < highWatermark)];
}
