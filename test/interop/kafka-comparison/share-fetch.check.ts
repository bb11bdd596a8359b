import { expect, test } from 'vitest';
import { errorName } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { SHARE_FETCH, type ShareFetchRequest } from '../../../src/common/protocol/messages/78-share-fetch.ts';
import type { Input } from '../../../src/common/protocol/schema.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import {
  launchOf,
  type TargetName,
  targetName,
  temporaryFolder,
} from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { ShareGroup } from '../../support/groups/share-group-requests.ts';

const PROPERTIES = {
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'group.share.assignment.interval.ms': '0',
};
const PARTITIONS = 4;
const MISSING = 9;

/** The partitions in the answers to the requests of a session, by step. */
async function listedPartitions(client: WireClient): Promise<Record<string, string[]>> {
  const created = await client.send(CREATE_TOPICS, 7, {
    topics: [{ name: 't', numPartitions: PARTITIONS, replicationFactor: 1 }],
    timeoutMs: 20_000,
  });
  const { topicId } = created.topics[0]!;
  await client.send(FIND_COORDINATOR, 4, { coordinatorKeys: ['g'] });
  const group = new ShareGroup(client, 'g');
  while ((await group.beat('m', 0))[2] !== 'NONE') await new Promise(resolve => setTimeout(resolve, 100));
  await group.settle(PARTITIONS);
  const produce = (index: number) => {
    const records = new RecordBatchBuilder()
      .append({ timestamp: Date.now(), key: null, value: null })
      .build();
    const topicData = [{ name: 't', partitionData: [{ index, records }] }];
    return client.send(PRODUCE, 12, { acks: -1, timeoutMs: 5_000, topicData });
  };
  const listed: Record<string, string[]> = {};
  let epoch = 0;
  /** `named`: each partition, with the offset that the request accepts. */
  const fetch = async (
    step: string,
    named: readonly (readonly [partition: number, accepted?: number])[],
    more: Partial<Input<typeof ShareFetchRequest>> = {},
  ) => {
    const partitions = named.map(([partitionIndex, offset]) => ({
      partitionIndex,
      acknowledgementBatches:
        offset === undefined ? [] : [{ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [1] }],
    }));
    const answer = await client.send(SHARE_FETCH, 2, {
      groupId: 'g',
      memberId: 'm',
      shareSessionEpoch: epoch++,
      maxWaitMs: 300,
      minBytes: 1,
      maxRecords: 100,
      batchSize: 100,
      topics: partitions.length === 0 ? [] : [{ topicId, partitions }],
      forgottenTopicsData: [],
      ...more,
    });
    const lines = answer.responses.flatMap(topic =>
      topic.partitions.map(
        each =>
          `${each.partitionIndex} ${errorName(each.errorCode)} ${errorName(each.acknowledgeErrorCode)} ` +
          each.acquiredRecords.map(({ firstOffset }) => firstOffset).join(),
      ),
    );
    listed[step] = [errorName(answer.errorCode), ...lines.sort()];
  };
  const forget = (partition: number) => ({ forgottenTopicsData: [{ topicId, partitions: [partition] }] });
  await fetch('loading', [[0], [1], [2], [3]], { maxWaitMs: 2_000 });
  epoch = 0;
  await fetch('first, without records', [[0], [1]]);
  await fetch('nothing new', []);
  await fetch('named again', [[0], [1]]);
  await fetch('added', [[2]]);
  await fetch('after the addition', []);
  await produce(0);
  await fetch('records', []);
  await fetch('acknowledged, and another one named', [[0, 0], [1]]);
  await fetch('acknowledged, and another one added', [[0, 0], [3]]);
  await fetch('forgotten', [], forget(3));
  await fetch('added again, without a wait', [[3]], { maxWaitMs: 0 });
  await fetch('missing', [[MISSING]]);
  await fetch('still missing', []);
  await fetch('missing one forgotten', [], forget(MISSING));
  await fetch('forgotten once more', [], forget(3));
  const renewal = { isRenewAck: true, maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0 };
  await fetch('added in a renewal', [[0, 0], [3]], renewal);
  await fetch('after the renewal', []);
  await produce(1);
  epoch = 0;
  await fetch('first, with records', [[0], [1], [2]]);
  await fetch('after the first', []);
  await fetch('last', [[1, 0], [2]], { shareSessionEpoch: -1 });
  epoch = 0;
  await fetch('first of one more session', [[0]]);
  await fetch('last, without acknowledgements', [[0]], { shareSessionEpoch: -1 });
  return listed;
}

async function listedBy(name: TargetName): Promise<Record<string, string[]>> {
  const folder = temporaryFolder('share-fetch');
  const broker = await ClusterProcess.createSingle(await launchOf(name), {
    workDirectory: folder.path,
    properties: PROPERTIES,
  });
  try {
    await broker.start();
    const client = await WireClient.open(broker.port, { patienceMs: 20_000 });
    return await listedPartitions(client).finally(() => client.close());
  } finally {
    await broker.dispose();
    folder.remove();
  }
}

test('ShareFetch lists the partitions that Apache Kafka lists', async () => {
  const kafka = await listedBy('apache-kafka-4.4.0');
  expect(await listedBy(targetName())).toEqual(kafka);
});
