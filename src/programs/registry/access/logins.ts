import { hash } from 'node:crypto';
import { silentLogger } from '../../../common/base/logger.ts';
import { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import type { KafkaError } from '../../../common/protocol/errors.ts';
import { Scheduler } from '../../../common/runtime/scheduler.ts';
import { LoginLimits } from '../../console/login-limits.ts';
import { RIGHTS_MS, TopicOperations } from '../../console/schemas/topic-operations.ts';
import { WatchedLogin } from '../../console/user-session.ts';
import { Codes, RegistryError } from '../registry-error.ts';
import type { RegistrySettings } from '../registry-settings.ts';
import { Rights } from './rights.ts';

/** A password is checked again after this time. */
const LOGIN_MS = 60_000;
const LOGINS_MAX = 1_000;
const RETRY_TIMEOUT_MS = 5_000;

/** One user's connection to the brokers, over which it asks for its own rights. */
class Login {
  readonly rights: Rights;
  readonly client: ClusterClient;
  readonly sasl: WatchedLogin;
  refusal: KafkaError | undefined;
  readonly operations: TopicOperations;

  constructor(settings: RegistrySettings, topic: string, credentials: Password & { mechanism: string }) {
    const { runtime, bootstrap, security } = settings;
    this.sasl = new WatchedLogin(runtime, credentials, refusal => {
      this.refusal = refusal;
      this.client.close();
    });
    this.client = new ClusterClient(
      runtime,
      silentLogger,
      bootstrap,
      { tls: security.tls, sasl: this.sasl },
      { retryTimeoutMs: RETRY_TIMEOUT_MS },
    );
    this.operations = new TopicOperations(this.client);
    this.rights = new Rights(topic, this.operations);
  }
}

interface Password {
  readonly user: string;
  readonly password: string;
}

/** Turns the header `Authorization` into the rights of a Kafka user. The brokers check the password. */
export class Logins {
  private readonly settings: RegistrySettings;
  private readonly topic: string;
  private readonly limits: LoginLimits;
  private readonly scheduler: Scheduler;
  /** By the digest of the header. Running logins are shared, so a client's first requests count as one. */
  private readonly current = new Map<string, { readonly login: Promise<Login>; readonly sinceMs: number }>();
  /** With the time at which each was opened. A connection outlives its login, for the requests that still use it. */
  private readonly open = new Map<Login, number>();
  private readonly allRights: Rights;

  constructor(settings: RegistrySettings, topic: string) {
    this.settings = settings;
    this.topic = topic;
    this.allRights = new Rights(topic);
    this.limits = new LoginLimits(settings.runtime.clock);
    this.scheduler = new Scheduler(settings.runtime.timers);
    if (settings.mechanisms.length > 0) this.scheduler.every(RIGHTS_MS, () => this.sweep());
  }

  /** Rejects with {@link RegistryError}, with `ProblemError` at a limit, or with `KafkaError` if no broker answers. */
  async rightsOf(header: string | undefined, address: () => string): Promise<Rights> {
    if (this.settings.mechanisms.length === 0) return this.allRights;
    const digest = hash('sha256', header ?? '');
    let entry = this.current.get(digest);
    if (entry === undefined) {
      if (this.current.size >= LOGINS_MAX)
        throw new RegistryError(
          Codes.TOO_MANY,
          `${LOGINS_MAX} users have logged in within a minute. Try again.`,
        );
      entry = {
        login: this.logIn(passwordOf(header), address()),
        sinceMs: this.settings.runtime.clock.monotonicMs(),
      };
      this.current.set(digest, entry);
      entry.login.catch(() => this.current.delete(digest));
    }
    const login = await entry.login;
    if (login.refusal === undefined) return login.rights;
    this.current.delete(digest);
    throw refused();
  }

  close(): void {
    this.scheduler.shutdown();
    for (const { client } of this.open.keys()) client.close();
  }

  private async logIn(password: Password, address: string): Promise<Login> {
    const end = this.limits.begin(address, password.user);
    let wasTried = false;
    for (const mechanism of this.settings.mechanisms) {
      const login = new Login(this.settings, this.topic, { ...password, mechanism });
      this.open.set(login, this.settings.runtime.clock.monotonicMs());
      try {
        await login.operations.on([this.topic]);
        end('accepted');
        return login;
      } catch (error) {
        login.client.close();
        this.open.delete(login);
        wasTried ||= login.sasl.wasTried;
        if (login.refusal !== undefined) continue;
        end(wasTried ? 'failed' : 'untried');
        throw error;
      }
    }
    end('failed');
    throw refused();
  }

  private sweep(): void {
    const nowMs = this.settings.runtime.clock.monotonicMs();
    this.limits.sweep();
    for (const [digest, { sinceMs }] of this.current)
      if (nowMs - sinceMs >= LOGIN_MS) this.current.delete(digest);
    for (const [login, sinceMs] of this.open) {
      if (nowMs - sinceMs < 2 * LOGIN_MS) continue;
      login.client.close();
      this.open.delete(login);
    }
  }
}

function passwordOf(header: string | undefined): Password {
  const text = Buffer.from(/^Basic +(\S+)$/i.exec(header ?? '')?.[1] ?? '', 'base64').toString();
  // PLAIN separates its fields by the character 0.
  const [, user, password] = text.includes('\0') ? [] : (/^([^:]+):(.*)$/s.exec(text) ?? []);
  if (user !== undefined) return { user, password: password! };
  throw new RegistryError(
    Codes.NO_LOGIN,
    'This registry needs the user and password of a Kafka login. Give them as basic.auth.user.info=USER:PASSWORD.',
  );
}

function refused(): RegistryError {
  return new RegistryError(Codes.NO_LOGIN, 'The cluster has refused this user and password.');
}
