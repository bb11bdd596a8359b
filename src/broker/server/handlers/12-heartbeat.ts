import { HEARTBEAT } from '../../../common/protocol/messages/12-heartbeat.ts';
import { defineHandler } from './handler.ts';

/** Heartbeat, v0 to v4. v1 adds the throttle time, v3 static members, v4 is flexible. */
export const heartbeat = defineHandler({
  ...HEARTBEAT,
  authorize: ['Read Group'],
  handle(_context, request, broker, rights) {
    rights.require('Read Group', request.groupId);
    return broker.groupCoordinator.heartbeat(request);
  },
});
