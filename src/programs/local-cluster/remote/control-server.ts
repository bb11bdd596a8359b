import { timingSafeEqual } from 'node:crypto';
import type {
  HttpResponse,
  IncomingRequest,
  Runtime,
  ServerSocket,
} from '../../../common/runtime/runtime.ts';
import { HTTP_LIMITS, inputOf, JSON_TYPE } from '../../console/http-requests.ts';
import { ProblemError, STATUS_OF } from '../../console/problem.ts';
import { RequestGuard, SECURITY_HEADERS } from '../../console/request-guard.ts';
import type { Cluster } from '../cluster.ts';
import { HOST } from '../node-plan.ts';
import { describeCluster, describeNode } from './descriptions.ts';
import { CLUSTER_METHODS, type Method, NODE_METHODS } from './methods.ts';

const ADDRESS = { host: HOST, port: 0 };
const TOKEN_BYTES = 32;
const BODY_MAX_BYTES = 64 * 1024;

/**
 * Serves the methods of a cluster and its nodes over HTTP, on loopback. A request passes the console's checks of Host,
 * Origin and fields. In place of a session it needs the token that the path of {@link url} consists of.
 *
 * | request                          | answer                                   |
 * |----------------------------------|------------------------------------------|
 * | `GET <url>`, `GET <url>/nodes/1` | the properties of the cluster, of a node |
 * | `POST <url>/heal`                | the result of the method, or `{}`        |
 * | `POST <url>/nodes/1/kill`        | the node after the method                |
 */
export class ControlServer {
  private readonly cluster: Cluster;
  private readonly onClosed: () => void;
  private readonly guard = new RequestGuard(ADDRESS);
  private readonly token: string;
  private socket: ServerSocket | undefined;

  private constructor(runtime: Runtime, cluster: Cluster, onClosed: () => void) {
    this.cluster = cluster;
    this.onClosed = onClosed;
    this.token = runtime.random.bytes(TOKEN_BYTES).toString('base64url');
  }

  /** `onClosed` is called when a request has closed the cluster, and has its answer. */
  static async start(runtime: Runtime, cluster: Cluster, onClosed: () => void): Promise<ControlServer> {
    if (runtime.httpServer === undefined) throw new Error('this runtime has no HTTP server');
    const server = new ControlServer(runtime, cluster, onClosed);
    server.socket = await runtime.httpServer.listen(ADDRESS, HTTP_LIMITS, request => server.answer(request));
    return server;
  }

  get url(): string {
    return `http://${HOST}:${this.socket!.port}/${this.token}`;
  }

  async close(): Promise<void> {
    await this.socket?.close();
  }

  private async answer(request: IncomingRequest): Promise<HttpResponse> {
    const headers = { ...SECURITY_HEADERS, ...JSON_TYPE };
    try {
      return { status: 200, headers, body: JSON.stringify(await this.dispatch(request)) };
    } catch (error) {
      // The cluster throws RangeError for a wrong argument. Its other errors say that it has not reached a state.
      const code = error instanceof RangeError ? 'bad-request' : 'refused';
      const { problem } =
        error instanceof ProblemError ? error : new ProblemError(code, (error as Error).message);
      return { status: STATUS_OF[problem.code], headers, body: JSON.stringify({ error: problem }) };
    }
  }

  private async dispatch(request: IncomingRequest): Promise<unknown> {
    this.guard.checkHost(request);
    this.guard.checkOrigin(request);
    const [token = '', ...path] = request.target.split('/').filter(part => part !== '');
    this.checkToken(token);
    const { cluster } = this;
    const isGet = request.method === 'GET';
    if (path[0] === 'nodes') {
      const [, id, ...rest] = path;
      const node = [...cluster.brokers, ...cluster.controllers].find(each => String(each.id) === id);
      if (node === undefined) throw new ProblemError('not-found', 'This cluster has no node with this id.');
      if (!isGet || rest.length > 0) await call(NODE_METHODS, node, rest.join('/'), request);
      return describeNode(node);
    }
    if (isGet && path.length === 0) return describeCluster(cluster, this.url);
    const result = await call(CLUSTER_METHODS, cluster, path.join('/'), request);
    if (path[0] === 'close') {
      // The signal is aborted when the answer has left, or the caller has gone.
      if (request.signal.aborted) this.onClosed();
      else request.signal.addEventListener('abort', this.onClosed);
    }
    return result ?? {};
  }

  private checkToken(token: string): void {
    const [given, own] = [Buffer.from(token), Buffer.from(this.token)];
    if (given.length === own.length && timingSafeEqual(given, own)) return;
    throw new ProblemError(
      'no-session',
      'The path does not begin with the token of this cluster.',
      'Append the method to the controlUrl that odradek dev has printed.',
    );
  }
}

async function call<Target>(
  methods: Readonly<Record<string, Method<Target>>>,
  target: Target,
  name: string,
  request: IncomingRequest,
): Promise<unknown> {
  if (request.method !== 'POST' || !Object.hasOwn(methods, name)) {
    const advice = `POST one of these: ${Object.keys(methods).join(', ')}.`;
    throw new ProblemError('not-found', 'The API has no such method and path.', advice);
  }
  return methods[name]!(target, await inputOf(request, BODY_MAX_BYTES));
}
