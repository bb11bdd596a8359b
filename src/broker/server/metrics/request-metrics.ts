import { LatencyHistogram } from '../../../common/base/metrics/latency-histogram.ts';
import { type MetricPage, metricLabels } from '../../../common/base/metrics/metric-page.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { apiKeyOf, apiNameOf } from '../../../common/protocol/api.ts';
import { errorName } from '../../../common/protocol/errors.ts';
import { KAFKA_APIS } from '../../../common/protocol/kafka-apis.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { writeQuantiles } from './quantiles.ts';
import type { RequestRecorder, RequestTimes } from '../network/request-recorder.ts';

/** Gets each request when it has ended. `api` is its name. */
export interface RequestSpans {
  write(api: string, request: RequestTimes, sentMs: number): void;
}

/** The parts of the time that a request takes, with the names of Apache Kafka's metrics. */
const TIMES = [
  ['totaltimems', 'Time of a request from its last byte to the end of its answer, ms.'],
  ['requestqueuetimems', 'Time that a request waited before it was started, ms.'],
  ['localtimems', 'Time that a request took on this broker, with the writing of its records, ms.'],
  ['remotetimems', 'Time that a request waited for other replicas, for records or for members, ms.'],
  ['throttletimems', 'Time for which the quota of a client held back its next request, ms.'],
  ['responsequeuetimems', 'Time that an answer waited for those before it, ms.'],
  ['responsesendtimems', 'Time that it took to hand an answer to the system, ms.'],
] as const;
const PREFIX = 'kafka_network_requestmetrics';

/** The requests of one API. */
class ApiMetrics {
  readonly name: string;
  /** By version. */
  readonly counts: number[] = [];
  /** By error code. */
  readonly errors = new Map<number, number>();
  /** In the order of {@link TIMES}. */
  readonly times = TIMES.map(() => new LatencyHistogram());

  constructor(name: string) {
    this.name = name;
  }

  record(request: RequestTimes, sendBegunMs: number, sentMs: number): void {
    const { apiVersion, arrivedMs, startedMs, handledMs, answeredMs, throttleMs } = request;
    this.counts[apiVersion] = (this.counts[apiVersion] ?? 0) + 1;
    const { times } = this;
    times[0]!.record(sentMs - arrivedMs);
    times[1]!.record(startedMs - arrivedMs);
    times[2]!.record(handledMs - startedMs);
    times[3]!.record(answeredMs - handledMs);
    times[4]!.record(throttleMs);
    times[5]!.record(sendBegunMs - answeredMs);
    times[6]!.record(sentMs - sendBegunMs);
  }
}

/**
 * Counts the requests of a node by API, and where their time goes. Fetch is counted as a whole, and for consumers and
 * followers apart, as in Apache Kafka.
 */
export class RequestMetrics implements RequestRecorder {
  private readonly clock: Clock;
  /** Undefined if requests are not traced. */
  readonly spans: RequestSpans | undefined;
  /** By API key. */
  private readonly apis: ApiMetrics[] = [];
  private readonly consumers = new ApiMetrics('FetchConsumer');
  private readonly followers = new ApiMetrics('FetchFollower');

  constructor(clock: Clock, spans?: RequestSpans) {
    this.clock = clock;
    this.spans = spans;
  }

  /** The monotonic clock, in ms. */
  nowMs(): number {
    return this.clock.monotonicMs();
  }

  /** A request has ended. Its answer was handed to the system from `sendBegunMs` to `sentMs`. */
  record(request: RequestTimes, isOfNode: boolean, sendBegunMs: number, sentMs: number): void {
    // A request that is answered without a handler, such as a login, has no time breakdown.
    if (request.startedMs === 0) return;
    const api = this.apiOf(request.apiKey);
    api.record(request, sendBegunMs, sentMs);
    this.spans?.write(api.name, request, sentMs);
    if (request.apiKey === ApiKeys.FETCH) {
      (isOfNode ? this.followers : this.consumers).record(request, sendBegunMs, sentMs);
    }
  }

  /** Counts the top-level error code of an answer. */
  countError(apiKey: number, errorCode: number): void {
    const { errors } = this.apiOf(apiKey);
    errors.set(errorCode, (errors.get(errorCode) ?? 0) + 1);
  }

  private apiOf(apiKey: number): ApiMetrics {
    const known = this.apis[apiKey];
    if (known !== undefined) return known;
    const defined = KAFKA_APIS.find(each => apiKeyOf(each) === apiKey);
    const api = new ApiMetrics(defined === undefined ? String(apiKey) : apiNameOf(defined));
    this.apis[apiKey] = api;
    return api;
  }

  *write(page: MetricPage): Iterable<void> {
    const apis = [...this.apis.filter(api => api !== undefined), this.consumers, this.followers];
    page.open(`${PREFIX}_requests_total`, 'counter', 'Requests that were answered.');
    for (const { name, counts } of apis) {
      // Unused versions are left out.
      for (const [version, count] of Object.entries(counts)) {
        page.add(count, metricLabels({ request: name, version }));
      }
    }
    page.open(`${PREFIX}_errors_total`, 'counter', 'Answers by the error code that they have as a whole.');
    for (const { name, errors } of apis) {
      for (const [code, count] of errors) {
        page.add(count, metricLabels({ request: name, error: errorName(code) }));
      }
    }
    yield;
    const nowMs = this.nowMs();
    const labels = apis.map(({ name }) => metricLabels({ request: name }));
    for (const [index, [time, help]] of TIMES.entries()) {
      page.open(`${PREFIX}_${time}`, 'gauge', `${help} Of the last minute or two.`);
      for (const { name, times } of apis) {
        writeQuantiles(page, times[index]!, nowMs, { request: name });
        yield;
      }
      page.open(`${PREFIX}_${time}_count`, 'counter', `Requests counted in ${time}.`);
      for (const [at, { times }] of apis.entries()) page.add(times[index]!.count, labels[at]);
      page.open(`${PREFIX}_${time}_sum`, 'counter', `Sum of ${time}, ms.`);
      for (const [at, { times }] of apis.entries()) page.add(times[index]!.sum, labels[at]);
      yield;
    }
  }
}
