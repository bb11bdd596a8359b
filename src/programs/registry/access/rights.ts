import type { SchemaStore, StoredVersion } from '../../../common/schemas/topic/schema-store.ts';
import { type Action, SubjectRights } from '../../console/schemas/subject-rights.ts';
import { Codes, RegistryError } from '../registry-error.ts';

/** The rights of one user, with the registry's errors. */
export class Rights extends SubjectRights {
  /** The subject '' stands for what concerns all subjects. */
  async check(action: Action, subject: string, purpose = 'for this request'): Promise<void> {
    if (await this.allows(action, subject)) return;
    throw new RegistryError(
      Codes.DENIED,
      `Your login lacks the permission ${purpose}. ${this.needed(action, subject)}`,
    );
  }

  /** Like {@link check}, but it is enough that the user may read one of `versions`. */
  async checkUnlessReadable(
    action: Action,
    subject: string,
    store: SchemaStore,
    versions: readonly StoredVersion[],
  ): Promise<void> {
    if ((await this.readable(store, versions)).length === 0) await this.check(action, subject);
  }
}
