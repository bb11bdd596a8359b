import { formatHostAndPort } from '../../common/config/listeners.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import type { HttpResponse, IncomingRequest, ServerSocket } from '../../common/runtime/runtime.ts';
import { HTTP_LIMITS } from '../console/http-requests.ts';
import { ProblemError, STATUS_OF } from '../console/problem.ts';
import { RequestGuard } from '../console/request-guard.ts';
import { Logins } from './access/logins.ts';
import { Call, PlainAnswer, type Route } from './api/call.ts';
import { answerType, bodyOf, jsonBody, OWN_TYPE } from './api/http-bodies.ts';
import { matchRoute } from './api/router.ts';
import { Codes, RegistryError } from './registry-error.ts';
import type { RegistrySettings } from './registry-settings.ts';
import { SchemasTopic } from './topic/schemas-topic.ts';

/** Every client of a company may hold a connection. */
const LIMITS = { ...HTTP_LIMITS, connectionsMax: 10_000 };
/** The requests with a body that may run at a time. Each holds its body in memory. */
const BODIES_MAX = 512;
/** How long a read waits for the newest records, before it answers with those that it has. */
const FRESHNESS_MS = 1_000;

/**
 * Serves Confluent's REST API. A request passes these checks in order: its peer, its Host, its Origin, its login, its
 * path and its body. Each route then asks the brokers' ACLs.
 */
export class RegistryServer {
  /** Resolves when the topic is read. Rejects with `ToolError` if the topic cannot be used. */
  readonly loaded: Promise<void>;
  private readonly settings: RegistrySettings;
  private readonly guard: RequestGuard;
  private readonly topic: SchemasTopic;
  private readonly logins: Logins;
  private readonly listening: Promise<ServerSocket>;
  private port = 0;
  private bodies = 0;

  private constructor(settings: RegistrySettings) {
    const { runtime, listen } = settings;
    if (runtime.httpServer === undefined) throw new Error('this runtime has no HTTP server');
    this.settings = settings;
    this.guard = new RequestGuard(listen, settings);
    this.topic = new SchemasTopic(settings);
    this.logins = new Logins(settings, this.topic.name);
    this.listening = runtime.httpServer.listen(listen, LIMITS, request => this.answer(request));
    this.loaded = this.listening.then(() => this.topic.load());
    this.loaded.catch(() => {});
  }

  /** Listens before it asks a broker. Rejects with `ToolError`, or the error of the network. */
  static async start(settings: RegistrySettings): Promise<RegistryServer> {
    const server = new RegistryServer(settings);
    try {
      server.port = (await server.listening).port;
    } catch (error) {
      server.logins.close();
      throw error;
    }
    return server;
  }

  /** The address for `schema.registry.url`, without a proxy. */
  get url(): string {
    const { host, tls } = this.settings.listen;
    return `${tls === undefined ? 'http' : 'https'}://${formatHostAndPort({ host, port: this.port })}`;
  }

  async close(): Promise<void> {
    this.topic.close();
    this.logins.close();
    await (await this.listening).close();
  }

  private async answer(request: IncomingRequest): Promise<HttpResponse> {
    const type = answerType(request.header('accept'));
    const headers = { 'content-type': type ?? OWN_TYPE, 'x-content-type-options': 'nosniff' };
    try {
      const answer = await this.run(request, type);
      if (answer instanceof PlainAnswer) return { status: answer.status, headers, body: answer.text };
      return { status: 200, headers, body: jsonBody(this.settings.runtime, answer) };
    } catch (error) {
      const { status, code, message } = this.refusalOf(error);
      const challenge = code === Codes.NO_LOGIN ? { 'www-authenticate': 'Basic realm="schemas"' } : {};
      return {
        status,
        headers: { ...headers, ...challenge },
        body: JSON.stringify({ error_code: code, message }),
      };
    }
  }

  private async run(request: IncomingRequest, type: string | undefined): Promise<unknown> {
    const { guard, topic } = this;
    const { runtime, publicUrl } = this.settings;
    guard.checkPeer(request);
    guard.checkHost(request);
    guard.checkOrigin(request);
    const rights = await this.logins.rightsOf(request.header('authorization'), () =>
      guard.proxies.clientOf(request),
    );
    const [, path = '', search] = /^([^?]*)(.*)$/s.exec(request.target)!;
    const base = publicUrl !== undefined && path.startsWith(`${publicUrl.path}/`) ? publicUrl.path : '';
    const { route, context, parts } = matchRoute(request.method, path.slice(base.length));
    if (type === undefined)
      throw new RegistryError(Codes.NOT_ACCEPTABLE, `The registry answers only in ${OWN_TYPE}.`);
    const weight = request.method === 'POST' || request.method === 'PUT' ? 1 : 0;
    if (this.bodies + weight > BODIES_MAX)
      throw new RegistryError(Codes.TOO_MANY, `${BODIES_MAX} requests are running. Try again.`);
    this.bodies += weight;
    try {
      const body = await bodyOf(request);
      if (!topic.isLoaded) await topic.catchUp();
      const query = new URLSearchParams(search);
      return await this.call(route, new Call({ runtime, topic, rights, context, parts, query, body }));
    } finally {
      this.bodies -= weight;
    }
  }

  private async call({ needs, answer }: Route, call: Call): Promise<unknown> {
    const isCurrent = needs === 'own' || (needs === 'newest' && (await this.topic.isCurrent(FRESHNESS_MS)));
    try {
      return await answer(call);
    } catch (error) {
      const mayBeMissing =
        error instanceof RegistryError && (error.status === 404 || error.code === Codes.INVALID_SCHEMA);
      if (isCurrent || !mayBeMissing) throw error;
    }
    await this.topic.catchUp();
    return await answer(call);
  }

  private refusalOf(error: unknown): RegistryError {
    if (error instanceof RegistryError) return error;
    if (error instanceof KafkaError)
      return new RegistryError(Codes.STORE_FAILED, `The registry ${error.message}.`);
    if (error instanceof ProblemError) {
      const { code, message, advice } = error.problem;
      return new RegistryError(STATUS_OF[code], `${message} ${advice ?? ''}`.trim());
    }
    this.settings.logger.error('a request to the registry has failed', { error });
    return new RegistryError(
      Codes.INTERNAL,
      "The request has failed for an unexpected reason. The registry's log has the details.",
    );
  }
}
