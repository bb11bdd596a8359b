import type { Uuid } from '../../../../common/base/uuid.ts';
import type { ShareGroupStatePartitionMetadataValue } from '../../../../common/protocol/records/group-records.ts';
import type { ShareGroupRecord } from '../records/group-records.ts';

/** Partitions of a topic, ascending. */
export interface StateTopic {
  readonly name: string;
  readonly partitions: readonly number[];
}

type StateTopics = ReadonlyMap<Uuid, StateTopic>;

/**
 * The partitions for which the share coordinator keeps the delivery state of a share group. Only initialized partitions
 * are assigned to members.
 *
 * | a partition is | since                                                  | until                                |
 * |----------------|--------------------------------------------------------|--------------------------------------|
 * | initializing   | a member subscribes to its topic, or its offset is set | the share coordinator has its state  |
 * | initialized    | then                                                  | its offsets, group or topic are gone  |
 * | deleting       | the offsets of its topic or the group are deleted      | the share coordinator has deleted it |
 *
 * A partition whose offset is set again is initialized and initializing at the same time. Instances are immutable;
 * {@link record} gives the record for one.
 */
export class ShareStateTopics {
  static readonly EMPTY = new ShareStateTopics(new Map(), new Map(), new Map());
  readonly initializing: StateTopics;
  readonly initialized: StateTopics;
  /** Topic id -> name. */
  readonly deleting: ReadonlyMap<Uuid, string>;

  private constructor(
    initializing: StateTopics,
    initialized: StateTopics,
    deleting: ReadonlyMap<Uuid, string>,
  ) {
    this.initializing = initializing;
    this.initialized = initialized;
    this.deleting = deleting;
  }

  static fromRecord(value: ShareGroupStatePartitionMetadataValue): ShareStateTopics {
    const topicsOf = (topics: ShareGroupStatePartitionMetadataValue['initializedTopics']): StateTopics =>
      new Map(
        topics.map(({ topicId, topicName, partitions }) => [
          topicId,
          { name: topicName, partitions: ascending(partitions) },
        ]),
      );
    return new ShareStateTopics(
      topicsOf(value.initializingTopics),
      topicsOf(value.initializedTopics),
      new Map(value.deletingTopics.map(({ topicId, topicName }) => [topicId, topicName])),
    );
  }

  record(groupId: string): ShareGroupRecord {
    const partitionsOf = (topics: StateTopics) =>
      Array.from(topics, ([topicId, { name, partitions }]) => ({
        topicId,
        topicName: name,
        partitions: [...partitions],
      }));
    return {
      type: 'share-state-topics',
      key: { groupId },
      value: {
        initializingTopics: partitionsOf(this.initializing),
        initializedTopics: partitionsOf(this.initialized),
        deletingTopics: Array.from(this.deleting, ([topicId, topicName]) => ({ topicId, topicName })),
      },
    };
  }

  get isEmpty(): boolean {
    return this.initializing.size === 0 && this.initialized.size === 0 && this.deleting.size === 0;
  }

  /** The initialized partitions, and those that may have been initialized. */
  get all(): StateTopics {
    return joined(this.initialized, this.initializing);
  }

  /** Marks partitions as initializing. Their topics are no longer marked as deleting. */
  initialize(topics: StateTopics): ShareStateTopics {
    const deleting = new Map(this.deleting);
    for (const topicId of topics.keys()) deleting.delete(topicId);
    return new ShareStateTopics(joined(this.initializing, topics), this.initialized, deleting);
  }

  /** Marks partitions as initialized. */
  complete(done: StateTopics): ShareStateTopics {
    const initializing = new Map<Uuid, StateTopic>();
    for (const [topicId, { name, partitions }] of this.initializing) {
      const left = partitions.filter(partition => !done.get(topicId)?.partitions.includes(partition));
      if (left.length > 0) initializing.set(topicId, { name, partitions: left });
    }
    return new ShareStateTopics(initializing, joined(this.initialized, done), this.deleting);
  }

  /** Marks initialized topics as deleting. */
  delete(topicIds: Iterable<Uuid>): ShareStateTopics {
    const initialized = new Map(this.initialized);
    const deleting = new Map(this.deleting);
    for (const topicId of topicIds) {
      const topic = initialized.get(topicId);
      if (topic === undefined) continue;
      initialized.delete(topicId);
      deleting.set(topicId, topic.name);
    }
    return new ShareStateTopics(this.initializing, initialized, deleting);
  }

  /** Marks `topics` as deleting, and drops all other entries. */
  deleteAll(topics: StateTopics): ShareStateTopics {
    const deleting = new Map(Array.from(topics, ([topicId, { name }]) => [topicId, name]));
    return new ShareStateTopics(new Map(), new Map(), deleting);
  }

  /** Drops topics whose state has been deleted. */
  forgetDeleted(topicIds: ReadonlySet<Uuid>): ShareStateTopics {
    return new ShareStateTopics(this.initializing, this.initialized, without(this.deleting, topicIds));
  }

  /** Drops deleted topics. Returns the same object if it has none of them. */
  forget(topicIds: ReadonlySet<Uuid>): ShareStateTopics {
    const has = (topics: ReadonlyMap<Uuid, unknown>): boolean =>
      [...topics.keys()].some(topicId => topicIds.has(topicId));
    if (!has(this.initializing) && !has(this.initialized) && !has(this.deleting)) return this;
    return new ShareStateTopics(
      without(this.initializing, topicIds),
      without(this.initialized, topicIds),
      without(this.deleting, topicIds),
    );
  }
}

function ascending(numbers: Iterable<number>): number[] {
  return [...new Set(numbers)].sort((a, b) => a - b);
}

function joined(a: StateTopics, b: StateTopics): StateTopics {
  if (b.size === 0) return a;
  const all = new Map(a);
  for (const [topicId, { name, partitions }] of b) {
    const known = all.get(topicId)?.partitions ?? [];
    all.set(topicId, { name, partitions: ascending([...known, ...partitions]) });
  }
  return all;
}

function without<T>(topics: ReadonlyMap<Uuid, T>, topicIds: ReadonlySet<Uuid>): ReadonlyMap<Uuid, T> {
  return new Map([...topics].filter(([topicId]) => !topicIds.has(topicId)));
}
