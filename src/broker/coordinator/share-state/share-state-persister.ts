import type { Infer } from '../../../common/protocol/schema.ts';
import type { SHARE_STATE_APIS, ShareStateAnswer, ShareStateApi } from './share-state-apis.ts';

/**
 * Access to the delivery state of share groups, on whichever broker its coordinator is.
 *
 * A call asks the coordinator of each partition, and asks again if the coordinator moves. It never rejects: the answer
 * has a result or an error for every requested partition.
 */
export type ShareStatePersister = {
  [Api in ShareStateApi]: (
    request: Infer<(typeof SHARE_STATE_APIS)[Api]['request']>,
  ) => Promise<ShareStateAnswer<Api>>;
};

export interface RetryingStatePersister extends ShareStatePersister {
  /** Returns calls that fail without a further attempt once `isWanted` returns false. */
  asLongAs(isWanted: () => boolean): Pick<ShareStatePersister, 'read' | 'write'>;
}
