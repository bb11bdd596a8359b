import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import {
  aliasedSubject,
  configIn,
  namesakes,
  versionsWithId,
} from '../../../common/schemas/topic/store-look-ups.ts';
import { qualified } from '../../../common/schemas/topic/subject-names.ts';
import { orRefusal } from '../../diagnosis/refusals.ts';
import { type Entry, RegistryAway, type SchemaId, SchemaReader } from '../../decoding/schema-reader.ts';
import type { SubjectRights } from './subject-rights.ts';
import type { Subjects } from './subjects.ts';

/** A copy of the topic `_schemas`. */
export interface StoreAccess {
  /** The store as it is; `undefined` until the topic has been read. */
  present(): SchemaStore | undefined;
  /** The store with all that was committed before this call. Rejects with {@link RegistryAway}. */
  newest(): Promise<SchemaStore>;
}

/** The schemas of the topic `_schemas`. The decoders get only those that `rights` allow. */
export class StoredSchemas extends SchemaReader implements Subjects {
  private readonly access: StoreAccess;
  private readonly rights: SubjectRights;

  constructor(runtime: Runtime, access: StoreAccess, rights: SubjectRights) {
    super(runtime);
    this.access = access;
    this.rights = rights;
  }

  async names(): Promise<string[]> {
    const store = await this.access.newest();
    return [...store.subjects].filter(subject => store.versionsOf(subject).some(({ deleted }) => !deleted));
  }

  async versionsOf(subject: string): Promise<number[]> {
    const store = await this.access.newest();
    return store.versionsOf(meant(store, subject), false).map(({ version }) => version);
  }

  async version(subject: string, version: number | 'latest'): Promise<StoredVersion | undefined> {
    const store = await this.access.newest();
    return store.versionOf(meant(store, subject), version, false);
  }

  async levelOf(subject: string): Promise<string> {
    return String(configIn(await this.access.newest(), qualified(subject)).compatibilityLevel);
  }

  protected entryWithId(id: SchemaId, subject: string): Promise<Entry | undefined> {
    return this.readable(false, store =>
      typeof id === 'number'
        ? versionsWithId(store, id, aliasedSubject(store, qualified(subject)))
        : store.withGuid(id),
    );
  }

  protected entryOf(
    subject: string,
    version: number | 'latest',
    takesDeleted: boolean,
  ): Promise<Entry | undefined> {
    return this.readable(version === 'latest', store =>
      [store.versionOf(meant(store, subject, takesDeleted), version, takesDeleted) ?? []].flat(),
    );
  }

  /** A schema is called missing only after the topic has been read to its end. */
  private async readable(
    needsNewest: boolean,
    find: (store: SchemaStore) => readonly StoredVersion[],
  ): Promise<StoredVersion | undefined> {
    const present = needsNewest ? undefined : this.access.present();
    const store = present !== undefined && find(present).length > 0 ? present : await this.access.newest();
    const found = find(store);
    if (found.length === 0) return undefined;
    const allowed = await orRefusal(this.rights.readable(store, found));
    if (allowed instanceof KafkaError) throw new RegistryAway(allowed.message);
    if (allowed.length === 0)
      throw new MalformedError('your login needs Describe on a topic that has this schema');
    return allowed.find(({ deleted }) => !deleted) ?? allowed[0];
  }
}

/** The subject for which a name stands, through an alias or in another context. */
function meant(store: SchemaStore, name: string, takesDeleted = false): string {
  const subject = aliasedSubject(store, qualified(name));
  return namesakes(store, subject).find(each => store.versionsOf(each, takesDeleted).length > 0) ?? subject;
}
