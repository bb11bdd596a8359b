import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { METADATA } from '../../../src/common/protocol/messages/03-metadata.ts';
import { OFFSET_COMMIT } from '../../../src/common/protocol/messages/08-offset-commit.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { DESCRIBE_GROUPS } from '../../../src/common/protocol/messages/15-describe-groups.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { DELETE_TOPICS } from '../../../src/common/protocol/messages/20-delete-topics.ts';
import { DESCRIBE_CONFIGS } from '../../../src/common/protocol/messages/32-describe-configs.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import type { WireClient } from '../../support/wire/wire-client.ts';
import { HostileHarness } from './hostile-harness.ts';

/** Names that want to be a path, a pattern or the key of an object. */

const LEGAL = [
  '__proto__',
  'constructor',
  'prototype',
  'toString',
  'hasOwnProperty',
  'a'.repeat(249),
  '-',
  '...',
  '_',
];
const ILLEGAL = [
  '',
  '.',
  '..',
  '../x',
  '/etc/x',
  'a/b',
  'a\\b',
  'x'.repeat(250),
  'x'.repeat(300),
  '😀',
  'a b',
  'a\u0000',
  '(a+)+$',
  'ä',
  'a\n',
];

let harness: HostileHarness;
let client: WireClient;

beforeAll(async () => {
  harness = await HostileHarness.start();
  client = await harness.connect();
});

afterAll(async () => {
  client?.close();
  await harness?.close();
});

async function create(name: string): Promise<number> {
  const topics = [{ name, numPartitions: 1, replicationFactor: 1 }];
  const answer = await client.send(CREATE_TOPICS, 7, {
    topics,
    timeoutMs: 5000,
  });
  return answer.topics[0]!.errorCode;
}

async function produce(name: string): Promise<{ errorCode: number; baseOffset: unknown }> {
  const records = new RecordBatchBuilder({})
    .append({ timestamp: 1, key: null, value: Buffer.from(name) })
    .build();
  const body = { acks: -1, timeoutMs: 5000, topicData: [{ name, partitionData: [{ index: 0, records }] }] };
  const answer = await client.send(PRODUCE, 9, body);
  return answer.responses[0]!.partitionResponses[0]!;
}

describe('names of topics', () => {
  test.each(LEGAL)('%s is a topic as any other', async name => {
    await harness.survives(async () => {
      expect(await create(name)).toBe(0);
      expect(await create(name)).toBe(Errors.TOPIC_ALREADY_EXISTS);
      expect(await produce(name)).toMatchObject({ errorCode: 0, baseOffset: 0 });
      const found = await client.send(METADATA, 9, { topics: [{ name }] });
      expect(found.topics).toMatchObject([{ name, errorCode: 0, partitions: [{ leaderId: 1 }] }]);
      const configs = await client.send(DESCRIBE_CONFIGS, 4, {
        resources: [
          { resourceType: 2, resourceName: name, configurationKeys: ['__proto__', 'retention.ms'] },
        ],
      });
      expect(configs.results[0]!.configs.map(each => each.name)).toEqual(['retention.ms']);
      const deleted = await client.send(DELETE_TOPICS, 5, {
        topicNames: [name],
        timeoutMs: 5000,
      });
      expect(deleted.responses[0]!.errorCode).toBe(0);
    });
    expect(await produce(name)).toMatchObject({ errorCode: Errors.UNKNOWN_TOPIC_OR_PARTITION });
  });

  test.each(ILLEGAL)('%j is refused everywhere and reaches no path', async name => {
    // A timer writes the checkpoints.
    const entries = () =>
      readdirSync(harness.broker.directory).filter(entry => !entry.includes('-checkpoint'));
    const before = entries();
    await harness.survives(async () => {
      expect(await create(name)).toBe(Errors.INVALID_TOPIC_EXCEPTION);
      const found = await client.send(METADATA, 9, {
        topics: [{ name }],
        allowAutoTopicCreation: true,
      });
      expect(found.topics[0]!.errorCode).toBe(Errors.INVALID_TOPIC_EXCEPTION);
      if (name !== '') expect((await produce(name)).errorCode).toBe(Errors.UNKNOWN_TOPIC_OR_PARTITION);
      const deleted = await client.send(DELETE_TOPICS, 5, {
        topicNames: [name],
        timeoutMs: 5000,
      });
      expect(deleted.responses[0]!.errorCode).toBe(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    });
    expect(entries()).toEqual(before);
  });
});

describe('names of groups', () => {
  test.each([...LEGAL, ...ILLEGAL.filter(name => name !== ''), 'g'.repeat(30_000)])(
    '%j is a group',
    async groupId => {
      await harness.survives(async () => {
        const coordinator = await client.send(FIND_COORDINATOR, 4, {
          keyType: 0,
          coordinatorKeys: [groupId],
        });
        expect([0, Errors.COORDINATOR_NOT_AVAILABLE]).toContain(coordinator.coordinators[0]!.errorCode);
        const commit = () =>
          client.send(OFFSET_COMMIT, 8, {
            groupId,
            generationIdOrMemberEpoch: -1,
            memberId: '',
            topics: [
              {
                name: 'orders',
                partitions: [
                  { partitionIndex: 0, committedOffset: 42, committedMetadata: groupId.slice(0, 4000) },
                ],
              },
            ],
          });
        let code = -1;
        for (let attempt = 0; attempt < 100; attempt++) {
          code = (await commit())!.topics[0]!.partitions[0]!.errorCode;
          if (
            code !== Errors.NOT_COORDINATOR &&
            code !== Errors.COORDINATOR_LOAD_IN_PROGRESS &&
            code !== Errors.COORDINATOR_NOT_AVAILABLE
          )
            break;
          await new Promise(resolve => setTimeout(resolve, 20));
        }
        expect([0, Errors.OFFSET_METADATA_TOO_LARGE]).toContain(code);
        if (code !== 0) return;
        const fetched = await client.send(OFFSET_FETCH, 7, {
          groupId,
          topics: [{ name: 'orders', partitionIndexes: [0] }],
        });
        expect(fetched.topics[0]!.partitions[0]).toMatchObject({ committedOffset: 42, errorCode: 0 });
        const described = await client.send(DESCRIBE_GROUPS, 5, {
          groups: [groupId],
        });
        expect(described.groups).toMatchObject([{ groupId, errorCode: 0 }]);
      });
    },
  );
});
