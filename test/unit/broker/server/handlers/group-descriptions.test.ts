import { expect, test } from 'vitest';
import { ByteWriter } from '../../../../../src/common/base/bytes/byte-writer.ts';
import { codecOf } from '../../../../../src/common/protocol/codec.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { ConsumerGroupDescribeResponse } from '../../../../../src/common/protocol/messages/69-consumer-group-describe.ts';
import { ShareGroupDescribeResponse } from '../../../../../src/common/protocol/messages/77-share-group-describe.ts';
import { StreamsGroupDescribeResponse } from '../../../../../src/common/protocol/messages/89-streams-group-describe.ts';
import type { Message } from '../../../../../src/common/protocol/schema.ts';
import {
  describeAuthorizedGroups,
  memberMessageOf,
  topicsRefused,
} from '../../../../../src/broker/server/handlers/group-descriptions.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';

const runtime = new NodeRuntime();
const members = [
  { memberId: 'a', memberEpoch: 3 },
  { memberId: 'b', rackId: 'west' },
];
/** The client may describe every group and topic but `secret-group` and `secret-topic`. */
const rights = {
  filter: (right: string) => (name: string) =>
    name !== (right === 'Describe Group' ? 'secret-group' : 'secret-topic'),
};

test.each<Message>([ConsumerGroupDescribeResponse, ShareGroupDescribeResponse, StreamsGroupDescribeResponse])(
  '$name has the same bytes with members that were encoded beforehand, and hides what is not authorized',
  async response => {
    for (let version = response.minVersion; version <= response.maxVersion; version++) {
      const bytesOf = (answer: unknown) => {
        const writer = new ByteWriter();
        codecOf(response, version).encode(writer, answer as never);
        return writer.concat();
      };
      const request = {
        groupIds: ['orders', 'secret-topic', 'secret-group'],
        includeAuthorizedOperations: false,
      };
      const answer = await describeAuthorizedGroups<{ groupId: string; members?: typeof members }>(
        runtime,
        version,
        request,
        rights as never,
        {
          member: memberMessageOf(response),
          confirm: async () => new Map(),
          describe: groupId => ({ groupId, members }),
          // Each group reads the topic of its own name.
          topicsOf: ({ groupId }) => [groupId],
          withoutTopics: topicsRefused,
        },
      );
      const groups = [
        { groupId: 'secret-group', errorCode: Errors.GROUP_AUTHORIZATION_FAILED },
        { groupId: 'orders', members },
        topicsRefused({ groupId: 'secret-topic' }),
      ];
      expect(bytesOf(answer)).toEqual(bytesOf({ groups }));
    }
  },
);
