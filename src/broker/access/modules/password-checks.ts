import { retriableSaslError } from '../../../common/security/sasl/sasl-mechanism.ts';
import { type LoadedModule, ModuleCalls, type ModuleSurroundings, notBoolean } from './module-calls.ts';
import type { PasswordLogin, PasswordModule } from './module-types.ts';

/** Asks the module of `password.module`. */
export class PasswordChecks {
  private readonly loaded: LoadedModule<PasswordModule>;
  private readonly calls: ModuleCalls;

  constructor(loaded: LoadedModule<PasswordModule>, surroundings: ModuleSurroundings) {
    this.loaded = loaded;
    this.calls = new ModuleCalls(loaded, 'authentication', surroundings);
  }

  /** Whether the password is right. Rejects with a retriable `SaslError` if the module fails. */
  async check(login: PasswordLogin): Promise<boolean> {
    const { user, password } = login;
    const reply = await this.calls.awaited(user, () => this.loaded.module.check(login));
    if ('value' in reply && typeof reply.value === 'boolean') return reply.value;
    const problem = notBoolean(reply);
    const isSecret = problem.startsWith('it threw') && problem.includes(password);
    this.calls.report(isSecret ? 'it threw: an error whose text holds the password' : problem);
    throw retriableSaslError(`${this.loaded.key} has failed`);
  }
}
