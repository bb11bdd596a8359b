import { PersistentMap } from '../../../common/base/collections/persistent-map.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { type Acl, aclKey } from '../../../common/security/acl/acl.ts';
import { type MetadataRecord, type MetadataRecordData, metadataRecord } from '../records/metadata-record.ts';
import type { TableDelta } from './table-delta.ts';

/** An ACL. Types, operations and permissions are Kafka's numeric codes. */
export type AccessControlEntry = Readonly<MetadataRecordData<'AccessControlEntryRecord'>>;

export class AclsImage {
  static readonly EMPTY = new AclsImage(PersistentMap.empty(), PersistentMap.empty());

  /** By id. */
  readonly acls: PersistentMap<Uuid, AccessControlEntry>;
  /** ACL ids by {@link aclKey}. If two ACLs have the same content, only one id is kept. */
  private readonly ids: PersistentMap<string, Uuid>;

  private constructor(acls: PersistentMap<Uuid, AccessControlEntry>, ids: PersistentMap<string, Uuid>) {
    this.acls = acls;
    this.ids = ids;
  }

  /** The id of the ACL with this content; `undefined` if there is none. */
  idOf(acl: Acl): Uuid | undefined {
    return this.ids.get(aclKey(acl));
  }

  /** The image with the changes of `delta`, which is on top of this one. */
  apply(delta: TableDelta<Uuid, AccessControlEntry>): AclsImage {
    const ids = this.ids.mutate(draft => {
      for (const id of delta.changes.keys()) {
        const before = this.acls.get(id);
        if (before === undefined) continue;
        const key = aclKey(before);
        if (draft.get(key) === id) draft.delete(key);
      }
      for (const [id, acl] of delta.changes) if (acl !== undefined) draft.set(aclKey(acl), id);
    });
    return new AclsImage(delta.apply(), ids);
  }

  *records(): Iterable<MetadataRecord> {
    for (const acl of this.acls.values()) yield metadataRecord('AccessControlEntryRecord', { ...acl });
  }
}
