import { type Logger, LimitedLogger } from '../../../common/base/logger.ts';
import { MetricPage } from '../../../common/base/metrics/metric-page.ts';
import type { MetricsRegistry } from '../../../common/base/metrics/metrics-registry.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import type {
  HttpLimits,
  HttpResponse,
  IncomingRequest,
  Runtime,
  ServerSocket,
} from '../../../common/runtime/runtime.ts';
import { METRIC_ALIASES } from './metric-aliases.ts';
import { metricsAccessOf, withoutNames } from './metrics-access.ts';
import { listeningHost } from '../network/listening-host.ts';

const LOG_PERIOD_MS = 60_000;
const PART_CHARACTERS = 64 * 1024;
/** The most pages that are written at the same time. */
const PAGES_MAX = 4;
const HTTP_LIMITS: HttpLimits = {
  connectionsMax: 32,
  headersMaxBytes: 8_192,
  headersMs: 10_000,
  requestMs: 10_000,
  stallMs: 30_000,
};

const TEXT = { 'content-type': 'text/plain; charset=utf-8', 'cache-control': 'no-store' };
const METRICS_TEXT = { ...TEXT, 'content-type': 'text/plain; version=0.0.4; charset=utf-8' };
const LOGIN = { ...TEXT, 'www-authenticate': 'Basic realm="metrics"', connection: 'close' };
const ONLY_READS = { allow: 'GET, HEAD', connection: 'close' };

/**
 * The kinds of readiness. They differ only for a broker, in the replicas that must be in sync.
 *
 * | kind      | path              | the replicas                                                             |
 * |-----------|-------------------|--------------------------------------------------------------------------|
 * | `usual`   | `/readyz`         | all have been in sync since the start                                    |
 * | `clients` | `/readyz/clients` | the same, but partitions without a leader and the catalog do not count   |
 * | `strict`  | `/readyz?strict`  | all are in sync now                                                      |
 */
export type Readiness = 'usual' | 'clients' | 'strict';

/**
 * Answers by HTTP:
 *
 * | path       | answer                                                                  |
 * |------------|-------------------------------------------------------------------------|
 * | `/metrics` | the metrics, as Prometheus reads them, or 401 without their password    |
 * | `/healthz` | 200 as long as the process answers                                      |
 * | `/readyz`  | 200 if the node is ready, else 503 and a line for each thing it lacks   |
 */
export class MetricsListener {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly limitedLogger: LimitedLogger;
  private readonly registry: MetricsRegistry;
  private readonly problems: (kind: Readiness) => readonly string[];
  private server: ServerSocket | undefined;
  private password: string | undefined;
  private pages = 0;

  constructor(
    runtime: Runtime,
    logger: Logger,
    registry: MetricsRegistry,
    problems: (kind: Readiness) => readonly string[],
  ) {
    this.runtime = runtime;
    this.logger = logger;
    this.limitedLogger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.registry = registry;
    this.problems = problems;
  }

  /** Returns the port in use. Throws the error of the network. */
  async listen({ host, port }: HostAndPort, password?: string): Promise<number> {
    this.password = password;
    const { httpServer } = this.runtime;
    if (httpServer === undefined) throw new Error('this runtime has no HTTP server');
    const address = { host: listeningHost({ host, port }), port };
    this.server = await httpServer.listen(address, HTTP_LIMITS, request => this.answer(request));
    this.logger.info('metrics are published', { host, port: this.server.port });
    return this.server.port;
  }

  async close(): Promise<void> {
    await this.server?.close();
  }

  private answer(request: IncomingRequest): HttpResponse {
    const { method, target } = request;
    if (method !== 'GET' && method !== 'HEAD') return { status: 405, headers: ONLY_READS, body: '' };
    const [path, query] = target.split('?', 2);
    switch (path) {
      case '/metrics':
        return this.metrics(request);
      case '/healthz':
        return text(200, 'ok');
      case '/readyz':
        return this.readiness(new URLSearchParams(query).has('strict') ? 'strict' : 'usual');
      case '/readyz/clients':
        return this.readiness('clients');
      default:
        return text(404, 'there are /metrics, /healthz and /readyz');
    }
  }

  private metrics(request: IncomingRequest): HttpResponse {
    const access = metricsAccessOf(request, this.password);
    if (access === 'none')
      return { ...text(401, "log in with any user name and the node's metrics.password"), headers: LOGIN };
    if (this.pages >= PAGES_MAX) return text(503, 'too many pages are being read: try again');
    return {
      status: 200,
      headers: METRICS_TEXT,
      body: this.page(access === 'all' ? part => part : withoutNames),
    };
  }

  private readiness(kind: Readiness): HttpResponse {
    const problems = this.problems(kind);
    return problems.length === 0 ? text(200, 'ready') : text(503, problems.join('\n'));
  }

  private async *page(shown: (lines: string) => string): AsyncIterable<string> {
    const { metrics } = this.runtime.turns;
    const page = new MetricPage(METRIC_ALIASES);
    this.pages++;
    try {
      for (const _ of this.registry.write(page, error => this.onError(error))) {
        if (page.length >= PART_CHARACTERS) yield shown(page.take());
        if (metrics.isOver) await metrics.next();
      }
      yield shown(page.take());
    } finally {
      this.pages--;
    }
  }

  private onError(error: unknown): void {
    const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.limitedLogger.error(detail, 'some metrics could not be written', { error: detail });
  }
}

function text(status: number, line: string): HttpResponse {
  return { status, headers: TEXT, body: `${line}\n` };
}
