import {
  ProxyTracerProvider,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  type Tracer,
  trace,
} from '@opentelemetry/api';
import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { RequestSpans } from './request-metrics.ts';
import type { RequestTimes } from '../network/request-recorder.ts';

const FAILURE_LOG_PERIOD_MS = 60_000;

/**
 * Writes a span for each request, when it has ended, with a span below it for each part of its time:
 *
 * | span        | from                        | to                                                       |
 * |-------------|-----------------------------|----------------------------------------------------------|
 * | `queue`     | the last byte has come      | the request is started                                   |
 * | `append`    | that                        | its work on this broker is done, and records are written |
 * | `replicate` | that                        | other replicas have them; for Fetch, there are records   |
 * | `respond`   | that                        | the system has taken the answer                          |
 */
export class RequestTracer implements RequestSpans {
  private readonly clock: Clock;
  private readonly logger: LimitedLogger;
  private readonly tracer: Tracer;
  private readonly nodeId: number;

  /** Returns `undefined` if the program has no provider of tracers. */
  static ofProgram(clock: Clock, logger: Logger, nodeId: number): RequestTracer | undefined {
    const provider = trace.getTracerProvider();
    const tracer =
      provider instanceof ProxyTracerProvider
        ? provider.getDelegateTracer('odradek')
        : provider.getTracer('odradek');
    return tracer && new RequestTracer(clock, logger, tracer, nodeId);
  }

  private constructor(clock: Clock, logger: Logger, tracer: Tracer, nodeId: number) {
    this.clock = clock;
    this.logger = new LimitedLogger(logger, () => clock.monotonicMs(), FAILURE_LOG_PERIOD_MS);
    this.tracer = tracer;
    this.nodeId = nodeId;
  }

  write(api: string, request: RequestTimes, sentMs: number): void {
    try {
      this.writeSpans(api, request, sentMs);
    } catch (error) {
      // The provider is user code: its errors must not close a connection.
      this.logger.warn('trace', 'a request could not be traced', { error: String(error) });
    }
  }

  private writeSpans(api: string, request: RequestTimes, sentMs: number): void {
    const { arrivedMs, startedMs, handledMs, answeredMs, errorCode } = request;
    // Spans use wall-clock time.
    const offsetMs = this.clock.wallMs() - this.clock.monotonicMs();
    const attributes = {
      'messaging.system': 'kafka',
      'messaging.client.id': request.clientId ?? '',
      'kafka.api.name': api,
      'kafka.api.version': request.apiVersion,
      'kafka.error_code': errorCode,
      'kafka.node.id': this.nodeId,
    };
    const startTime = offsetMs + arrivedMs;
    const span = this.tracer.startSpan(api, { kind: SpanKind.SERVER, startTime, attributes }, ROOT_CONTEXT);
    if (span.isRecording()) {
      if (errorCode !== Errors.NONE) {
        span.setAttribute('error.type', errorName(errorCode));
        span.setStatus({ code: SpanStatusCode.ERROR });
      }
      const context = trace.setSpan(ROOT_CONTEXT, span);
      const part = (name: string, fromMs: number, toMs: number): void => {
        const child = this.tracer.startSpan(name, { startTime: offsetMs + fromMs }, context);
        child.end(offsetMs + toMs);
      };
      part('queue', arrivedMs, startedMs);
      part('append', startedMs, handledMs);
      part('replicate', handledMs, answeredMs);
      part('respond', answeredMs, sentMs);
    }
    span.end(offsetMs + sentMs);
  }
}
