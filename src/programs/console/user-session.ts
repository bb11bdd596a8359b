import { ConfigType, describeConfigs } from '../../common/client/admin/configs.ts';
import { SCHEMA_CONTEXT_KEY } from '../../common/config/keys/topic-keys.ts';
import { schemaContextOf } from '../../common/config/topic/topic-config.ts';
import { silentLogger } from '../../common/base/logger.ts';
import { awaitPropagation } from '../../common/client/admin/metadata-propagation.ts';
import { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../common/client/cluster/cluster-nodes.ts';
import type { ConnectionSecurity } from '../../common/client/connection/connection-security.ts';
import type { HostAndPort } from '../../common/client/connection/network-client.ts';
import { type AskOnConnection, SaslLogin } from '../../common/client/connection/sasl-login.ts';
import type { SaslCredentials } from '../../common/config/login/sasl-config.ts';
import { formatHostAndPort } from '../../common/config/listeners.ts';
import { ExpiringMap } from '../../common/runtime/expiring-map.ts';
import type { Decoders } from '../decoding/decoders.ts';
import type { FirstRecord } from '../diagnosis/markers.ts';
import { type Suggest, suggestFor } from '../diagnosis/suggest.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { SCHEMAS_TOPIC } from '../../common/schemas/topic/topic-records.ts';
import { OAuthBearerClient } from '../../common/security/oauth/oauth-bearer.ts';
import { scramMechanism } from '../../common/security/sasl/scram-credential.ts';
import type { SaslClient } from '../../common/security/sasl/sasl-mechanism.ts';
import type { Attempt } from './actions/attempt.ts';
import { ChangeMemory } from './actions/change-memory.ts';
import { ResentRecords } from './actions/resent-records.ts';
import type { Done, History } from './api.ts';
import { BrokerWatch } from './broker-watch.ts';
import { type ConsoleSettings, TOKEN_MECHANISM } from './console-settings.ts';
import { ifGiven, ProblemError } from './problem.ts';
import type { SchemasFinder } from './schemas/schemas-finder.ts';
import { SubjectRights } from './schemas/subject-rights.ts';
import { TopicOperations } from './schemas/topic-operations.ts';
import { SessionClient } from './session-client.ts';
import { UserToken } from './sign-on/user-token.ts';

/** A person waits for a page, so a cluster that does not answer is reported soon. */
const RETRY_TIMEOUT_MS = 5_000;
/** The requests of one page share the cluster's answers for this long. */
const CACHE_MS = 1_000;
const CACHE_MAX = 32;
const PREVIEWS_MAX = 16;
const HISTORIES_MAX = 16;
const OLDEST_UNREAD_MAX = 2_000;
/** The file that the shown commands name where users log in: each user has a file with the own login. */
const OWN_PROPERTIES = 'client.properties';

/** The samples of one subject of `/api/history`. */
export interface Series {
  readonly history: History;
  /** The offsets at the newest sample, by partition. */
  readonly offsets: ReadonlyMap<string, number>;
  readonly sampledMs: number;
}

/**
 * One login. It has connections and caches of its own, so every answer to it has passed the brokers' ACLs for its user.
 */
export class UserSession {
  readonly settings: ConsoleSettings;
  /** `null` for a session that a token has opened. */
  readonly user: string | null;
  readonly client: ClusterClient;
  readonly suggest: Suggest;
  /** All sessions share it. */
  readonly schemasFinder: SchemasFinder;
  readonly subjectRights: SubjectRights;
  /** The share groups for which a request for offsets is overdue, and still running. */
  readonly lateGroups = new Set<string>();
  /** The changes that were previewed, by the id of their preview. */
  readonly previews: ExpiringMap<(attempt: Attempt) => Promise<Done>>;
  readonly changes: ChangeMemory;
  readonly resent = new ResentRecords();
  readonly histories: ExpiringMap<Series>;
  /** The look-ups for the lag as a time, by partition and offset. A denied topic has an entry under its name. */
  readonly oldestUnread: ExpiringMap<{ record?: FirstRecord['record']; running?: Promise<void> }>;
  readonly startedMs: number;
  usedMs: number;
  /** The number of requests that are being answered, and of streams among them. */
  readonly load = { requests: 0, streams: 0 };
  /** Set if a broker has refused the login, which ends the session. */
  refusal: KafkaError | undefined;
  /** Why the token of single sign-on has ended the session. */
  ending: ProblemError | undefined;
  private readonly token: UserToken | undefined;
  private readonly login: WatchedLogin | undefined;
  private readonly security: ConnectionSecurity;
  private readonly probeClient: ClusterClient;
  private readonly watch: BrokerWatch;
  private readonly cache: ExpiringMap<Promise<unknown>>;
  private readonly streamClients = new Set<ClusterClient>();

  constructor(
    settings: ConsoleSettings,
    schemasFinder: SchemasFinder,
    credentials: SaslCredentials | UserToken | undefined,
  ) {
    const { runtime, bootstrap, security } = settings;
    this.settings = settings;
    this.suggest = suggestFor({
      bootstrapServer: bootstrap.map(formatHostAndPort).join(','),
      commandConfig: settings.mechanisms.length > 0 ? OWN_PROPERTIES : settings.commandConfig,
    });
    this.user = credentials?.user ?? null;
    this.token = credentials instanceof UserToken ? credentials : undefined;
    this.login =
      credentials &&
      new WatchedLogin(runtime, credentials, refusal => {
        this.refusal = refusal;
        this.ending = this.token && tokenRefusal(refusal, this.token);
        this.close();
      });
    this.security = { ...security, sasl: this.login ?? security.sasl };
    this.probeClient = new ClusterClient(runtime, silentLogger, bootstrap, this.security);
    this.watch = new BrokerWatch(this.probeClient);
    this.client = new SessionClient(runtime, bootstrap, this.security, this.watch, {
      retryTimeoutMs: RETRY_TIMEOUT_MS,
    });
    this.schemasFinder = schemasFinder;
    const operations = new TopicOperations(this.client);
    this.subjectRights = new SubjectRights(SCHEMAS_TOPIC, operations);
    this.cache = new ExpiringMap(runtime.clock, CACHE_MAX);
    this.previews = new ExpiringMap(runtime.clock, PREVIEWS_MAX);
    this.changes = new ChangeMemory(runtime);
    this.histories = new ExpiringMap(runtime.clock, HISTORIES_MAX);
    this.oldestUnread = new ExpiringMap(runtime.clock, OLDEST_UNREAD_MAX);
    this.startedMs = runtime.clock.monotonicMs();
    this.usedMs = this.startedMs;
  }

  get isClosed(): boolean {
    return this.client.isClosed;
  }

  /** The principal that the brokers see; `undefined` if only they know it, as for a certificate or a ticket. */
  get principal(): string | undefined {
    const { sasl, tls } = this.settings.security;
    const isAnonymous = sasl === undefined && tls?.certificateChain === undefined;
    const user = this.user ?? (isAnonymous ? 'ANONYMOUS' : sasl?.user);
    return user === undefined ? undefined : `User:${user}`;
  }

  /** Whether a broker has been asked to check the user's password. */
  get hasTriedPassword(): boolean {
    return this.login?.wasTried === true;
  }

  /** Rejects unless a broker accepts the login. The watch stays out: it would take a delayed refusal for silence. */
  async checkLogin(): Promise<void> {
    await describeCluster(this.probeClient);
  }

  /** Runs `set`, which gives the session's own user a new password. The session outlives that, to show the password. */
  async replacePassword(password: string, set: () => Promise<void>): Promise<void> {
    const { runtime } = this.settings;
    const { login, user } = this;
    if (login === undefined || scramMechanism(login.mechanism) === undefined) return await set();
    login.next = new SaslLogin(runtime, silentLogger, { mechanism: login.mechanism, user: user!, password });
    await set();
    await awaitPropagation(this.client);
    login.replacement = login.next;
  }

  /**
   * Renews the token of single sign-on if that is due, and rejects if there is no valid one. A broker may keep a
   * connection beyond the life of its token, so the console itself ends the session of a person who has lost access.
   */
  async checkToken(): Promise<void> {
    try {
      await this.token?.current();
    } catch (error) {
      if (error instanceof ProblemError && error.problem.code === 'login-failed') {
        this.ending = error;
        this.close();
      }
      throw error;
    }
  }

  /** Shares one run of `load` among the callers that come while it runs, or within `lifetimeMs` after it. */
  cached<T>(key: string, load: () => Promise<T>, lifetimeMs = CACHE_MS): Promise<T> {
    const known = this.cache.get(key);
    if (known !== undefined) return known as Promise<T>;
    const loading = load();
    this.cache.set(key, loading, Number.POSITIVE_INFINITY);
    const keepFor = (ms: number): void => {
      if (this.cache.get(key) === loading) this.cache.set(key, loading, ms);
    };
    loading.then(
      () => keepFor(lifetimeMs),
      () => keepFor(0),
    );
    return loading;
  }

  /**
   * The decoders of the settings, in the registry context that `topic` names. If the settings name no registry, they get
   * the schemas that are found in the cluster.
   */
  async decoders(topic: string): Promise<Decoders> {
    const { decoders } = this.settings;
    const registry = decoders.registry ?? (await this.schemasFinder.find(this));
    if (registry === undefined) return decoders;
    const configs = await this.cached(`context ${topic}`, () =>
      ifGiven(describeConfigs(this.client, ConfigType.topic, [topic], { keys: [SCHEMA_CONTEXT_KEY] })),
    );
    const own = new Map(configs?.get(topic)?.map(({ name, value }) => [name, value ?? '']));
    return decoders.withRegistry(registry, topic, schemaContextOf(own));
  }

  /** Makes the next answers show a change that this session has made. */
  async afterChange(): Promise<void> {
    await awaitPropagation(this.client);
    this.cache.clear();
    this.oldestUnread.clear();
  }

  /**
   * Opens connections for a search, whose large fetches would delay the other requests on a shared connection. They
   * close when `signal` is aborted, or the session ends.
   */
  streamClient(signal: AbortSignal): ClusterClient {
    const client = new SessionClient(
      this.settings.runtime,
      this.client.knownAddresses,
      this.security,
      this.watch,
    );
    const close = (): void => {
      client.close();
      this.streamClients.delete(client);
    };
    this.streamClients.add(client);
    if (signal.aborted || this.isClosed) close();
    else signal.addEventListener('abort', close, { once: true });
    return client;
  }

  sweep(): void {
    for (const map of [this.cache, this.previews, this.changes, this.histories, this.oldestUnread])
      map.sweep();
  }

  close(): void {
    for (const client of [this.client, this.probeClient, ...this.streamClients]) client.close();
  }
}

/** Reports a refused login. The client alone would take it for a network error, and send the password again. */
export class WatchedLogin extends SaslLogin {
  /** Whether a broker has been asked to check the password. */
  wasTried = false;
  /** The login with a password that has replaced the given one. */
  replacement: SaslLogin | undefined;
  /** The login with a password that is being set. It becomes the replacement when a broker refuses the old one. */
  next: SaslLogin | undefined;
  private readonly onRefused: (refusal: KafkaError) => void;
  private readonly token: UserToken | undefined;

  constructor(
    runtime: Runtime,
    given: SaslCredentials | UserToken,
    onRefused: (refusal: KafkaError) => void,
  ) {
    const isToken = given instanceof UserToken;
    super(
      runtime,
      silentLogger,
      isToken ? { mechanism: TOKEN_MECHANISM, user: given.user, password: '' } : given,
    );
    this.token = isToken ? given : undefined;
    this.onRefused = onRefused;
  }

  protected override async createClient(): Promise<SaslClient> {
    if (this.token === undefined) return await super.createClient();
    return new OAuthBearerClient(await this.token.current(), new Map());
  }

  override async logIn(to: HostAndPort, ask: AskOnConnection): Promise<number> {
    this.wasTried = true;
    const { replacement } = this;
    try {
      return await (replacement === undefined ? super.logIn(to, ask) : replacement.logIn(to, ask));
    } catch (error) {
      if (!(error instanceof KafkaError) || UNANSWERED.has(error.code)) throw error;
      if (this.next !== replacement) {
        this.replacement = this.next;
        throw new KafkaError(Errors.NETWORK_EXCEPTION, 'the password has just been replaced');
      }
      this.onRefused(error);
      throw error;
    }
  }
}

function tokenRefusal({ code, message }: KafkaError, token: UserToken): ProblemError {
  if (code === Errors.SASL_AUTHENTICATION_FAILED) {
    return new ProblemError('login-failed', 'The cluster has refused your token.', token.refusalAdvice);
  }
  const advice = `The console's operator must give it the address of a listener with ${TOKEN_MECHANISM}.`;
  return new ProblemError('login-failed', `The broker takes no tokens here: ${message}.`, advice);
}

const UNANSWERED: ReadonlySet<number> = new Set([Errors.NETWORK_EXCEPTION, Errors.REQUEST_TIMED_OUT]);
