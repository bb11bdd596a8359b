import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { type ProtobufField, protobufFields } from './protobuf-fields.ts';

/** A number that a client has measured. */
export interface PushedPoint {
  /** For example `org.apache.kafka.producer.record.queue.time.max`. */
  readonly name: string;
  readonly attributes: readonly (readonly [name: string, value: string])[];
  readonly value: number;
  /** Whether the value is the increase since the last push. */
  readonly isDelta: boolean;
}

/** The most fields that are read from one push: about 20 ms of work. A client with 500 metrics has 20,000. */
const FIELDS_MAX = 100_000;
const ATTRIBUTES_MAX = 16;
const DELTA_TEMPORALITY = 1;

/**
 * Reads up to `pointsMax` points of the metrics that a client pushes (`MetricsData` of OTLP). Histograms are passed over:
 * Kafka's clients send none. Throws `MalformedError`.
 */
export function readPushedMetrics(payload: Buffer, pointsMax: number): PushedPoint[] {
  return new OtlpReader(pointsMax).read(payload);
}

/**
 * The numbers of the fields in OpenTelemetry's `metrics.proto`:
 *
 * ```text
 * MetricsData ─1─► ResourceMetrics ─┬─2─► ScopeMetrics ─2─► Metric ─┬─1─ name
 *                                   └─1─► Resource ─1─► attributes  ├─5─► Gauge ─1─► points
 *                                                                   └─7─► Sum ─┬─1─► points
 *                                                                              └─2─ temporality
 * point: 4 double, 6 integer, 7 attributes
 * ```
 */
class OtlpReader {
  private readonly pointsMax: number;
  private readonly points: PushedPoint[] = [];
  private fieldsLeft = FIELDS_MAX;

  constructor(pointsMax: number) {
    this.pointsMax = pointsMax;
  }

  read(payload: Buffer): PushedPoint[] {
    for (const resourceMetrics of this.messagesIn(payload, 1)) {
      const attributes: (readonly [string, string])[] = [];
      for (const resource of this.messagesIn(resourceMetrics, 1))
        this.readAttributes(resource, 1, attributes);
      for (const scopeMetrics of this.messagesIn(resourceMetrics, 2)) {
        for (const metric of this.messagesIn(scopeMetrics, 2)) {
          this.readMetric(metric, attributes);
          if (this.points.length >= this.pointsMax) return this.points;
        }
      }
    }
    return this.points;
  }

  private readMetric(metric: Buffer, resourceAttributes: PushedPoint['attributes']): void {
    let name = '';
    let data: Buffer | undefined;
    for (const { number, bytes } of this.fieldsOf(metric)) {
      if (number === 1 && bytes !== undefined) name = bytes.toString('utf8');
      else if ((number === 5 || number === 7) && bytes !== undefined) data = bytes;
    }
    if (data === undefined || name === '') return;
    let isDelta = false;
    for (const { number, varint } of this.fieldsOf(data)) {
      if (number === 2) isDelta = varint === DELTA_TEMPORALITY;
    }
    for (const point of this.messagesIn(data, 1)) {
      const value = this.valueOf(point);
      if (value === undefined) continue;
      const attributes = [...resourceAttributes];
      this.readAttributes(point, 7, attributes);
      this.points.push({ name, attributes, value, isDelta });
      if (this.points.length >= this.pointsMax) return;
    }
  }

  private valueOf(point: Buffer): number | undefined {
    for (const { number, bytes } of this.fieldsOf(point)) {
      if (bytes?.length !== 8) continue;
      if (number === 4) return bytes.readDoubleLE(0);
      if (number === 6) return Number(bytes.readBigInt64LE(0));
    }
    return undefined;
  }

  /** Adds the attributes in the field `number` of `message` whose value is a text or a number. */
  private readAttributes(message: Buffer, number: number, attributes: (readonly [string, string])[]): void {
    for (const attribute of this.messagesIn(message, number)) {
      if (attributes.length >= ATTRIBUTES_MAX) return;
      let name = '';
      let value: string | undefined;
      for (const { number: part, bytes } of this.fieldsOf(attribute)) {
        if (bytes === undefined) continue;
        if (part === 1) name = bytes.toString('utf8');
        else if (part === 2) for (const field of this.fieldsOf(bytes)) value = textOf(field);
      }
      if (name !== '' && value !== undefined) attributes.push([name, value]);
    }
  }

  /** The messages in the field `number` of `message`. */
  private *messagesIn(message: Buffer, number: number): Iterable<Buffer> {
    for (const field of this.fieldsOf(message)) {
      if (field.number !== number) continue;
      if (field.bytes === undefined) throw new MalformedError(`field ${number} is a number`);
      yield field.bytes;
    }
  }

  private *fieldsOf(message: Buffer): Iterable<ProtobufField> {
    for (const field of protobufFields(message)) {
      if (--this.fieldsLeft < 0) throw new MalformedError(`there are more than ${FIELDS_MAX} fields`);
      yield field;
    }
  }
}

/** The text of an `AnyValue`; `undefined` if it is a list or a map. */
function textOf({ number, bytes, varint }: ProtobufField): string | undefined {
  switch (number) {
    case 1:
      return bytes?.toString('utf8');
    case 2:
      return String(varint !== 0);
    case 3:
      return String(varint);
    case 4:
      return bytes?.length === 8 ? String(bytes.readDoubleLE(0)) : undefined;
    default:
      return undefined;
  }
}
