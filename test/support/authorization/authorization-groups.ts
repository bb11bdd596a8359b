import { INITIALIZE_SHARE_GROUP_STATE } from '../../../src/common/protocol/messages/83-initialize-share-group-state.ts';
import type { WireClient } from '../wire/wire-client.ts';
import { subtopology } from '../groups/subtopology.ts';
import { errorCodes } from '../wire/sample-request.ts';
import { ShareGroup } from '../groups/share-group-requests.ts';
import { StreamsBeats } from '../groups/streams-beats.ts';

/** It has a member that reads the topic `orders`. */
export const SHARE_GROUP = 'group-share';
/** It has read only the topic `secret`. */
export const SHARE_GROUP_WITHOUT_MEMBERS = 'group-share-empty';
/** No group, only a name with state for the topic `orders`. */
export const SHARE_STATE_GROUP = 'group-state';
/** It has a member that reads the topic `orders`. */
export const STREAMS_GROUP = 'group-streams';

/** Longer than all tests take: nobody sends heartbeats. */
const SESSION_MS = '900000';

/** The configuration of brokers with these groups. */
export const GROUP_PROPERTIES: Readonly<Record<string, string>> = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'group.share.session.timeout.ms': SESSION_MS,
  'group.share.max.session.timeout.ms': SESSION_MS,
  'group.streams.session.timeout.ms': SESSION_MS,
  'group.streams.max.session.timeout.ms': SESSION_MS,
};

/** Makes the groups, whose coordinator has started. */
export async function fillGroups(admin: WireClient, ordersId: string): Promise<void> {
  const shareGroup = new ShareGroup(admin, SHARE_GROUP);
  await shareGroup.beat('member', 0, { subscribedTopicNames: ['orders'] });
  await shareGroup.settle(1);
  await new ShareGroup(admin, SHARE_GROUP_WITHOUT_MEMBERS).alter({ secret: { 0: 0 } });
  const topology = { epoch: 0, subtopologies: [subtopology('0', ['orders'])] };
  await new StreamsBeats(admin, STREAMS_GROUP, topology).ready();
  const initialized = await admin.send(INITIALIZE_SHARE_GROUP_STATE, 0, {
    groupId: SHARE_STATE_GROUP,
    topics: [{ topicId: ordersId, partitions: [{ partition: 0, stateEpoch: 0, startOffset: 0 }] }],
  });
  const failed = errorCodes(initialized).filter(code => code !== 0);
  if (failed.length > 0) throw new Error(`no state of a share group can be made: ${failed.join(', ')}`);
}
