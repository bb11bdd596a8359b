import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { principalsIn } from '../../../common/config/keys/validators.ts';
import { retriableSaslError, SaslError } from '../../../common/security/sasl/sasl-mechanism.ts';
import { type LoadedModule, ModuleCalls, type ModuleSurroundings, thrown } from './module-calls.ts';
import type { Identity, Login, PrincipalModule } from './module-types.ts';

/** Each forwarded request carries the groups. Active Directory gives a user up to 1,015. */
const GROUPS_MAX = 2_000;
const NAME_MAX = 1_024;

/** Asks the module of `principal.module`. */
export class LoginMapping {
  private readonly loaded: LoadedModule<PrincipalModule>;
  private readonly calls: ModuleCalls;
  private readonly config: KafkaConfig;
  private readonly superUsers: ReadonlySet<string>;

  constructor(loaded: LoadedModule<PrincipalModule>, surroundings: ModuleSurroundings, config: KafkaConfig) {
    this.loaded = loaded;
    this.calls = new ModuleCalls(loaded, 'authentication', surroundings);
    this.config = config;
    this.superUsers = new Set(principalsIn(config.string('super.users')));
  }

  /** The principal and the groups of a login. Rejects with {@link SaslError} if the module refuses it or fails. */
  async identify(login: Login): Promise<Required<Identity>> {
    const { key, module } = this.loaded;
    if (this.isOfNode(login)) return { principal: `User:${login.user}`, groups: [] };
    const reply = await this.calls.awaited(login.user, () => module.map({ ...login }));
    if ('value' in reply && reply.value === null) throw new SaslError(`${key} has refused the login`);
    const identity = 'value' in reply ? identityOf(reply.value, login) : reply;
    if (!('problem' in identity)) return identity;
    this.calls.report(identity.problem);
    throw retriableSaslError(`${key} has failed`);
  }

  /**
   * Whether a super user logs in where and how the nodes do. The cluster must keep working while the module fails. On
   * other listeners the module can still rename or refuse a user who has the name of a super user.
   */
  private isOfNode({ user, mechanism, listener }: Login): boolean {
    const { config } = this;
    if (!this.superUsers.has(`User:${user}`)) return false;
    const isForControllers = listener === config.controllerListenerNames[0];
    if (!isForControllers && listener !== config.interBrokerListenerName) return false;
    const key = isForControllers
      ? 'sasl.mechanism.controller.protocol'
      : 'sasl.mechanism.inter.broker.protocol';
    return mechanism === 'SSL' || mechanism === config.string(key);
  }
}

/** Checks and copies the value of a module. */
function identityOf(value: unknown, { user, mechanism }: Login): Required<Identity> | { problem: string } {
  const wrong = (reason: string) => ({ problem: `it returned a wrong value: ${reason}` });
  try {
    if (typeof value !== 'object' || ![Object.prototype, null].includes(Object.getPrototypeOf(value))) {
      return wrong('it must be null, or a plain object with principal and groups');
    }
    const own = `User:${user}`;
    const { principal = own, groups = [], ...others } = value as Record<string, unknown>;
    // With a misspelt field, the client would keep its name or escape the DENY of its group.
    if (Object.keys(others).length > 0) return wrong('it may have only the fields principal and groups');
    if (principal !== own && !(isName(principal) && /^[^:]+:./.test(principal))) {
      return wrong(`principal must be Type:name, of at most ${NAME_MAX} characters`);
    }
    if (principal !== own && mechanism === 'DELEGATION_TOKEN') {
      return wrong('a delegation token must keep the principal of its owner');
    }
    if (!Array.isArray(groups) || groups.length > GROUPS_MAX || ![...groups].every(isName)) {
      return wrong(
        `groups must be an array of at most ${GROUPS_MAX} names, each of 1 to ${NAME_MAX} characters`,
      );
    }
    return { principal: principal as string, groups: Object.freeze([...new Set<string>(groups)]) };
  } catch (error) {
    return thrown(error);
  }
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && value.length <= NAME_MAX;
}
