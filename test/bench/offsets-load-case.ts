import { setTimeout as sleep } from 'node:timers/promises';
import { coordinatorPartitionOf } from '../../src/broker/coordinator/runtime/coordinator-partition.ts';
import {
  OffsetCommitRequest,
  OffsetCommitResponse,
} from '../../src/common/protocol/messages/08-offset-commit.ts';
import {
  OffsetFetchRequest,
  OffsetFetchResponse,
} from '../../src/common/protocol/messages/09-offset-fetch.ts';
import type { BenchCase } from './bench-case.ts';
import { createServingTopics } from './bench-client.ts';
import { BenchConnection, check, isComing, waitForCoordinators } from './bench-connection.ts';

const MB = 1e6;
const TOPIC = 'committed';
const PARTITIONS = 100;
const OFFSETS = 1_000_000;
/** The default of `offsets.topic.num.partitions`. */
const COORDINATORS = 50;
const IN_FLIGHT = 50;
const LOOK_EVERY_MS = 2;

export const offsetsLoad: BenchCase = {
  name: 'offsets-load',
  about: '1,000,000 committed offsets of 10,000 groups, loaded at a restart',
  figures: {
    'first Metadata answer to all offsets': { unit: 'ms', better: 'less', barRatio: 0.5 },
    'restart to all offsets': { unit: 'ms', better: 'less', barRatio: 0.5 },
    'broker CPU, start included': { unit: 's', better: 'less' },
    'longest wait of a ping meanwhile': { unit: 'ms', better: 'less', barValue: 50 },
    'resident memory': { unit: 'MB', better: 'less' },
  },
  async run({ broker, scale }) {
    await createServingTopics(broker.port, [TOPIC], PARTITIONS);
    const groups = Array.from(
      { length: Math.ceil((OFFSETS * scale.share) / PARTITIONS) },
      (_, i) => `loaded-${i}`,
    );
    const writer = await BenchConnection.open(broker.port);
    await waitForCoordinators(writer);
    await inTurns(groups, group => commitAll(writer, group));
    writer.close();
    await broker.stop();

    const startMs = await broker.start();
    const startedAt = performance.now();
    const pings = await Pings.start(broker.port);
    const reader = await BenchConnection.open(broker.port);
    await waitUntilLoaded(reader, groups);
    const loadMs = performance.now() - startedAt;
    const longestMs = await pings.stop();
    const cpu = broker.cpuSeconds();
    const resident = broker.residentBytes() / MB;
    await inTurns(groups, group => verify(reader, group));
    reader.close();
    return {
      'first Metadata answer to all offsets': loadMs,
      'restart to all offsets': startMs + loadMs,
      'broker CPU, start included': cpu,
      'longest wait of a ping meanwhile': longestMs,
      'resident memory': resident,
    };
  },
};

async function inTurns(groups: readonly string[], work: (group: string) => Promise<void>): Promise<void> {
  for (let i = 0; i < groups.length; i += IN_FLIGHT)
    await Promise.all(groups.slice(i, i + IN_FLIGHT).map(work));
}

/** Every partition of a group has another offset. */
function offsetOf(group: string, partition: number): number {
  return coordinatorPartitionOf(group, 1_000_000) + partition;
}

async function commitAll(connection: BenchConnection, groupId: string): Promise<void> {
  const partitions = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset: offsetOf(groupId, partitionIndex),
    committedMetadata: '',
  }));
  const body = { groupId, topics: [{ name: TOPIC, partitions }] };
  const answer = await connection.send(OffsetCommitRequest, OffsetCommitResponse, 8, body);
  for (const { errorCode } of answer.topics[0]?.partitions ?? []) check('OffsetCommit', errorCode);
}

/** Asks one group of each coordinator for one offset until none of them loads any more. */
async function waitUntilLoaded(connection: BenchConnection, groups: readonly string[]): Promise<void> {
  const samples = new Map(groups.map(group => [coordinatorPartitionOf(group, COORDINATORS), group]));
  const topics = [{ name: TOPIC, partitionIndexes: [0] }];
  while (samples.size > 0) {
    const body = { groups: [...samples.values()].map(groupId => ({ groupId, topics })) };
    const answer = await connection.send(OffsetFetchRequest, OffsetFetchResponse, 8, body);
    for (const { groupId, errorCode } of answer.groups) {
      if (isComing(errorCode)) continue;
      check('OffsetFetch', errorCode);
      samples.delete(coordinatorPartitionOf(groupId, COORDINATORS));
    }
    if (samples.size > 0) await sleep(LOOK_EVERY_MS);
  }
}

async function verify(connection: BenchConnection, groupId: string): Promise<void> {
  const body = { groups: [{ groupId, topics: null }] };
  const answer = await connection.send(OffsetFetchRequest, OffsetFetchResponse, 8, body);
  const partitions = answer.groups[0]?.topics[0]?.partitions ?? [];
  const right = partitions.filter(each => each.committedOffset === offsetOf(groupId, each.partitionIndex));
  if (right.length !== PARTITIONS) throw new Error(`${groupId} has ${right.length} of ${PARTITIONS} offsets`);
}

/** Asks for the API versions, again and again: how long the broker does nothing else shows in the longest wait. */
class Pings {
  private isWanted = true;
  private readonly ended: Promise<number>;

  private constructor(connection: BenchConnection) {
    this.ended = this.run(connection);
    // Who stops the pings hears of it.
    this.ended.catch(() => {});
  }

  static async start(port: number): Promise<Pings> {
    return new Pings(await BenchConnection.open(port));
  }

  private async run(connection: BenchConnection): Promise<number> {
    let longestMs = 0;
    while (this.isWanted) {
      const sentAt = performance.now();
      await connection.ping();
      longestMs = Math.max(longestMs, performance.now() - sentAt);
      await sleep(1);
    }
    connection.close();
    return longestMs;
  }

  /** The longest wait, ms. */
  stop(): Promise<number> {
    this.isWanted = false;
    return this.ended;
  }
}
