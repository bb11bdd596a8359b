import { PersistentMap } from '../../../../common/base/collections/persistent-map.ts';
import type { Uuid } from '../../../../common/base/uuid.ts';
import type { ConsumerMember } from './consumer-member.ts';

const PAGE_BITS = 6;
const PAGE_SIZE = 1 << PAGE_BITS;

/** The member ids for a run of partitions of one topic. */
type Page = (string | undefined)[];

const pageKey = (topicId: Uuid, partition: number): string => `${topicId}:${partition >> PAGE_BITS}`;

/**
 * For each partition, the member that owns it or is still revoking it. Immutable: a change copies only the pages that
 * it touches.
 */
export class PartitionOwners {
  static readonly NONE: PartitionOwners = new PartitionOwners(PersistentMap.empty());
  private readonly pages: PersistentMap<string, Readonly<Page>>;

  private constructor(pages: PersistentMap<string, Readonly<Page>>) {
    this.pages = pages;
  }

  of(topicId: Uuid, partition: number): string | undefined {
    return this.pages.get(pageKey(topicId, partition))?.[partition & (PAGE_SIZE - 1)];
  }

  /** The owners after a member has changed from `old` to `member`; `undefined` for one that joins or leaves. */
  after(old: ConsumerMember | undefined, member: ConsumerMember | undefined): PartitionOwners {
    if (old?.assigned === member?.assigned && old?.pendingRevocation === member?.pendingRevocation)
      return this;
    const copies = new Map<string, Page>();
    // In a compacted log, the new owner's record can come before the record in which the old owner revokes.
    if (old !== undefined) this.change(copies, old, owner => (owner === old.memberId ? undefined : owner));
    if (member !== undefined) this.change(copies, member, () => member.memberId);
    const pages = this.pages.mutate(draft => {
      for (const [key, page] of copies) {
        if (page.some(owner => owner !== undefined)) draft.set(key, page);
        else draft.delete(key);
      }
    });
    return new PartitionOwners(pages);
  }

  private change(
    copies: Map<string, Page>,
    { assigned, pendingRevocation }: ConsumerMember,
    nextOwner: (owner: string | undefined) => string | undefined,
  ): void {
    for (const [topicId, partitions] of [...assigned, ...pendingRevocation]) {
      let page: Page = [];
      let pageNumber: number | undefined;
      for (const partition of partitions.keys()) {
        if (partition >> PAGE_BITS !== pageNumber) {
          pageNumber = partition >> PAGE_BITS;
          const key = pageKey(topicId, partition);
          page = copies.get(key) ?? this.pages.get(key)?.slice() ?? [];
          copies.set(key, page);
        }
        const slot = partition & (PAGE_SIZE - 1);
        page[slot] = nextOwner(page[slot]);
      }
    }
  }
}
