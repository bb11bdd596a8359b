import { gzipSync } from 'node:zlib';
import { beforeEach, expect, test } from 'vitest';
import { MetricPage } from '../../../../src/common/base/metrics/metric-page.ts';
import { PersistentMap } from '../../../../src/common/base/collections/persistent-map.ts';
import { ZERO_UUID } from '../../../../src/common/base/uuid.ts';
import { configResourceKey, ConfigResourceType } from '../../../../src/broker/metadata/config-resource.ts';
import { ConfigurationsImage } from '../../../../src/broker/metadata/image/configurations-image.ts';
import { Errors, errorCodeOf } from '../../../../src/common/protocol/errors.ts';
import type { RequestContext } from '../../../../src/broker/server/network/request-context.ts';
import { ClientTelemetry } from '../../../../src/broker/telemetry/client-telemetry.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { deltaSum, push } from './otlp-writer.ts';

const MAX_BYTES = 2_000;
const GZIP = 1;

let runtime: ManualRuntime;
let telemetry: ClientTelemetry;
let configs: ConfigurationsImage;
/** By client id: closes the connection. */
const disconnect = new Map<string, () => void>();

function subscribe(...subscriptions: Record<string, string>[]): void {
  configs = new ConfigurationsImage(
    PersistentMap.from(
      subscriptions.map((values, index) => {
        const resource = { type: ConfigResourceType.CLIENT_METRICS, name: `s${index}` };
        return [
          configResourceKey(resource.type, resource.name),
          { resource, values: new Map(Object.entries(values)) },
        ];
      }),
    ),
  );
}

function contextOf(clientId = 'app'): RequestContext {
  const onDisconnect = (callback: () => void) => {
    disconnect.set(clientId, callback);
    return () => {};
  };
  return {
    clientId,
    clientAddress: '10.0.0.1',
    clientPort: 4711,
    onDisconnect,
  } as Partial<RequestContext> as RequestContext;
}

function errorOf(call: () => unknown): number {
  try {
    call();
    return Errors.NONE;
  } catch (error) {
    return errorCodeOf(error);
  }
}

/** Asks for the subscriptions of a new client. */
function join(clientId = 'app') {
  const { clientInstanceId, subscriptionId, ...rest } = telemetry.subscriptionsOf(
    ZERO_UUID,
    contextOf(clientId),
  );
  const request = {
    clientInstanceId: clientInstanceId!,
    subscriptionId: subscriptionId!,
    terminating: false,
    compressionType: 0,
    metrics: push([deltaSum('records', 2)]),
  };
  return {
    ...rest,
    request,
    push: (more = {}) => errorOf(() => telemetry.push({ ...request, ...more }, contextOf(clientId))),
  };
}

function page(): string {
  const written = new MetricPage();
  for (const _ of telemetry.write(written));
  return written.take();
}

beforeEach(() => {
  runtime = new ManualRuntime();
  subscribe({ metrics: 'org.apache.kafka.producer.,records', 'interval.ms': '1000' });
  telemetry = new ClientTelemetry(runtime, { configs: () => configs, maxBytes: () => MAX_BYTES });
});

test('a client pushes what it was asked for, and no more often', async () => {
  const client = join();
  expect(client).toMatchObject({
    pushIntervalMs: 1_000,
    requestedMetrics: ['org.apache.kafka.producer.', 'records'],
  });
  expect(client.push()).toBe(Errors.NONE);
  expect(client.push()).toBe(Errors.THROTTLING_QUOTA_EXCEEDED);
  await runtime.advance(1_000);
  expect(client.push()).toBe(Errors.NONE);
  expect(page()).toMatch(/^client_records\{client_id="app",client_instance_id=".{22}"\} 4$/m);
});

test('subscriptions are joined, and only those that match count', () => {
  subscribe(
    { metrics: 'a', 'interval.ms': '5000', match: 'client_id=app.*, client_source_port=[0-9]+' },
    { metrics: 'b', 'interval.ms': '2000', match: 'client_id=app' },
    { metrics: '*', 'interval.ms': '100', match: 'client_software_name=librdkafka' },
  );
  expect(join('app')).toMatchObject({ requestedMetrics: ['a', 'b'], pushIntervalMs: 2_000 });
  expect(join('app-2')).toMatchObject({ requestedMetrics: ['a'], pushIntervalMs: 5_000 });
  expect(join('other')).toMatchObject({ requestedMetrics: [], pushIntervalMs: 300_000 });
});

test('a change of the subscriptions is told with the next push', async () => {
  const client = join();
  subscribe({ metrics: '*' });
  expect(client.push()).toBe(Errors.UNKNOWN_SUBSCRIPTION_ID);
  const again = telemetry.subscriptionsOf(client.request.clientInstanceId, contextOf());
  expect(again.requestedMetrics).toEqual(['*']);
  await runtime.advance(again.pushIntervalMs!);
  expect(client.push({ subscriptionId: again.subscriptionId })).toBe(Errors.NONE);
});

test('bad pushes have the errors of Apache Kafka', () => {
  expect(join().push({ clientInstanceId: ZERO_UUID })).toBe(Errors.INVALID_REQUEST);
  expect(join().push({ compressionType: 9 })).toBe(Errors.UNSUPPORTED_COMPRESSION_TYPE);
  expect(join().push({ metrics: Buffer.alloc(MAX_BYTES + 1) })).toBe(Errors.TELEMETRY_TOO_LARGE);
  expect(join().push({ compressionType: GZIP })).toBe(Errors.INVALID_RECORD);
  const bomb = gzipSync(Buffer.alloc(1_000_000));
  expect(bomb.length).toBeLessThan(MAX_BYTES);
  expect(join().push({ compressionType: GZIP, metrics: bomb })).toBe(Errors.INVALID_RECORD);
  expect(join().push({ metrics: Buffer.from('no protobuf') })).toBe(Errors.NONE);
  expect(page()).toMatch(/^odradek_client_telemetry_unreadable_total 1$/m);
});

test('a client may say that it ends before the interval is over, once', () => {
  const client = join();
  expect(client.push()).toBe(Errors.NONE);
  expect(client.push({ terminating: true })).toBe(Errors.NONE);
  expect(client.push({ terminating: true })).toBe(Errors.INVALID_REQUEST);
});

test('what a client has pushed goes with its connection', () => {
  const client = join();
  client.push();
  join('another');
  disconnect.get('another')!();
  expect(page()).toContain('client_records');
  disconnect.get('app')!();
  expect(page()).not.toContain('client_records');
  expect(page()).toMatch(/^odradek_client_telemetry_clients 0$/m);
});
