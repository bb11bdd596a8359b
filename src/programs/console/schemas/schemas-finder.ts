import { silentLogger } from '../../../common/base/logger.ts';
import { listTopics } from '../../../common/client/admin/topics.ts';
import { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { SchemasCopy } from '../../../common/client/schemas/schemas-copy.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { SchemaStore } from '../../../common/schemas/topic/schema-store.ts';
import { SCHEMAS_TOPIC } from '../../../common/schemas/topic/topic-records.ts';
import { AclOperationCode } from '../../../common/security/acl/acl.ts';
import { RegistryAway } from '../../decoding/schema-reader.ts';
import type { ConsoleSettings } from '../console-settings.ts';
import { orRefusal } from '../problem.ts';
import { StoredSchemas } from './stored-schemas.ts';
import { has, type SubjectRights } from './subject-rights.ts';
import { TopicOperations } from './topic-operations.ts';

const CATCH_UP_MS = 10_000;
const RETRY_TIMEOUT_MS = 5_000;
/** After a failure the console's own login rests this long, so that a wrong password does not delay every request. */
const REST_MS = 30_000;

/** The parts of a session that the finder needs. */
export interface SchemasUser {
  readonly client: ClusterClient;
  readonly subjectRights: SubjectRights;
  cached<T>(key: string, load: () => Promise<T>): Promise<T>;
  streamClient(signal: AbortSignal): ClusterClient;
}

/** Opens connections with a login that may read the topic. They close when `signal` is aborted. */
type Connect = (signal: AbortSignal) => ClusterClient;

interface Following {
  readonly copy: SchemasCopy;
  readonly client: ClusterClient;
  readonly over: AbortController;
}

/**
 * Finds the built-in registry's schemas in the topic `_schemas`, and keeps one copy of it for all sessions. The copy is
 * read with the console's own login. Without that, only sessions that may read the topic get it, and the first of them
 * lends its login until it ends.
 */
export class SchemasFinder {
  /** The last failure of the console's own login. */
  ownFailure: { readonly message: string; readonly untilMs: number } | undefined;
  private readonly settings: ConsoleSettings;
  private readonly closed = new AbortController();
  private readonly ownClient: ClusterClient | undefined;
  private following: Following | undefined;

  constructor(settings: ConsoleSettings) {
    this.settings = settings;
    this.ownClient = settings.ownLogin && this.connectOwn(this.closed.signal);
  }

  /** Resolves to `undefined` if there is no such topic, or no login may read it. Rejects with `KafkaError`. */
  async find(user: SchemasUser): Promise<StoredSchemas | undefined> {
    const connect = await user.cached('schemas-login', () => this.loginFor(user));
    if (connect === undefined) return undefined;
    const present = (): SchemaStore | undefined => {
      const copy = this.copyWith(connect);
      return copy.isLoaded ? copy.store : undefined;
    };
    return new StoredSchemas(
      this.settings.runtime,
      { present, newest: () => this.newest(connect) },
      user.subjectRights,
    );
  }

  close(): void {
    this.closed.abort();
    this.stop();
  }

  private async loginFor(user: SchemasUser): Promise<Connect | undefined> {
    const { clock } = this.settings.runtime;
    if (
      this.ownClient !== undefined &&
      clock.monotonicMs() >= (this.ownFailure?.untilMs ?? Number.NEGATIVE_INFINITY)
    ) {
      const answer = await orRefusal(mayRead(this.ownClient));
      this.ownFailure =
        answer instanceof KafkaError
          ? { message: answer.message, untilMs: clock.monotonicMs() + REST_MS }
          : undefined;
      if (answer === true) return signal => this.connectOwn(signal);
    }
    return (await mayRead(user.client)) ? signal => user.streamClient(signal) : undefined;
  }

  private connectOwn(signal: AbortSignal): ClusterClient {
    const { runtime, bootstrap, ownLogin } = this.settings;
    const options = { separateApis: [ApiKeys.FETCH], retryTimeoutMs: RETRY_TIMEOUT_MS };
    const client = new ClusterClient(runtime, silentLogger, bootstrap, ownLogin, options);
    if (this.closed.signal.aborted) client.close();
    signal.addEventListener('abort', () => client.close(), { once: true });
    return client;
  }

  private async newest(connect: Connect): Promise<SchemaStore> {
    let copy = this.copyWith(connect);
    if (await copy.catchUp(CATCH_UP_MS)) return copy.store;
    const failed = copy;
    copy = this.copyWith(connect);
    if (copy !== failed && (await copy.catchUp(CATCH_UP_MS))) return copy.store;
    const cause = copy.failure === undefined ? '' : ` (${copy.failure.message})`;
    throw new RegistryAway(`the console has not read the topic ${SCHEMAS_TOPIC} to its end${cause}`);
  }

  /** Begins a new copy if the last one has lost its login, its right or its topic. */
  private copyWith(connect: Connect): SchemasCopy {
    const old = this.following;
    const isDenied = old?.copy.failure?.code === Errors.TOPIC_AUTHORIZATION_FAILED;
    if (old !== undefined && !old.client.isClosed && old.copy.loss === undefined && !isDenied)
      return old.copy;
    this.stop();
    const over = new AbortController();
    const client = connect(over.signal);
    const copy = new SchemasCopy(client, silentLogger, SCHEMAS_TOPIC);
    this.following = { copy, client, over };
    copy.follow().catch((error: unknown) => {
      copy.close();
      this.settings.reportError(error);
    });
    return copy;
  }

  private stop(): void {
    this.following?.copy.close();
    this.following?.over.abort();
  }
}

/** The list comes first, because a request that names a hidden topic is noted as a denial. */
async function mayRead(client: ClusterClient): Promise<boolean> {
  if (!(await listTopics(client)).some(({ name }) => name === SCHEMAS_TOPIC)) return false;
  const operations = await new TopicOperations(client).on([SCHEMAS_TOPIC]);
  return has(operations.get(SCHEMAS_TOPIC) ?? 0, AclOperationCode.READ);
}
