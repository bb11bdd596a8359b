import { isUuid, type Uuid } from '../../../common/base/uuid.ts';
import { INITIALIZE_SHARE_GROUP_STATE } from '../../../common/protocol/messages/83-initialize-share-group-state.ts';
import { READ_SHARE_GROUP_STATE } from '../../../common/protocol/messages/84-read-share-group-state.ts';
import { WRITE_SHARE_GROUP_STATE } from '../../../common/protocol/messages/85-write-share-group-state.ts';
import { DELETE_SHARE_GROUP_STATE } from '../../../common/protocol/messages/86-delete-share-group-state.ts';
import { READ_SHARE_GROUP_STATE_SUMMARY } from '../../../common/protocol/messages/87-read-share-group-state-summary.ts';
import type { Infer } from '../../../common/protocol/schema.ts';

/** The APIs of share group state, by the name of the persister's method. */
export type ShareStateApi = keyof typeof SHARE_STATE_APIS;

/** The answer of an API. */
export type ShareStateAnswer<Api extends ShareStateApi> = Infer<(typeof SHARE_STATE_APIS)[Api]['response']>;

/** The fields that the requests of all these APIs have. */
export interface ShareStateRequest {
  readonly groupId: string;
  readonly topics: readonly {
    readonly topicId: Uuid;
    readonly partitions: readonly { readonly partition: number }[];
  }[];
}

/** The data of one partition in a request. */
export type PartitionIn<Request extends ShareStateRequest> = Request['topics'][number]['partitions'][number];

/** The fields that all these APIs return for a partition. */
export interface SharePartitionResult {
  readonly partition: number;
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/** The fields that the answers of all these APIs have. */
export interface ShareStateResponse<R extends SharePartitionResult = SharePartitionResult> {
  readonly results: { readonly topicId: Uuid; readonly partitions: R[] }[];
}

export const SHARE_STATE_APIS = {
  /** Creates or resets the state with a start offset. With -1, the partition's leader chooses the offset. */
  initialize: INITIALIZE_SHARE_GROUP_STATE,
  read: READ_SHARE_GROUP_STATE,
  write: WRITE_SHARE_GROUP_STATE,
  delete: DELETE_SHARE_GROUP_STATE,
  readSummary: READ_SHARE_GROUP_STATE_SUMMARY,
} as const;

/** The other fields of a partition's result if there is no state to return. */
const NO_STATE: Readonly<Record<ShareStateApi, object>> = {
  initialize: {},
  read: { stateEpoch: 0, startOffset: 0, stateBatches: [] },
  write: {},
  delete: {},
  readSummary: { stateEpoch: 0, leaderEpoch: 0, startOffset: 0, deliveryCompleteCount: -1 },
};

/** The result of a partition that has failed. */
export function failedPartition(
  api: ShareStateApi,
  partition: number,
  errorCode: number,
  errorMessage: string | null,
): SharePartitionResult {
  return { partition, errorCode, errorMessage, ...NO_STATE[api] };
}

/** The answer to a request that has failed as a whole. */
export function failedAnswer<R extends SharePartitionResult>(
  api: ShareStateApi,
  { topics }: ShareStateRequest,
  errorCode: number,
  errorMessage: string | null,
): ShareStateResponse<R> {
  const results = topics.map(({ topicId, partitions }) => ({
    topicId,
    partitions: partitions.map(
      ({ partition }) => failedPartition(api, partition, errorCode, errorMessage) as R,
    ),
  }));
  return { results };
}

/** The key that selects the partition of `__share_group_state`. FindCoordinator uses it too. */
export function sharePartitionKey(groupId: string, topicId: Uuid, partition: number): string {
  return `${groupId}:${topicId}:${partition}`;
}

/** Whether a key of FindCoordinator names a share partition. Group ids may contain colons. */
export function isSharePartitionKey(key: string): boolean {
  const match = /^(.*):([^:]*):([+-]?\d{1,10})$/s.exec(key);
  if (match === null) return false;
  const [, groupId = '', topicId = '', partition] = match;
  return groupId.trim() !== '' && isUuid(topicId) && Number(partition) === (Number(partition) | 0);
}
