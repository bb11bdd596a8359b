import { METADATA_TOPIC_ID, randomUuid, type Uuid, ZERO_UUID } from '../../common/base/uuid.ts';
import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import type { MetricPage } from '../../common/base/metrics/metric-page.ts';
import { decompress } from '../../common/compression/codecs.ts';
import { CompressionType } from '../../common/compression/compression-type.ts';
import type { ConfigurationsImage } from '../metadata/image/configurations-image.ts';
import { Errors, KafkaError, invalidRequest } from '../../common/protocol/errors.ts';
import type { GetTelemetrySubscriptionsResponse } from '../../common/protocol/messages/71-get-telemetry-subscriptions.ts';
import type { PushTelemetryRequest } from '../../common/protocol/messages/72-push-telemetry.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { type ClientSubscription, ClientSubscriptions } from './client-subscriptions.ts';
import { readPushedMetrics } from './otlp-reader.ts';
import { CLIENT_POINTS_MAX, PushedMetrics } from './pushed-metrics.ts';

/** The client of a request, with the properties by which a subscription selects clients. */
export interface PushingClient {
  readonly clientId: string | null;
  readonly clientAddress: string;
  readonly clientPort?: number | undefined;
  readonly software?: { readonly name: string; readonly version: string } | undefined;
  /** Calls `callback` when the client's connection closes, unless the returned function was called before. */
  onDisconnect(callback: () => void): () => void;
}

/** The most clients that are tracked at a time. The least recently seen client is evicted. */
const CLIENTS_MAX = 16_384;
const FORGET_MIN_MS = 60_000;

const ACCEPTED_COMPRESSION_TYPES = [
  CompressionType.ZSTD,
  CompressionType.LZ4,
  CompressionType.GZIP,
  CompressionType.SNAPPY,
];
const RESERVED_IDS: ReadonlySet<Uuid> = new Set([ZERO_UUID, METADATA_TOPIC_ID]);
/** After these errors a client may ask for its subscriptions at once. */
const MAY_ASK_AGAIN: ReadonlySet<number> = new Set([
  Errors.UNKNOWN_SUBSCRIPTION_ID,
  Errors.UNSUPPORTED_COMPRESSION_TYPE,
]);

interface ClientInstance {
  readonly subscription: ClientSubscription;
  /** The result of {@link ClientSubscriptions.update} that {@link subscription} was computed for. */
  readonly version: number;
  /** Ends the watch of the connection. */
  readonly release: () => void;
  /** Monotonic, ms. */
  lastGetMs: number;
  lastPushMs: number;
  seenMs: number;
  isTerminating: boolean;
  lastError: number;
}

/** The totals of {@link ClientTelemetry} since the start. */
interface Counts {
  pushes: number;
  throttled: number;
  unreadable: number;
}

/** The settings of a broker that apply to pushed metrics. */
export interface ClientTelemetryOptions {
  readonly configs: () => ConfigurationsImage;
  /** `telemetry.max.bytes`: the size limit of a push, both compressed and decompressed. */
  readonly maxBytes: () => number;
}

/**
 * The metrics that clients push (KIP-714). A client asks which metrics to push, and then pushes them at the interval
 * that the broker has returned:
 *
 * ```text
 * GetTelemetrySubscriptions ──► id, metrics, interval ──► PushTelemetry ──(interval)──► PushTelemetry ──► ...
 *            ▲                                                 │ UNKNOWN_SUBSCRIPTION_ID: they have changed
 *            └─────────────────────────────────────────────────┘
 * ```
 *
 * A request that comes too early is answered with THROTTLING_QUOTA_EXCEEDED.
 */
export class ClientTelemetry {
  private readonly runtime: Runtime;
  private readonly options: ClientTelemetryOptions;
  private readonly subscriptions = new ClientSubscriptions();
  /** By client instance id, the least recently seen client first. */
  private readonly clients = new Map<Uuid, ClientInstance>();
  private readonly pushed: PushedMetrics;
  private readonly counts: Counts = { pushes: 0, throttled: 0, unreadable: 0 };

  constructor(runtime: Runtime, options: ClientTelemetryOptions) {
    this.runtime = runtime;
    this.options = options;
    this.pushed = new PushedMetrics(runtime.memory.telemetry);
  }

  /** Throws THROTTLING_QUOTA_EXCEEDED. */
  subscriptionsOf(instanceId: Uuid, context: PushingClient): Partial<GetTelemetrySubscriptionsResponse> {
    const id = instanceId === ZERO_UUID ? randomUuid(size => this.runtime.random.bytes(size)) : instanceId;
    const client = this.clientOf(id, context);
    const nowMs = this.runtime.clock.monotonicMs();
    const { metrics, intervalMs, id: subscriptionId } = client.subscription;
    if (nowMs - Math.max(client.lastGetMs, client.lastPushMs) >= intervalMs) client.lastGetMs = nowMs;
    else if (!MAY_ASK_AGAIN.has(client.lastError)) throw this.tooEarly();
    client.lastError = Errors.NONE;
    return {
      clientInstanceId: id,
      subscriptionId,
      acceptedCompressionTypes: ACCEPTED_COMPRESSION_TYPES,
      pushIntervalMs: intervalMs,
      telemetryMaxBytes: this.options.maxBytes(),
      deltaTemporality: true,
      requestedMetrics: [...metrics],
    };
  }

  /**
   * Takes the metrics of a client. Throws INVALID_REQUEST, THROTTLING_QUOTA_EXCEEDED, UNKNOWN_SUBSCRIPTION_ID,
   * UNSUPPORTED_COMPRESSION_TYPE, TELEMETRY_TOO_LARGE, and INVALID_RECORD if they cannot be decompressed.
   */
  push(request: PushTelemetryRequest, context: PushingClient): void {
    const { clientInstanceId, metrics, compressionType } = request;
    if (RESERVED_IDS.has(clientInstanceId)) {
      throw invalidRequest('the client instance id is none that a client may have');
    }
    const client = this.clientOf(clientInstanceId, context);
    try {
      this.validatePush(client, request);
      if (metrics.length > 0) {
        const payload = this.decompressed(compressionType as CompressionType, metrics);
        this.take(clientInstanceId, context.clientId ?? '', payload);
      }
      client.lastError = Errors.NONE;
    } catch (error) {
      if (error instanceof KafkaError) client.lastError = error.code;
      throw error;
    } finally {
      client.isTerminating = request.terminating;
    }
    this.counts.pushes++;
  }

  private validatePush(client: ClientInstance, request: PushTelemetryRequest): void {
    const { subscription, lastGetMs, lastPushMs } = client;
    if (client.isTerminating) {
      throw invalidRequest('the client has said before that it pushes no more');
    }
    const nowMs = this.runtime.clock.monotonicMs();
    // A client spreads its first push over the interval.
    const isInTime = lastGetMs > lastPushMs || nowMs - lastPushMs >= subscription.intervalMs;
    if (isInTime) client.lastPushMs = nowMs;
    else if (!request.terminating) throw this.tooEarly();
    if (request.subscriptionId !== subscription.id) {
      throw new KafkaError(
        Errors.UNKNOWN_SUBSCRIPTION_ID,
        'the subscriptions have changed: ask for them again',
      );
    }
    if (request.compressionType < CompressionType.NONE || request.compressionType > CompressionType.ZSTD) {
      throw new KafkaError(
        Errors.UNSUPPORTED_COMPRESSION_TYPE,
        `there is no codec with id ${request.compressionType}`,
      );
    }
    const maxBytes = this.options.maxBytes();
    if (request.metrics.length > maxBytes) {
      throw new KafkaError(Errors.TELEMETRY_TOO_LARGE, `telemetry.max.bytes allows ${maxBytes} bytes`);
    }
  }

  private decompressed(type: CompressionType, metrics: Buffer): Buffer {
    try {
      return decompress(type, metrics, this.options.maxBytes());
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      throw new KafkaError(Errors.INVALID_RECORD, `the metrics cannot be decompressed: ${error.message}`);
    }
  }

  /** Metrics that cannot be read are dropped without an error, as in Apache Kafka, whose broker does not read them. */
  private take(instanceId: Uuid, clientId: string, payload: Buffer): void {
    try {
      this.pushed.take({ instanceId, clientId }, readPushedMetrics(payload, CLIENT_POINTS_MAX));
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      this.counts.unreadable++;
    }
  }

  private tooEarly(): KafkaError {
    this.counts.throttled++;
    return new KafkaError(Errors.THROTTLING_QUOTA_EXCEEDED, 'the push interval is not over');
  }

  /** Returns the client, with the subscriptions as they are now. */
  private clientOf(instanceId: Uuid, context: PushingClient): ClientInstance {
    const nowMs = this.runtime.clock.monotonicMs();
    const version = this.subscriptions.update(this.options.configs());
    const known = this.clients.get(instanceId);
    const isCurrent = known?.version === version && !isForgotten(known, nowMs);
    if (!isCurrent) known?.release();
    const client = isCurrent ? known : this.newClient(instanceId, version, context);
    client.seenMs = nowMs;
    // The newest is the last.
    this.clients.delete(instanceId);
    this.clients.set(instanceId, client);
    for (const [oldest, each] of this.clients) {
      if (this.clients.size <= CLIENTS_MAX && !isForgotten(each, nowMs)) break;
      this.forget(oldest);
    }
    return client;
  }

  private newClient(instanceId: Uuid, version: number, context: PushingClient): ClientInstance {
    const { clientId, clientAddress, clientPort, software } = context;
    const attributes = new Map([
      ['client_instance_id', instanceId],
      ['client_id', clientId ?? undefined],
      ['client_software_name', software?.name ?? 'unknown'],
      ['client_software_version', software?.version ?? 'unknown'],
      ['client_source_address', clientAddress],
      ['client_source_port', clientPort === undefined ? undefined : String(clientPort)],
    ]);
    return {
      subscription: this.subscriptions.of(instanceId, attributes),
      version,
      // A client's metrics are dropped when its connection closes.
      release: context.onDisconnect(() => this.forget(instanceId)),
      lastGetMs: Number.NEGATIVE_INFINITY,
      lastPushMs: Number.NEGATIVE_INFINITY,
      seenMs: 0,
      isTerminating: false,
      lastError: Errors.NONE,
    };
  }

  private forget(instanceId: Uuid): void {
    this.clients.get(instanceId)?.release();
    this.clients.delete(instanceId);
    this.pushed.remove(instanceId);
  }

  /** Writes the pushed metrics and the number of pushing clients. */
  *write(page: MetricPage): Iterable<void> {
    const { pushes, throttled, unreadable } = this.counts;
    const prefix = 'odradek_client_telemetry';
    page.gauge(`${prefix}_clients`, 'Clients that push metrics, or ask whether to.', this.clients.size);
    page.counter(`${prefix}_pushes_total`, 'Pushes that were taken.', pushes);
    page.counter(`${prefix}_throttled_total`, 'Requests that came too early.', throttled);
    page.counter(`${prefix}_unreadable_total`, 'Pushes that are no OTLP.', unreadable);
    yield* this.pushed.write(page);
  }
}

function isForgotten({ seenMs, subscription }: ClientInstance, nowMs: number): boolean {
  return nowMs - seenMs > Math.max(FORGET_MIN_MS, 3 * subscription.intervalMs);
}
