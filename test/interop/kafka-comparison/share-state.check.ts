import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { shareRecordSerde } from '../../../src/broker/coordinator/share-state/share-records.ts';
import {
  SHARE_STATE_APIS,
  type ShareStateApi,
} from '../../../src/broker/coordinator/share-state/share-state-apis.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { createTopic } from '../../support/clients/client-records.ts';
import {
  launchOf,
  type TargetName,
  targetName,
  temporaryFolder,
} from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { segmentFiles } from '../../support/logs/log-directory-files.ts';
import { WireClient } from '../../support/wire/wire-client.ts';

const STATE_TOPIC = '__share_group_state';
const PROPERTIES = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'share.coordinator.snapshot.update.records.per.snapshot': '3',
};
const UNKNOWN_ID = 'dW5rbm93bnVua25vd25-AA';
const COORDINATOR_ERRORS = [14, 15, 16];

/** `first-last:state*count` of each batch. */
function batches(text: string) {
  return text.split(' ').map(each => {
    const [firstOffset, lastOffset, deliveryState, deliveryCount] = each.split(/[-:x]/).map(Number);
    return { firstOffset, lastOffset, deliveryState, deliveryCount };
  });
}

/** The requests of one group about the partitions of a topic. */
class Group {
  /** What was asked, and the codes and states in the answers. */
  readonly said: unknown[] = [];
  private readonly client: WireClient;
  private readonly groupId: string;
  private readonly topicId: string;

  constructor(client: WireClient, groupId: string, topicId: string) {
    this.client = client;
    this.groupId = groupId;
    this.topicId = topicId;
  }

  async ask(name: ShareStateApi, partitions: object[], more: object = {}) {
    const api = SHARE_STATE_APIS[name];
    const topics = [{ topicId: this.topicId, partitions }];
    const body = { groupId: this.groupId, topics, ...more };
    const answer = await this.client.send(api, api.request.maxVersion, body as never);
    const results = answer.results.map(({ topicId, partitions: results }) => ({
      isKnown: topicId === this.topicId,
      partitions: results
        .map(({ errorMessage: _inOwnWords, ...result }) => result)
        .sort((a, b) => a.partition - b.partition),
    }));
    this.said.push({ api, partitions, more: Object.keys(more), results });
    return results;
  }

  /** What groups do, and what they may not. */
  async life(): Promise<void> {
    const write = (
      partition: number,
      stateEpoch: number,
      leaderEpoch: number,
      startOffset: number,
      text = '',
    ) =>
      this.ask('write', [
        {
          partition,
          stateEpoch,
          leaderEpoch,
          startOffset,
          deliveryCompleteCount: Math.max(0, startOffset),
          stateBatches: text === '' ? [] : batches(text),
        },
      ]);
    for (const api of ['read', 'readSummary', 'delete'] as const)
      await this.ask(api, [{ partition: 0, leaderEpoch: 0 }]);
    await write(0, 0, 0, 0, '0-9:2x1');
    // Beginnings
    await this.ask('initialize', [
      { partition: 0, stateEpoch: 1, startOffset: -1 },
      { partition: 1, stateEpoch: 2, startOffset: 10 },
      { partition: -1, stateEpoch: 1, startOffset: 0 },
      { partition: 99, stateEpoch: 1, startOffset: 0 },
    ]);
    for (const stateEpoch of [-1, 0, 1])
      await this.ask('initialize', [{ partition: 0, stateEpoch, startOffset: -1 }]);
    await this.ask('readSummary', [
      { partition: 0, leaderEpoch: 0 },
      { partition: 1, leaderEpoch: 0 },
      { partition: 2, leaderEpoch: 0 },
    ]);
    // Leaders
    for (const leaderEpoch of [3, 3, 2, -1, 4]) await this.ask('read', [{ partition: 0, leaderEpoch }]);
    // Writes, with updates and snapshots
    await write(0, 1, 4, 0, '0-9:0x1 10-19:2x1');
    await write(0, 1, 4, -1, '3-5:2x2 4-12:4x1');
    await write(0, 1, 4, 4, '20-24:0x1 22-22:2x1 25-30:0x1');
    await write(0, 1, 4, 2, '31-31:2x1');
    await write(0, 1, 4, 6);
    for (const [stateEpoch, leaderEpoch] of [
      [0, 4],
      [1, 3],
      [-1, 4],
      [1, -1],
      [-1, -1],
      [2, 5],
      [1, 4],
    ])
      await write(0, stateEpoch!, leaderEpoch!, 7, '40-41:2x1');
    await this.ask('read', [{ partition: 0, leaderEpoch: 5 }]);
    await write(1, 2, 0, 10, '10-12:2x1 11-14:0x3');
    await this.ask('readSummary', [
      { partition: 0, leaderEpoch: 0 },
      { partition: 1, leaderEpoch: -1 },
    ]);
    // A beginning after writes: of the same epoch, and of a later one
    await this.ask('initialize', [{ partition: 1, stateEpoch: 2, startOffset: 10 }]);
    await this.ask('read', [{ partition: 1, leaderEpoch: 0 }]);
    await this.ask('initialize', [{ partition: 0, stateEpoch: 5, startOffset: 3 }]);
    await this.ask('read', [{ partition: 0, leaderEpoch: 5 }]);
    await write(0, 4, 5, 3, '3-3:2x1');
    await write(0, 5, 4, 3, '3-3:2x1');
    await write(0, 5, 5, 3, '3-3:2x1');
    // Ends
    await this.ask('initialize', [{ partition: 2, stateEpoch: 0, startOffset: 0 }]);
    await this.ask('delete', [{ partition: 2 }, { partition: 3 }, { partition: -1 }, { partition: 99 }]);
    await this.ask('read', [{ partition: 2, leaderEpoch: 0 }]);
    // Requests without anything to do
    for (const api of Object.keys(SHARE_STATE_APIS) as ShareStateApi[]) {
      await this.ask(api, [{ partition: 0 }], { groupId: '' });
      await this.ask(api, [{ partition: 0 }], { topics: [] });
      await this.ask(api, []);
      await this.ask(api, [], { topics: [{ topicId: UNKNOWN_ID, partitions: [{ partition: 0 }] }] });
    }
  }

  /** What the group has done with the partitions, as the next leaders read it. */
  state(leaderEpoch: number) {
    return this.ask(
      'read',
      [0, 1].map(partition => ({ partition, leaderEpoch })),
    );
  }
}

/** The records of the coordinator's log that speak of a group, without their times. */
function recordsOf(dataDirectory: string, groupId: string): unknown[] {
  const files = segmentFiles(dataDirectory, STATE_TOPIC, 0);
  return files.flatMap(file => {
    const bytes = readFileSync(join(dataDirectory, `${STATE_TOPIC}-0`, file));
    const records = [...batchesOf(bytes)].flatMap(batch => [...batch.records()]);
    return records.flatMap(({ key, value }) => {
      const record = shareRecordSerde.deserialize(key!, value)!;
      const { groupId: id, partition } = record.key;
      if (id !== groupId) return [];
      const times = { createTimestamp: 0, writeTimestamp: 0 };
      return [{ type: record.type, partition, value: record.value && { ...record.value, ...times } }];
    });
  });
}

test('share groups have the same state as with Apache Kafka, also when the broker is changed for it', async () => {
  const folder = temporaryFolder('share-state');
  const options = { workDirectory: folder.path, properties: PROPERTIES };
  const broker = await ClusterProcess.createSingle(await launchOf('apache-kafka-4.4.0'), options);
  let topicId = '';
  const turn = async (name: TargetName, label: string, use: (client: WireClient) => Promise<void>) => {
    broker.switchTo(await launchOf(name));
    try {
      await broker.start();
      if (label === 'first') await createTopic(broker.bootstrap, 't', 4);
      const client = await WireClient.open(broker.port, { patienceMs: 20_000 });
      const { topics } = await client.send(METADATA, 12, { topics: null });
      topicId = topics.find(each => each.name === 't')!.topicId;
      await use(client);
      client.close();
    } finally {
      await broker.dispose();
    }
  };
  /** Waits for the coordinator. Returns the codes for keys, of which only the first is one. */
  const coordinators = async (client: WireClient): Promise<unknown> => {
    const coordinatorKeys = [
      `g:${topicId}:0`,
      `a:b:${topicId}:0`,
      `:${topicId}:0`,
      `g:${topicId}:x`,
      `g:${topicId}:-1`,
      `g:${topicId}`,
      'g:x:0',
      'g',
      '',
    ];
    const ask = () => client.send(FIND_COORDINATOR, 6, { keyType: 2, coordinatorKeys });
    let answer = await ask();
    while (COORDINATOR_ERRORS.includes(answer.coordinators[0]!.errorCode)) {
      await new Promise(resolve => setTimeout(resolve, 100));
      answer = await ask();
    }
    const probe = new Group(client, 'probe', topicId);
    for (;;) {
      const [result] = await probe.ask('delete', [{ partition: 0 }]);
      if (!COORDINATOR_ERRORS.includes(result!.partitions[0]!.errorCode)) break;
      await new Promise(resolve => setTimeout(resolve, 100));
    }
    return answer.coordinators.map(({ key, errorCode }) => [key, errorCode]);
  };
  try {
    let kafka: Group;
    let ours: Group;
    let keys: unknown;
    let state: unknown;
    await turn('apache-kafka-4.4.0', 'first', async client => {
      keys = await coordinators(client);
      kafka = new Group(client, 'by-kafka', topicId);
      await kafka.life();
      state = await kafka.state(7);
    });
    expect(state).toMatchObject([{ partitions: [{ errorCode: 0 }, { errorCode: 0 }] }]);
    const records = recordsOf(broker.dataDirectory, 'by-kafka');
    expect(records.length).toBeGreaterThan(10);
    await turn(targetName(), 'second', async client => {
      expect(await coordinators(client)).toEqual(keys);
      expect(await new Group(client, 'by-kafka', topicId).state(8)).toEqual(state);
      ours = new Group(client, 'by-us', topicId);
      await ours.life();
      expect(await ours.state(7)).toEqual(state);
    });
    expect(ours!.said).toEqual(kafka!.said);
    expect(recordsOf(broker.dataDirectory, 'by-us')).toEqual(records);
    await turn('apache-kafka-4.4.0', 'third', async client => {
      await coordinators(client);
      expect(await new Group(client, 'by-us', topicId).state(9)).toEqual(state);
      expect(await new Group(client, 'by-kafka', topicId).state(9)).toEqual(state);
    });
  } finally {
    folder.remove();
  }
});
