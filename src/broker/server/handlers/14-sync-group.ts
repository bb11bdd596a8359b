import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { SYNC_GROUP } from '../../../common/protocol/messages/14-sync-group.ts';
import { defineHandler } from './handler.ts';

/** The first version in which members send the protocol that they expect. */
const PROTOCOL_MIN_VERSION = 5;

/** SyncGroup, v0 to v5. v1 adds the throttle time, v3 static members, v4 is flexible, v5 has protocol type and name. */
export const syncGroup = defineHandler({
  ...SYNC_GROUP,
  authorize: ['Read Group'],
  handle({ apiVersion }, request, broker, rights) {
    if (
      apiVersion >= PROTOCOL_MIN_VERSION &&
      (request.protocolType === null || request.protocolName === null)
    ) {
      throw new KafkaError(Errors.INCONSISTENT_GROUP_PROTOCOL, 'protocol type and name must be given');
    }
    rights.require('Read Group', request.groupId);
    return broker.groupCoordinator.syncGroup(request);
  },
});
