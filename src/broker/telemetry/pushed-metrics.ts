import { type MetricPage, metricLabelsOf } from '../../common/base/metrics/metric-page.ts';
import type { PushedPoint } from './otlp-reader.ts';
import { heapBytesOf } from '../../common/base/heap-bytes.ts';
import type { MemoryPart } from '../../common/runtime/memory-part.ts';

/** The most points that are kept, per client and in total. */
export const CLIENT_POINTS_MAX = 2_000;
const POINTS_MAX = 50_000;
/** The most metric names on a page. Clients choose the names. */
const NAMES_MAX = 1_000;
const NAME_MAX_LENGTH = 150;

/** The client that has pushed. */
export interface PushingClient {
  readonly instanceId: string;
  readonly clientId: string;
}

interface Series {
  readonly family: string;
  readonly labels: string;
  readonly isDelta: boolean;
  readonly value: number;
}

/**
 * The latest metrics that clients have pushed. Delta values are summed here, so that they can be read like any other
 * counter.
 */
export class PushedMetrics {
  /** By instance id, and then by name and labels; the client that pushed least recently first. */
  private readonly clients = new Map<string, Map<string, Series>>();
  private count = 0;
  private bytes = 0;
  private readonly memory: MemoryPart;

  constructor(memory: MemoryPart) {
    this.memory = memory;
    memory.usedBytes = () => this.bytes;
  }

  take({ instanceId, clientId }: PushingClient, points: readonly PushedPoint[]): void {
    const before = this.clients.get(instanceId);
    this.remove(instanceId);
    const series = new Map<string, Series>();
    for (const { name, attributes, value, isDelta } of points) {
      const family = `client_${nameOf(name)}`;
      const labels = labelsOf(instanceId, clientId, attributes);
      const key = family + labels;
      const total = isDelta ? value + (before?.get(key)?.value ?? 0) : value;
      series.set(key, { family, labels, isDelta, value: total });
    }
    // A client may leave out a counter that has not changed.
    for (const [key, old] of before ?? []) {
      if (series.size >= CLIENT_POINTS_MAX) break;
      if (old.isDelta && !series.has(key)) series.set(key, old);
    }
    this.clients.set(instanceId, series);
    this.count += series.size;
    this.bytes += heapBytesOf(series);
    for (const oldest of this.clients.keys()) {
      if (this.count <= POINTS_MAX && this.bytes <= this.memory.limitBytes) return;
      this.remove(oldest);
    }
  }

  remove(instanceId: string): void {
    this.count -= this.clients.get(instanceId)?.size ?? 0;
    this.bytes -= heapBytesOf(this.clients.get(instanceId));
    this.clients.delete(instanceId);
  }

  /** Writes the metrics of all clients. */
  *write(page: MetricPage): Iterable<void> {
    const families = new Map<string, Series[]>();
    for (const series of [...this.clients.values()]) {
      for (const each of series.values()) {
        const family = families.get(each.family);
        if (family !== undefined) family.push(each);
        else if (families.size < NAMES_MAX) families.set(each.family, [each]);
        yield;
      }
    }
    for (const [family, series] of families) {
      page.open(family, 'untyped', 'Pushed by clients.');
      for (const { value, labels } of series) {
        page.add(value, labels);
        yield;
      }
    }
  }
}

/** A name of Prometheus: letters, digits and underscores. */
function nameOf(name: string): string {
  return name.slice(0, NAME_MAX_LENGTH).replace(/[^a-zA-Z0-9_]/g, '_');
}

function labelsOf(instanceId: string, clientId: string, attributes: PushedPoint['attributes']): string {
  // Labels that map to the same name count once, and the broker's own labels are not overwritten.
  const labels = new Map<string, string>();
  for (const [name, value] of attributes) labels.set(nameOf(name).replace(/^(?=[0-9_]|$)/, 'a'), value);
  labels.set('client_id', clientId);
  labels.set('client_instance_id', instanceId);
  return metricLabelsOf(labels);
}
