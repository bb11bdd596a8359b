import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { moduleKey } from '../../../common/config/login/module-key.ts';
import { AccessDecisions } from './access-decisions.ts';
import { LoginMapping } from './login-mapping.ts';
import type { LoadedModule, ModuleSurroundings } from './module-calls.ts';
import type { AuthorizerModule, PasswordModule, PrincipalModule } from './module-types.ts';
import { PasswordChecks } from './password-checks.ts';

/** The user's modules for logins and rights. Only a node that has one loads the code of this folder. */
export class SecurityModules {
  readonly decisions: AccessDecisions | undefined;
  private readonly config: KafkaConfig;
  private readonly passwords = new Map<string, PasswordChecks>();
  private readonly logins = new Map<string, LoginMapping>();

  constructor(
    modules: readonly LoadedModule<unknown>[],
    surroundings: ModuleSurroundings,
    config: KafkaConfig,
  ) {
    this.config = config;
    for (const loaded of modules) {
      if (loaded.key.endsWith('principal.module')) {
        this.logins.set(
          loaded.key,
          new LoginMapping(loaded as LoadedModule<PrincipalModule>, surroundings, config),
        );
      } else if (loaded.key === 'authorizer.module') {
        this.decisions = new AccessDecisions(loaded as LoadedModule<AuthorizerModule>, surroundings);
      } else {
        this.passwords.set(
          loaded.key,
          new PasswordChecks(loaded as LoadedModule<PasswordModule>, surroundings),
        );
      }
    }
  }

  /** Undefined if the listener has no module for passwords. */
  passwordsAt(listenerName: string): PasswordChecks | undefined {
    const key = moduleKey(this.config, listenerName, 'password.module');
    return key && this.passwords.get(key);
  }

  /** Undefined if the listener has no module for principals. */
  loginsAt(listenerName: string): LoginMapping | undefined {
    const key = moduleKey(this.config, listenerName, 'principal.module');
    return key && this.logins.get(key);
  }
}
