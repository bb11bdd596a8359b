import type { Int64 } from '../../../../common/base/int64.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import type { TopicsImage } from '../../../metadata/image/topics-image.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { GroupEdit } from './group-edit.ts';
import type { RecordOfType } from '../records/group-records.ts';
import type { Subscriptions } from './subscriptions.ts';
import { TopicsHash } from './topics-hash.ts';

/** A consumer or share group. */
interface SubscribingGroup {
  readonly type: 'consumer' | 'share';
  readonly groupId: string;
  readonly epoch: number;
  readonly metadataHash: Int64;
  readonly subscriptions: Subscriptions;
  with(record: RecordOfType<'consumer' | 'share'>): unknown;
}

/** Raises the epochs of consumer and share groups. It hashes the topics of a group only if either has changed. */
export class GroupEpochs {
  private readonly hash = new TopicsHash();
  /** For each version of a group, the topics that its hash was last found to match. */
  private readonly checked = new WeakMap<SubscribingGroup, TopicsImage>();

  /** Writes the next group epoch if `isChanged`, or if the subscribed topics have changed. */
  *raise(
    edit: GroupEdit<SubscribingGroup>,
    { topics, cluster }: MetadataImage,
    isChanged: boolean,
  ): Steps<void> {
    const { group, groupId } = edit;
    if (!isChanged && this.checked.get(group) === topics) return;
    const metadataHash = yield* this.hash.ofList(group.subscriptions.topicsIn(topics), cluster);
    if (isChanged || metadataHash !== group.metadataHash) {
      const value = { epoch: group.epoch + 1, metadataHash };
      edit.write({ type: `${group.type}-group` as const, key: { groupId }, value });
    } else if (edit.records.length === 0) this.checked.set(group, topics);
  }
}
