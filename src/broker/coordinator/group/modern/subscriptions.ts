import { sameList } from '../../../../common/base/collections/lists.ts';
import { type MapDraft, PersistentMap } from '../../../../common/base/collections/persistent-map.ts';
import type { TopicImage, TopicsImage } from '../../../metadata/image/topics-image.ts';
import { javaHashCode } from '../../runtime/coordinator-partition.ts';
import { ENTRY_BYTES, textBytesOf } from '../../../../common/base/heap-bytes.ts';

interface Subscriber {
  readonly subscribedTopics: readonly string[];
  /** Empty or absent if the member has no pattern. */
  readonly subscribedPattern?: string;
}

/** A list of topic names, and the number of members that subscribe to exactly that list. */
interface TopicList {
  readonly topics: readonly string[];
  readonly members: number;
}

interface Fields {
  /** By the hash of their topics. */
  readonly lists: PersistentMap<number, readonly TopicList[]>;
  /** Topic name -> the number of lists and resolved patterns that contain it. */
  readonly names: PersistentMap<string, number>;
  readonly patterns: PersistentMap<string, number>;
  /** The memory of the lists and of the resolved patterns, with their entries in `names`. */
  readonly bytes: number;
  /** The last result of {@link Subscriptions.topicsIn}, shared by all versions with the same names. */
  readonly found: { image?: TopicsImage; topics?: readonly TopicImage[] };
}

/** Caches a pure function, so the brokers of one process can share it. */
const hashes = new WeakMap<readonly string[], number>();

function hashOf(topics: readonly string[]): number {
  let hash = hashes.get(topics);
  if (hash === undefined) hashes.set(topics, (hash = javaHashCode(topics.join())));
  return hash;
}

/**
 * The topics and patterns that the members of a consumer or share group subscribe to. Immutable. The cost of a change
 * depends on the subscription of one member, not on the size of the group.
 */
export class Subscriptions {
  private readonly fields: Fields;

  private constructor(fields: Fields) {
    this.fields = fields;
  }

  static empty(): Subscriptions {
    return new Subscriptions({
      lists: PersistentMap.empty(),
      names: PersistentMap.empty(),
      patterns: PersistentMap.empty(),
      bytes: 0,
      found: {},
    });
  }

  /** The patterns of members, resolved or not, each with the number of members that have it. */
  get patterns(): PersistentMap<string, number> {
    return this.fields.patterns;
  }

  /** The topics of the lists and of the resolved patterns. */
  get topicNames(): Iterable<string> {
    return this.fields.names.keys();
  }

  get heapBytes(): number {
    return this.fields.bytes;
  }

  /** Whether all members subscribe to the same topics. */
  get isHomogeneous(): boolean {
    const { lists, names, patterns } = this.fields;
    const [[list, other] = []] = lists.values();
    if (lists.size > 1 || other !== undefined || patterns.size > 1) return false;
    const { topics, members } = list ?? { topics: [], members: 0 };
    const [withPattern] = patterns.values();
    if (withPattern === undefined) return names.size === topics.length;
    return withPattern === members && topics.length === 0;
  }

  /** Whether a member has named the topic, or a pattern matches it. */
  has(topic: string): boolean {
    return this.fields.names.has(topic);
  }

  /** The subscribed topics that exist, ascending by name. Returns the same array while names and image are the same. */
  topicsIn(image: TopicsImage): readonly TopicImage[] {
    const { names, found } = this.fields;
    if (found.image === image) return found.topics!;
    // Members may name far more topics than there are.
    const topics =
      names.size > image.size
        ? [...image.topics()].filter(({ name }) => names.has(name))
        : [...names.keys()].flatMap(name => image.topic(name) ?? []);
    found.image = image;
    found.topics = topics.sort((a, b) => (a.name < b.name ? -1 : 1));
    return topics;
  }

  /** Returns the array that members with these topics share, so that a group holds each list once. */
  shared(topics: readonly string[]): readonly string[] {
    return (
      this.fields.lists.get(hashOf(topics))?.find(list => sameList(list.topics, topics))?.topics ?? topics
    );
  }

  /** Returns `member` with the shared array for its topics. */
  withSharedTopics<Member extends Subscriber>(member: Member): Member {
    const subscribedTopics = this.shared(member.subscribedTopics);
    return subscribedTopics === member.subscribedTopics ? member : { ...member, subscribedTopics };
  }

  /** The subscriptions after a member has changed from `old` to `member`. `undefined`: it joins or leaves. */
  after(old: Subscriber | undefined, member: Subscriber | undefined): Subscriptions {
    if (
      old?.subscribedTopics === member?.subscribedTopics &&
      old?.subscribedPattern === member?.subscribedPattern
    )
      return this;
    const added = member === undefined ? this : this.withMember(member, 1);
    return old === undefined ? added : added.withMember(old, -1);
  }

  /** Adds (1) or removes (-1) the subscription of a member. */
  withMember({ subscribedTopics, subscribedPattern = '' }: Subscriber, change: 1 | -1): Subscriptions {
    const { lists, patterns } = this.fields;
    const hash = hashOf(subscribedTopics);
    const former = lists.get(hash) ?? [];
    const known = former.find(list => sameList(list.topics, subscribedTopics));
    const topics = known?.topics ?? subscribedTopics;
    const members = (known?.members ?? 0) + change;
    const present = former.filter(list => list !== known);
    if (members > 0) present.push({ topics, members });
    const next = new Subscriptions({
      ...this.fields,
      lists: present.length === 0 ? lists.delete(hash) : lists.set(hash, present),
      patterns:
        subscribedPattern === ''
          ? patterns
          : patterns.mutate(draft => count(draft, subscribedPattern, change)),
    });
    return known === undefined || members === 0 ? next.withTopics(topics, change) : next;
  }

  /** Adds (1) or removes (-1) the topics of a list or of a resolved pattern. */
  withTopics(topics: readonly string[], change: 1 | -1): Subscriptions {
    const { names: before, found } = this.fields;
    const names = before.mutate(draft => {
      for (const topic of topics) count(draft, topic, change);
    });
    let { bytes } = this.fields;
    for (const topic of topics) bytes += change * (2 * ENTRY_BYTES + textBytesOf(topic));
    return new Subscriptions({
      ...this.fields,
      names,
      bytes,
      found: names.size === before.size ? found : {},
    });
  }
}

function count(counts: MapDraft<string, number>, key: string, change: 1 | -1): void {
  const next = (counts.get(key) ?? 0) + change;
  if (next === 0) counts.delete(key);
  else counts.set(key, next);
}
