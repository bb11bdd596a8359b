import { CHECK_MIRROR } from '../../../common/protocol/messages/30009-check-mirror.ts';
import { defineHandler } from './handler.ts';

/** CheckMirror, 0: looks at the source of a mirror, before its creation or its promotion. */
export const checkMirror = defineHandler({
  ...CHECK_MIRROR,
  authorize: ['Alter Cluster'],
  handle: (_context, request, broker) => broker.mirrors.check(request),
});
