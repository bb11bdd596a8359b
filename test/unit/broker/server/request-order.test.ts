import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ProduceRequest, ProduceResponse } from '../../../../src/common/protocol/messages/00-produce.ts';
import { FetchRequest, FetchResponse } from '../../../../src/common/protocol/messages/01-fetch.ts';
import {
  ListOffsetsRequest,
  ListOffsetsResponse,
} from '../../../../src/common/protocol/messages/02-list-offsets.ts';
import { MetadataRequest, MetadataResponse } from '../../../../src/common/protocol/messages/03-metadata.ts';
import { OffsetCommitRequest } from '../../../../src/common/protocol/messages/08-offset-commit.ts';
import {
  OffsetFetchRequest,
  OffsetFetchResponse,
} from '../../../../src/common/protocol/messages/09-offset-fetch.ts';
import { FindCoordinatorRequest } from '../../../../src/common/protocol/messages/10-find-coordinator.ts';
import { CreateTopicsRequest } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import {
  InitProducerIdRequest,
  InitProducerIdResponse,
} from '../../../../src/common/protocol/messages/22-init-producer-id.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { untilPasses } from '../../../support/runner/until.ts';
import { framed, requestFrame, responseBody } from '../../../support/wire/frames.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';
import { batchOf } from '../log/log-fixture.ts';

describe('requests that a client sends without waiting for answers', () => {
  let broker: TestBroker;

  /** Sends the requests in one write, and returns the first `count` answers. */
  async function pipeline(count: number, ...requests: Buffer[]): Promise<Buffer[]> {
    const client = await WireClient.open(broker.port);
    client.writeBytes(Buffer.concat(requests));
    const answers: Buffer[] = [];
    while (answers.length < count) answers.push(framed((await client.receive())!));
    client.close();
    return answers;
  }

  const create = (...names: string[]) => {
    const topics = names.map(name => ({ name, numPartitions: 1, replicationFactor: 1 }));
    return requestFrame(CreateTopicsRequest, 7, { topics, timeoutMs: 5000 }, 1);
  };
  const produce = (name: string, acks: number) => {
    const topicData = [{ name, partitionData: [{ index: 0, records: batchOf({}) }] }];
    return requestFrame(ProduceRequest, 7, { acks, timeoutMs: 5000, topicData }, 2);
  };
  const fetch = (topic: string) => {
    const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }];
    return requestFrame(FetchRequest, 4, { maxWaitMs: 30, minBytes: 1, topics }, 3);
  };
  const logOf = (topic: string) => broker.services.replicaManager.partition(topic, 0)?.log;

  beforeAll(async () => {
    broker = await TestBroker.start();
    await pipeline(1, create('acks0', 'acks1', 'acks-1', 'waited', 'mixed', 'shared', 'left'));
    await untilPasses(() => expect(logOf('left')).toBeDefined(), { timeout: 10_000 });
  });

  afterAll(() => broker.close());

  it.each([0, 1, -1])('ListOffsets sees the records of a Produce with acks=%i', async acks => {
    const name = `acks${acks}`;
    const topics = [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
    const list = requestFrame(ListOffsetsRequest, 1, { replicaId: -1, topics }, 3);
    const answers = await pipeline(acks === 0 ? 1 : 3, produce(name, acks), produce(name, acks), list);
    const { offset } = responseBody(ListOffsetsResponse, 1, answers.at(-1)!).topics[0]!.partitions[0]!;
    expect(offset).toBe(logOf(name)!.stagedEndOffset);
  });

  it('OffsetFetch sees the commit before it, and not the commit after it', async () => {
    const commit = (committedOffset: number) => {
      const topics = [{ name: 'acks1', partitions: [{ partitionIndex: 0, committedOffset }] }];
      return requestFrame(OffsetCommitRequest, 7, { groupId: 'g', topics }, 1);
    };
    const read = requestFrame(
      OffsetFetchRequest,
      7,
      { groupId: 'g', topics: [{ name: 'acks1', partitionIndexes: [0] }] },
      2,
    );
    await pipeline(1, requestFrame(FindCoordinatorRequest, 1, { key: 'g' }, 1));
    await untilPasses(
      async () => {
        expect(responseBody(OffsetFetchResponse, 7, (await pipeline(1, read))[0]!).errorCode).toBe(0);
      },
      { timeout: 10_000 },
    );
    const answers = await pipeline(4, commit(1), commit(2), read, commit(3));
    expect(responseBody(OffsetFetchResponse, 7, answers[2]!).topics[0]!.partitions[0]!.committedOffset).toBe(
      2,
    );
  });

  it.each([1, 25])('Metadata sees the %i topics of a CreateTopics', async count => {
    const names = Array.from({ length: count }, (_, i) => `made-${count}-${i}`);
    const body = { topics: names.map(name => ({ name })), allowAutoTopicCreation: false };
    const answers = await pipeline(2, create(...names), requestFrame(MetadataRequest, 4, body, 2));
    const { topics } = responseBody(MetadataResponse, 4, answers[1]!);
    expect(topics.map(({ errorCode }) => errorCode)).toEqual(names.map(() => 0));
  });

  async function beginProducer(transactionalId: string) {
    await pipeline(1, requestFrame(FindCoordinatorRequest, 1, { key: transactionalId, keyType: 1 }, 1));
    const init = requestFrame(InitProducerIdRequest, 1, { transactionalId, transactionTimeoutMs: 60_000 }, 1);
    return untilPasses(
      async () => {
        const answer = responseBody(InitProducerIdResponse, 1, (await pipeline(1, init))[0]!);
        expect(answer.errorCode).toBe(0);
        return answer;
      },
      { timeout: 10_000 },
    ).then(
      ({ producerId, producerEpoch }) =>
        (baseSequence: number) =>
          batchOf({ count: 1, producerId, producerEpoch, baseSequence, isTransactional: true }),
    );
  }

  async function produceAs(transactionalId: string, name: string, ...batches: Buffer[]) {
    const requests = batches.map(records => {
      const topicData = [{ name, partitionData: [{ index: 0, records }] }];
      return requestFrame(ProduceRequest, 12, { transactionalId, acks: -1, timeoutMs: 5000, topicData }, 2);
    });
    return (await pipeline(batches.length, ...requests)).map(
      answer => responseBody(ProduceResponse, 12, answer).responses[0]!.partitionResponses[0]!,
    );
  }

  it('plain records do not pass those that wait for the verification of their transaction', async () => {
    const batch = await beginProducer('writer');
    const results = await produceAs('writer', 'mixed', batch(0), batchOf({}));
    expect(results).toMatchObject([0, 1].map(baseOffset => ({ errorCode: 0, baseOffset })));
  });

  it('nor do the records of another producer, whose transaction is open', async () => {
    const [open, waiting] = [await beginProducer('open'), await beginProducer('waiting')];
    await produceAs('open', 'shared', open(0));
    const results = await produceAs('waiting', 'shared', waiting(0), open(1));
    expect(results).toMatchObject([1, 2].map(baseOffset => ({ errorCode: 0, baseOffset })));
  });

  it('a waiting Fetch does not see the Produce after it', async () => {
    const [fetched] = await pipeline(2, fetch('waited'), produce('waited', 1));
    expect(responseBody(FetchResponse, 4, fetched!).responses[0]!.partitions[0]!.highWatermark).toBe(0);
  });

  it('records with acks=0 behind a waiting request are stored although their client has left', async () => {
    const client = await WireClient.open(broker.port);
    client.socket.end(Buffer.concat([fetch('left'), produce('left', 0)]));
    await untilPasses(() => expect(logOf('left')!.logEndOffset).toBeGreaterThan(0), { timeout: 10_000 });
    client.close();
  });
});
