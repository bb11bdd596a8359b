import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { METADATA, type MetadataResponse } from '../../../src/common/protocol/messages/03-metadata.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import type { Infer } from '../../../src/common/protocol/schema.ts';
import { check, openPingedClient } from './pinged-client.ts';

const PATIENCE_MS = 120_000;
const TOPIC_RESOURCE = 2;
const SET = 0;

/** Creates topics one after the other, as a tool would, over one connection. They get the default number of replicas. */
async function createTopics(
  port: number,
  names: readonly string[],
  partitions: number,
  settings: Readonly<Record<string, string>> = {},
): Promise<void> {
  const client = await openPingedClient(port);
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
  for (const name of names) {
    const answer = await client.send(CREATE_TOPICS, 5, {
      topics: [{ name, numPartitions: partitions, replicationFactor: -1, assignments: [], configs }],
      timeoutMs: 60_000,
    });
    const code = answer.topics[0]?.errorCode;
    if (code !== 0) throw new Error(`creating ${name} was answered with error ${code}`);
  }
  client.close();
}

export async function setTopicConfig(
  port: number,
  topic: string,
  name: string,
  value: string,
): Promise<void> {
  const client = await openPingedClient(port);
  const answer = await client.send(INCREMENTAL_ALTER_CONFIGS, 1, {
    resources: [
      { resourceType: TOPIC_RESOURCE, resourceName: topic, configs: [{ name, configOperation: SET, value }] },
    ],
  });
  client.close();
  check(`changing ${topic}`, answer.responses[0]!.errorCode);
}

/** Partition indexes by the name of their topic. */
export type Partitions = ReadonlyMap<string, readonly number[]>;

/**
 * Waits until every partition of the topics has a leader that serves: Metadata and ListOffsets say so. Returns the
 * partitions of each leader, by its port.
 */
export async function waitForLeaders(
  port: number,
  names: readonly string[],
  partitions: number,
): Promise<ReadonlyMap<number, Partitions>> {
  const deadline = performance.now() + PATIENCE_MS;
  while (performance.now() < deadline) {
    const leaders = await leadersOf(port, names, partitions);
    const serving = await Promise.all([...(leaders ?? [])].map(([leader, led]) => serves(leader, led)));
    if (leaders !== undefined && serving.every(Boolean)) return leaders;
    await new Promise(resolve => setTimeout(resolve, 10));
  }
  throw new Error('not every partition has a leader');
}

/** Returns undefined while a partition has no leader. */
async function leadersOf(
  port: number,
  names: readonly string[],
  partitions: number,
): Promise<Map<number, Partitions> | undefined> {
  const { brokers, topics } = await metadataOf(port, names);
  const leaders = new Map(
    brokers.map(({ nodeId, port }) => [nodeId, { port, led: new Map<string, number[]>() }]),
  );
  for (const topic of topics) {
    if (topic.partitions.length !== partitions) return undefined;
    for (const { partitionIndex, leaderId } of topic.partitions) {
      const led = leaders.get(leaderId)?.led;
      if (led === undefined) return undefined;
      if (!led.has(topic.name!)) led.set(topic.name!, []);
      led.get(topic.name!)!.push(partitionIndex);
    }
  }
  return new Map([...leaders.values()].filter(({ led }) => led.size > 0).map(({ port, led }) => [port, led]));
}

async function metadataOf(port: number, names: readonly string[]): Promise<Infer<typeof MetadataResponse>> {
  const client = await openPingedClient(port);
  const body = { topics: names.map(name => ({ name })), allowAutoTopicCreation: false };
  return client.send(METADATA, 8, body).finally(() => client.close());
}

async function serves(port: number, partitions: Partitions): Promise<boolean> {
  const client = await openPingedClient(port);
  const { topics } = await client.send(LIST_OFFSETS, 5, {
    replicaId: -1,
    topics: [...partitions].map(([name, indexes]) => ({
      name,
      partitions: indexes.map(partitionIndex => ({ partitionIndex, timestamp: -1 })),
    })),
  });
  client.close();
  return topics.every(topic => topic.partitions.every(({ errorCode }) => errorCode === 0));
}

/** Creates topics whose partitions serve when this returns. */
export async function createServingTopics(
  port: number,
  names: readonly string[],
  partitions: number,
  settings: Readonly<Record<string, string>> = {},
): Promise<void> {
  await createTopics(port, names, partitions, settings);
  await waitForLeaders(port, names, partitions);
}
