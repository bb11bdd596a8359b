import { crc32c } from '../../common/base/bytes/crc32c.ts';
import { type Uuid, uuidToBytes } from '../../common/base/uuid.ts';
import { ClientPattern } from '../coordinator/runtime/client-pattern.ts';
import { ConfigResourceType } from '../metadata/config-resource.ts';
import type { ConfigurationsImage } from '../metadata/image/configurations-image.ts';

/** The `interval.ms` of clients without a subscription, and the largest allowed interval. */
const DEFAULT_INTERVAL_MS = 300_000;
const ALL_METRICS = '*';
/** Longer client attributes match no pattern, because matching time grows with their length. */
const ATTRIBUTE_MAX_LENGTH = 1_000;
/** The controller allows no longer patterns. */
const PATTERN_MAX_LENGTH = 2_000;

/** The client attributes that a subscription's `match` can test, under the names of KIP-714. */
export type ClientAttributes = ReadonlyMap<string, string | undefined>;

/** The metrics that a client must push, and the interval. */
export interface ClientSubscription {
  /** The subscription id, which shows whether a client has the current subscriptions. */
  readonly id: number;
  /** Metric name prefixes; `*` alone for all metrics; empty for none. */
  readonly metrics: readonly string[];
  readonly intervalMs: number;
}

interface Subscription {
  readonly metrics: readonly string[];
  readonly intervalMs: number;
  readonly match: readonly (readonly [attribute: string, pattern: ClientPattern])[];
}

/** The resources of type CLIENT_METRICS, as subscriptions to the metrics of clients. */
export class ClientSubscriptions {
  private configs: ConfigurationsImage | undefined;
  private text = '';
  private subscriptions: readonly Subscription[] = [];
  private changes = 0;

  /** Applies the current configurations. Returns a version that increases with each change of a subscription. */
  update(configs: ConfigurationsImage): number {
    if (configs === this.configs) return this.changes;
    this.configs = configs;
    const resources = [...configs.ofType(ConfigResourceType.CLIENT_METRICS)];
    const text = JSON.stringify(resources.map(({ resource, values }) => [resource.name, [...values]]));
    if (text === this.text) return this.changes;
    this.text = text;
    this.subscriptions = resources.map(({ values }) => ({
      metrics: listOf(values.get('metrics')),
      intervalMs: Number(values.get('interval.ms') ?? DEFAULT_INTERVAL_MS),
      match: listOf(values.get('match')).map(each => {
        const [attribute = '', pattern = ''] = each.split('=');
        return [attribute.trim(), patternOf(pattern.trim())] as const;
      }),
    }));
    return ++this.changes;
  }

  /** Returns the merged subscriptions that match a client with these attributes. */
  of(instanceId: Uuid, attributes: ClientAttributes): ClientSubscription {
    const matching = this.subscriptions.filter(({ match }) =>
      match.every(([attribute, pattern]) => {
        const value = attributes.get(attribute);
        return value !== undefined && value.length <= ATTRIBUTE_MAX_LENGTH && pattern.matches(value);
      }),
    );
    const names = new Set(matching.flatMap(({ metrics }) => metrics));
    const metrics = names.has(ALL_METRICS) ? [ALL_METRICS] : [...names].sort();
    const intervalMs = Math.min(
      DEFAULT_INTERVAL_MS,
      ...matching.map(subscription => subscription.intervalMs),
    );
    return { id: subscriptionId(metrics, intervalMs, instanceId), metrics, intervalMs };
  }
}

/** Every broker has the same id for the same subscriptions, so that a client may push to another one. */
function subscriptionId(metrics: readonly string[], intervalMs: number, instanceId: Uuid): number {
  const id = uuidToBytes(instanceId);
  let hash = crc32c(Buffer.from(`[${metrics.join(', ')}]${intervalMs}`, 'utf8'));
  for (let index = 0; index < id.length; index += 4) hash ^= id.readInt32BE(index);
  return hash | 0;
}

function listOf(text: string | undefined): string[] {
  return (text ?? '')
    .split(',')
    .map(each => each.trim())
    .filter(each => each !== '');
}

function patternOf(pattern: string): ClientPattern {
  return new ClientPattern(pattern, {
    of: 'client metrics',
    lengthMax: PATTERN_MAX_LENGTH,
    writtenOutLengthMax: Number.POSITIVE_INFINITY,
  });
}
