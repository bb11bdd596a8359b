import { FIND_KEY } from '../../../common/protocol/messages/30014-find-key.ts';
import { defineHandler } from './handler.ts';

/** FindKey, 0. It also sees records that no consumer may read, so it needs more than the right to read. */
export const findKey = defineHandler({
  ...FIND_KEY,
  authorize: ['Read Topic', 'Delete Topic'],
  handle(_context, request, { logManager }, rights) {
    rights.require('Read Topic', request.topic);
    rights.require('Delete Topic', request.topic);
    return logManager.keyFinder.find(request);
  },
});
