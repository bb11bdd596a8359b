import { type Action, SubjectRights } from '../../console/schemas/subject-rights.ts';
import { Codes, RegistryError } from '../registry-error.ts';

/** The rights of one user, with the registry's errors. */
export class Rights extends SubjectRights {
  /** The subject '' stands for what concerns all subjects. */
  async check(action: Action, subject: string): Promise<void> {
    if (!(await this.allows(action, subject))) throw this.denial(action, subject);
  }

  denial(action: Action, subject: string): RegistryError {
    return new RegistryError(Codes.DENIED, `Your login lacks the right. ${this.needed(action, subject)}`);
  }
}
