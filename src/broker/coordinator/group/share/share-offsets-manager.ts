import type { Offset } from '../../../../common/base/int64.ts';
import { type Uuid, ZERO_UUID } from '../../../../common/base/uuid.ts';
import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import { sentenceOf } from '../../../../common/protocol/error-sentences.ts';
import { errorCodeOf, Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { InitializeShareGroupStateRequest } from '../../../../common/protocol/messages/83-initialize-share-group-state.ts';
import type {
  DeleteShareGroupStateRequest,
  DeleteShareGroupStateResponse,
} from '../../../../common/protocol/messages/86-delete-share-group-state.ts';
import type {
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
} from '../../../../common/protocol/messages/91-alter-share-group-offsets.ts';
import type {
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
} from '../../../../common/protocol/messages/92-delete-share-group-offsets.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import type { CoordinatorResult } from '../../runtime/coordinator-shard.ts';
import type { Assignment } from '../assignor/assignment.ts';
import type { GroupsOfType } from '../common/groups-of-type.ts';
import { requireRestoreMark } from '../common/restore-fence.ts';
import { GroupEdit } from '../modern/group-edit.ts';
import type { GroupRecord } from '../records/group-records.ts';
import { ShareGroup } from './share-group.ts';
import type { ShareGroupSurroundings } from './share-group-manager.ts';
import type { StateTopic } from './share-state-topics.ts';

type Result<T = void> = CoordinatorResult<T, GroupRecord>;
export type AlteredTopic = NonNullable<Input<typeof AlterShareGroupOffsetsResponse>['responses']>[number];
export type DeletedOffsetsTopic = NonNullable<
  Input<typeof DeleteShareGroupOffsetsResponse>['responses']
>[number];

/** The first phase of AlterShareGroupOffsets: the answer so far, and the request for the persister. */
export interface OffsetsAlteration {
  readonly topics: readonly AlteredTopic[];
  readonly initialization: InitializeShareGroupStateRequest;
}

/** The first phase of DeleteShareGroupOffsets: the answer so far, and the request for the persister. */
export interface OffsetsDeletion {
  /** The answer for each topic of the request. The topics in `deletion` still get the persister's result. */
  readonly topics: readonly DeletedOffsetsTopic[];
  readonly deletion: DeleteShareGroupStateRequest;
}

/**
 * Sets and deletes the start offsets of share groups, which the share coordinator stores. The group must be empty. Each
 * change has two phases here, and the persister is called between them.
 */
export class ShareOffsetsManager {
  private readonly groups: GroupsOfType<ShareGroup>;
  private readonly surroundings: Pick<ShareGroupSurroundings, 'metadata'>;

  constructor(
    groups: GroupsOfType<ShareGroup>,

    surroundings: Pick<ShareGroupSurroundings, 'metadata'>,
  ) {
    this.groups = groups;

    this.surroundings = surroundings;
  }

  private get topics(): TopicsImage {
    return this.surroundings.metadata().topics;
  }

  /**
   * Creates the group if no group has the id and one of the partitions exists. Throws `GROUP_ID_NOT_FOUND`,
   * `NON_EMPTY_GROUP`; for a restore also `INVALID_TOPIC_EXCEPTION`.
   */
  alter({ groupId, topics, restoreMark }: AlterShareGroupOffsetsRequest): Result<OffsetsAlteration> {
    if (restoreMark !== '' && topics.length > 1)
      throw new KafkaError(Errors.INVALID_TOPIC_EXCEPTION, 'a restore has only one topic');
    const edit: GroupEdit<ShareGroup> = new GroupEdit(
      this.groups.getUnlessFree(groupId) ?? ShareGroup.create(groupId),
    );
    edit.group.validateDeleteGroup();
    // The last member's leave raised the epoch, so leaders that still cache the older state cannot store it.
    const stateEpoch = edit.group.epoch;
    const initializing = new Map<Uuid, StateTopic>();
    const offsets = new Map<Uuid, Map<number, Offset>>();
    const answers = topics.map(({ topicName, partitions }): AlteredTopic => {
      const topic = this.topics.topic(topicName);
      const isRestore = restoreMark !== '' && topic !== undefined;
      if (isRestore) requireRestoreMark(this.surroundings.metadata(), topicName, restoreMark);
      // This broker may not know yet that the topic is open, so a restore only creates missing states.
      const kept = new Set(isRestore ? edit.group.stateTopics.initialized.get(topic.id)?.partitions : []);
      const own = new Map<number, Offset>();
      const results = partitions.map(({ partitionIndex, startOffset }) => {
        if (topic?.partitions[partitionIndex] === undefined)
          return { partitionIndex, ...refusal(Errors.UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_PARTITION) };
        if (!kept.has(partitionIndex)) own.set(partitionIndex, startOffset);
        return { partitionIndex, errorCode: Errors.NONE };
      });
      if (topic !== undefined && own.size > 0) {
        initializing.set(topic.id, { name: topicName, partitions: [...own.keys()] });
        offsets.set(topic.id, own);
      }
      return { topicName, topicId: topic?.id ?? ZERO_UUID, partitions: results };
    });
    if (initializing.size > 0) edit.write(edit.group.stateTopics.initialize(initializing).record(groupId));
    const initialization = {
      groupId,
      topics: Array.from(offsets, ([topicId, own]) => ({
        topicId,
        partitions: Array.from(own, ([partition, startOffset]) => ({ partition, stateEpoch, startOffset })),
      })),
    };
    return { records: edit.records, response: { topics: answers, initialization } };
  }

  /** Throws `GROUP_ID_NOT_FOUND`, `NON_EMPTY_GROUP`. */
  delete({ groupId, topics }: DeleteShareGroupOffsetsRequest): Result<OffsetsDeletion> {
    const group = this.groups.get(groupId);
    group.validateDeleteGroup();
    const { stateTopics } = group;
    const deleted = new Map<Uuid, readonly number[]>();
    const answers = topics.map(({ topicName }): DeletedOffsetsTopic => {
      const topic = this.topics.topic(topicName);
      if (topic === undefined)
        return { topicName, ...refusal(Errors.UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_PARTITION) };
      const partitions =
        stateTopics.initialized.get(topic.id)?.partitions ??
        // An earlier deletion did not finish.
        (stateTopics.deleting.has(topic.id) ? [...topic.partitions.keys()] : undefined);
      if (partitions === undefined)
        return {
          topicName,
          ...refusal(Errors.UNKNOWN_TOPIC_OR_PARTITION, 'There is no offset information to delete.'),
        };
      deleted.set(topic.id, partitions);
      return { topicName, topicId: topic.id, errorCode: Errors.NONE };
    });
    const isNew = [...deleted.keys()].some(topicId => stateTopics.initialized.has(topicId));
    return {
      records: isNew ? [stateTopics.delete(deleted.keys()).record(groupId)] : [],
      response: { topics: answers, deletion: deletionOf(groupId, deleted) },
    };
  }

  /** The second phase of {@link delete}, after the share coordinator has deleted the state. */
  completeDeletion(groupId: string, { results }: DeleteShareGroupStateResponse): Result {
    const group = this.groups.find(groupId);
    const done = results.filter(({ partitions }) =>
      partitions.every(({ errorCode }) => errorCode === Errors.NONE),
    );
    if (group === undefined || done.length === 0) return { records: [], response: undefined };
    const left = group.stateTopics.forgetDeleted(new Set(done.map(({ topicId }) => topicId)));
    return { records: [left.record(groupId)], response: undefined };
  }

  /**
   * The first phase of deleting share groups: marks their partitions as deleting. Returns the request for the
   * persister, or an error code, for each of `groupIds` that is a share group with partitions.
   */
  beginGroupDeletion(
    groupIds: readonly string[],
  ): Result<ReadonlyMap<string, DeleteShareGroupStateRequest | number>> {
    const records: GroupRecord[] = [];
    const response = new Map<string, DeleteShareGroupStateRequest | number>();
    for (const groupId of groupIds) {
      const group = this.groups.find(groupId);
      if (group === undefined || group.stateTopics.isEmpty) continue;
      try {
        group.validateDeleteGroup();
      } catch (error) {
        response.set(groupId, errorCodeOf(error));
        continue;
      }
      const { stateTopics } = group;
      const topics = new Map(stateTopics.all);
      for (const [topicId, name] of stateTopics.deleting) {
        const topic = this.topics.topicById(topicId);
        if (topic !== undefined) topics.set(topicId, { name, partitions: [...topic.partitions.keys()] });
      }
      records.push(stateTopics.deleteAll(topics).record(groupId));
      const partitions = new Map(Array.from(topics, ([topicId, topic]) => [topicId, topic.partitions]));
      response.set(groupId, deletionOf(groupId, partitions));
    }
    return { records, response, atomic: false };
  }

  /**
   * Returns the records that drop deleted topics from all groups. The share coordinator deletes their state by itself.
   */
  onTopicsDeleted(topicIds: ReadonlySet<Uuid>): GroupRecord[] {
    const records: GroupRecord[] = [];
    for (const group of this.groups.all()) {
      const left = group.stateTopics.forget(topicIds);
      if (left !== group.stateTopics) records.push(left.record(group.groupId));
    }
    return records;
  }
}

const UNKNOWN_PARTITION = sentenceOf(Errors.UNKNOWN_TOPIC_OR_PARTITION)!;

function refusal(errorCode: number, errorMessage: string) {
  return { errorCode, errorMessage };
}

function deletionOf(groupId: string, topics: Assignment): DeleteShareGroupStateRequest {
  return {
    groupId,
    topics: Array.from(topics, ([topicId, partitions]) => ({
      topicId,
      partitions: partitions.map(partition => ({ partition })),
    })),
  };
}
