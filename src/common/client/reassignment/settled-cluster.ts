import { machineOf, unknownMachinesNote, withMachines } from '../admin/broker-machines.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { DESCRIBE_HEALING } from '../../protocol/messages/30002-describe-healing.ts';
import { ConfigType, describeConfigs } from '../admin/configs.ts';
import { describeLogDirs, type LogDirDescription } from '../admin/log-dirs.ts';
import { describeReassignments } from '../admin/reassignments.ts';
import { listPartitions, type PartitionDescription } from '../admin/topics.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../cluster/cluster-nodes.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import { type PlannedBroker, type PlannedCluster, type PlannedPartition, sumOf } from './placement.ts';
import { PlanError } from './plan-error.ts';

const POLL_MS = 200;
const SETTLE_MS = 30_000;
/** The time between the two readings of the log sizes that give the traffic. */
const TRAFFIC_MS = 3_000;
const RESERVE_KEY = 'log.dirs.min.free.bytes';
const DEFAULT_RESERVE_BYTES = 100 * 1024 * 1024;
/** A directory that was short of space takes records again with this much more than its reserve, or a tenth more. */
const MARGIN_MIN_BYTES = 1024 * 1024;

/** The log directories by broker id. Brokers that are down or did not answer are missing. */
export type DiskReading = ReadonlyMap<number, readonly LogDirDescription[]>;

export interface ReadOptions {
  /** The brokers that are to leave the cluster, beside those that other commands are decommissioning. */
  readonly leaving?: readonly number[];
  /** Reads the log sizes twice, which takes a few seconds. */
  readonly withTraffic?: boolean;
}

/**
 * Reads all that a plan depends on. Rejects with a {@link PlanError} while partitions are being moved, because their
 * lists of replicas and the free space are not final then.
 */
export async function readSettledCluster(
  client: ClusterClient,
  { leaving = [], withTraffic = false }: ReadOptions = {},
): Promise<PlannedCluster> {
  const { clock } = client.runtime;
  const startMs = clock.monotonicMs();
  const earlier = withTraffic ? await readDisks(client, (await describeCluster(client)).brokers) : undefined;
  if (withTraffic) await client.pause(TRAFFIC_MS);
  const { brokers: described, partitions, states } = await settledMetadata(client);
  const seconds = (clock.monotonicMs() - startMs) / 1000;
  const disks = await readDisks(client, described);
  const brokers = await withMachines(client, described);
  const failing = await failingBrokers(client);
  const planned = brokers.map(async (broker): Promise<PlannedBroker> => {
    const { id, rack, fenced } = broker;
    const host = machineOf(broker);
    const online = disks.get(id)?.filter(({ errorCode }) => errorCode === Errors.NONE) ?? [];
    const reserveBytes = online.length === 0 ? 0 : await reserveOf(client, broker);
    const directories = online
      .filter(({ totalBytes }) => totalBytes > 0)
      .map(({ path, totalBytes, usableBytes, isCordoned, device }, index) => ({
        path,
        // Apache Kafka does not name the device. Its brokers on one host are taken to share disks.
        disk: `${host} ${totalBytes} ${device ?? `at ${index}`}`,
        totalBytes: Number(totalBytes),
        freeBytes: Number(usableBytes) - reserveBytes,
        isCordoned,
      }));
    return {
      ...{ id, rack, host, directories, isDown: fenced },
      isLeaving: leaving.includes(id) || states.leaving.includes(id),
      isStopping: states.stopping.includes(id),
      isDrained: states.drained.includes(id),
      isCordoned: online.length > 0 && online.every(({ isCordoned }) => isCordoned),
      isUnhealthy: failing.has(id) || online.length === 0,
    };
  });
  return {
    brokers: await Promise.all(planned),
    partitions: measured(partitions, disks, earlier, seconds),
    caveat: unknownMachinesNote(brokers),
  };
}

/** Throws a {@link PlanError} unless `ongoing` is empty. */
export function refuseMoving(ongoing: readonly TopicPartition[]): void {
  if (ongoing.length === 0) return;
  const first = partitionKey(ongoing[0]!.topic, ongoing[0]!.partition);
  const text = `there are ${ongoing.length} partitions that are being moved already, the first is ${first}`;
  throw new PlanError({ kind: 'already-moving' }, text);
}

/** Reads the log directories of the running ones of `brokers`, with all replicas or with those of `partitions`. */
export async function readDisks(
  client: ClusterClient,
  brokers: readonly BrokerDescription[],
  partitions?: readonly TopicPartition[],
): Promise<DiskReading> {
  const read = async (broker: BrokerDescription) => {
    const directories = await ifAnswered(describeLogDirs(client, broker, false, partitions));
    return directories === undefined ? [] : [[broker.id, directories] as const];
  };
  return new Map((await Promise.all(brokers.filter(({ fenced }) => !fenced).map(read))).flat());
}

/** The free space that a broker's log directories need to take records. Apache Kafka has no reserve. */
export async function reserveOf(client: ClusterClient, broker: BrokerDescription): Promise<number> {
  const name = String(broker.id);
  const options = { from: broker, keys: [RESERVE_KEY] };
  const entries = (await ifAnswered(describeConfigs(client, ConfigType.broker, [name], options)))?.get(name);
  const bytes = entries === undefined ? DEFAULT_RESERVE_BYTES : Number(entries[0]?.value ?? 0);
  return bytes + Math.max(bytes / 10, MARGIN_MIN_BYTES);
}

/** Resolves to `undefined` if the cluster refuses the request, or does not answer. */
export async function ifAnswered<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof KafkaError) return undefined;
    throw error;
  }
}

/**
 * Reads the metadata once all running brokers report the same replicas. A broker that is behind the controller would
 * still list the replicas that a finished move has removed, and a plan would count them.
 */
async function settledMetadata(client: ClusterClient) {
  const replicasOf = (known: readonly PartitionDescription[]): string =>
    JSON.stringify(known.map(({ topic, partition, replicas }) => [topic, partition, replicas]));
  const retry = new RetryTimer(client.runtime, SETTLE_MS, POLL_MS);
  for (;;) {
    await retry.pause();
    const { brokers } = await describeCluster(client, { withMachines: true });
    const partitions = await listPartitions(client);
    const states = await describeReassignments(client);
    refuseMoving(states.ongoing);
    const expected = replicasOf(partitions);
    let behind: number | undefined;
    for (const { id, fenced, host, port } of brokers) {
      if (fenced || behind !== undefined) continue;
      const own = await ifAnswered(listPartitions(client, { host, port }));
      if (own !== undefined && replicasOf(own) !== expected) behind = id;
    }
    if (behind === undefined) return { brokers, partitions, states };
    if (retry.isExpired) {
      throw new PlanError(
        { kind: 'broker-behind', broker: behind },
        `broker ${behind} knows other replicas than the rest of the cluster after ${SETTLE_MS / 1000} s: no plan can be made`,
      );
    }
  }
}

/** The brokers whose disks or links the controller finds failing. Apache Kafka does not tell. */
async function failingBrokers(client: ClusterClient): Promise<Set<number>> {
  // Each broker answers for itself, and for the controllers that are no brokers.
  const { brokers } = await describeCluster(client, { withFenced: false });
  const answers = await Promise.all(
    brokers.map(({ host, port }, index) =>
      ifAnswered(
        client.askAt(
          { host, port },
          'ask for the health',
          DESCRIBE_HEALING,
          { withControllers: index === 0 },
          topLevel,
        ),
      ),
    ),
  );
  const failing = answers
    .flatMap(answer => answer?.nodes.flatMap(({ entries }) => entries) ?? [])
    .filter(({ act, subjectType }) => act === 'handover' && subjectType === 'broker')
    .filter(
      ({ state, details }) =>
        state === 'blocked' || details.some(({ name, value }) => name === 'isFailing' && value === 'true'),
    );
  return new Set(failing.map(({ subjectName }) => Number(subjectName)));
}

/** The replicas of a reading, by broker id and {@link partitionKey}. */
function replicasIn(
  reading: DiskReading | undefined,
): Map<number, Map<string, { path: string; bytes: number }>> {
  const ofBroker = (directories: readonly LogDirDescription[]) =>
    directories.flatMap(({ path, replicas }) =>
      replicas
        .filter(({ isFuture }) => !isFuture)
        .map(
          ({ topic, partition, size }) =>
            [partitionKey(topic, partition), { path, bytes: Number(size) }] as const,
        ),
    );
  return new Map(Array.from(reading ?? [], ([id, directories]) => [id, new Map(ofBroker(directories))]));
}

/** Adds sizes, directories and traffic to the partitions. */
function measured(
  partitions: readonly PartitionDescription[],
  reading: DiskReading,
  earlier: DiskReading | undefined,
  seconds: number,
): PlannedPartition[] {
  const [now, before] = [replicasIn(reading), replicasIn(earlier)];
  const sized = partitions.map(each => {
    const key = partitionKey(each.topic, each.partition);
    const found = each.replicas.map(id => now.get(id)?.get(key));
    // Replicas delete their old segments at different times, so the one that has grown most is right.
    const growths = each.isr
      .map(
        id => (now.get(id)?.get(key)?.bytes ?? Number.NaN) - (before.get(id)?.get(key)?.bytes ?? Number.NaN),
      )
      .filter(bytes => !Number.isNaN(bytes));
    return {
      ...each,
      bytes: now.get(each.leader)?.get(key)?.bytes ?? Math.max(...found.map(replica => replica?.bytes ?? 0)),
      directories: found.map(replica => replica?.path),
      traffic: growths.length === 0 ? 0 : Math.max(...growths) / seconds,
    };
  });
  // A log that has shrunk hides its traffic, so it gets the mean of the other partitions of its topic.
  for (const all of Map.groupBy(sized, ({ topic }) => topic).values()) {
    const known = all.filter(({ traffic }) => traffic >= 0);
    const mean = sumOf(known, ({ traffic }) => traffic) / known.length || 0;
    for (const each of all) each.traffic = Math.ceil(each.traffic < 0 ? Math.max(1, mean) : each.traffic);
  }
  return sized;
}
