import { type ScramUpsertion, scramUpsertion } from '../../common/client/admin/scram-users.ts';
import type { Acl } from '../../common/security/acl/acl.ts';
import { scramMechanism } from '../../common/security/sasl/scram-credential.ts';
import { createAuthority, issueCertificate } from '../../common/security/tls/certificate-authority.ts';
import { javaSettings, kafkajsSettings, librdkafkaSettings } from '../nodes/security/client-settings.ts';
import { type Login, loginEntry, type LoginMechanism } from '../nodes/security/secured-configuration.ts';
import type { ClientSettings, ClusterOptions, SecurityOptions, UserOptions } from './cluster.ts';
import { clientListener, HOST } from './node-plan.ts';
import { checkOneOf, checkOptions, shown } from './option-check.ts';
import { platformaticSettings } from './platformatic-settings.ts';
import { aclsOf } from './user-rights.ts';

/** The super user. */
const ADMIN = 'admin';
/**
 * The principal of the nodes, which connect to each other without TLS on their own listeners. Clients use another
 * listener, which requires a login.
 */
const NODES = 'ANONYMOUS';
const VALID_DAYS = 365;
const MECHANISMS: readonly LoginMechanism[] = ['SCRAM-SHA-512', 'SCRAM-SHA-256', 'PLAIN'];
const USER_OPTIONS: readonly (keyof UserOptions)[] = ['password', 'mechanism', 'allow', 'deny'];
/** The user names that need no quotes in Kafka's configuration syntax. */
const USER_NAME = /^[\w.@-]+$/;

interface User extends Login {
  readonly mechanism: LoginMechanism;
}

interface SecuritySources {
  readonly nowMs: number;
  readonly randomBytes: (size: number) => Buffer;
}

/** The authority, the users and the ACLs of a secured cluster in this process. */
export class ClusterSecurity {
  /** The certificate that clients must trust (PEM). */
  readonly ca: string;
  /** Keys of `server.properties` for every node. */
  readonly properties: Readonly<Record<string, string>>;
  readonly acls: readonly Acl[];
  private readonly users: ReadonlyMap<string, User>;
  private readonly randomBytes: (size: number) => Buffer;

  /** Throws RangeError for invalid options. */
  constructor(options: SecurityOptions, { nowMs, randomBytes }: SecuritySources) {
    checkOptions('security', options, ['users']);
    const { users = {} } = options;
    if (typeof users !== 'object' || users === null || Array.isArray(users)) {
      throw new RangeError(
        `security.users: ${shown(users)}: it is an object with the options of each user by name`,
      );
    }
    const given = Object.entries({ [ADMIN]: {}, ...users });
    this.users = new Map(given.map(([name, user]) => [name, checkedUser(name, user)]));
    this.acls = given.flatMap(([name, user]) => aclsOf(`security.users.${name}`, name, user));
    this.randomBytes = randomBytes;
    const issue = { nowMs, randomBytes, validDays: VALID_DAYS };
    const authority = createAuthority({ ...issue, commonName: 'Kafka test cluster' });
    const node = issueCertificate(authority, [HOST, 'localhost'], { ...issue, commonName: 'node' });
    this.ca = authority.certificate;
    this.properties = {
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.key': node.privateKey,
      'ssl.keystore.certificate.chain': node.certificate,
      ...this.loginProperties(),
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': `User:${NODES};User:${ADMIN}`,
    };
  }

  private loginProperties(): Record<string, string> {
    const users = [...this.users.values()];
    const mechanisms = new Set(users.map(({ mechanism }) => mechanism));
    const plain = users.filter(({ mechanism }) => mechanism === 'PLAIN');
    const passwords = Object.fromEntries(plain.map(({ user, password }) => [`user_${user}`, password]));
    const prefix = `listener.name.${clientListener(true).toLowerCase()}`;
    return {
      'sasl.enabled.mechanisms': [...mechanisms].join(','),
      ...(plain.length === 0
        ? {}
        : { [`${prefix}.plain.sasl.jaas.config`]: loginEntry(plain[0]!, 'PLAIN', passwords) }),
    };
  }

  /** The credentials of the SCRAM users, for AlterUserScramCredentials. */
  credentials(): ScramUpsertion[] {
    return [...this.users.values()].flatMap(user => {
      const mechanism = scramMechanism(user.mechanism);
      return mechanism === undefined ? [] : [scramUpsertion(user, mechanism, this.randomBytes)];
    });
  }

  /** `authorityPath` is a file with {@link ca}. Throws RangeError for an unknown user. */
  clientSettings(name = ADMIN, brokers: readonly string[], authorityPath: string): ClientSettings {
    const user = this.users.get(name);
    if (user === undefined) {
      throw new RangeError(`there is no user '${name}'; there are ${[...this.users.keys()].join(', ')}`);
    }
    const { mechanism } = user;
    const access = { brokers, login: user, mechanism, authorityPath, authority: this.ca };
    return {
      kafkajs: kafkajsSettings(access),
      platformatic: platformaticSettings(brokers, access),
      librdkafka: librdkafkaSettings(access),
      java: javaSettings(access),
    };
  }
}

function checkedUser(name: string, options: UserOptions): User {
  const owner = `security.users.${name}`;
  if (!USER_NAME.test(name)) {
    throw new RangeError(`security.users: '${name}': a name has letters, digits, '.', '_', '@' and '-'`);
  }
  checkOptions(owner, options, USER_OPTIONS);
  const { password = `${name}-secret`, mechanism = 'SCRAM-SHA-512' } = options;
  if (typeof password !== 'string' || password === '') {
    throw new RangeError(`${owner}.password: ${shown(password)}: it is a text that is not empty`);
  }
  checkOneOf(`${owner}.mechanism`, mechanism, MECHANISMS);
  return { user: name, password, mechanism };
}

/** `undefined` for a cluster without security. Throws RangeError. */
export function securityOf(
  { security = false }: ClusterOptions,
  sources: SecuritySources,
): ClusterSecurity | undefined {
  if (security === false) return undefined;
  return new ClusterSecurity(security === true ? {} : security, sources);
}
