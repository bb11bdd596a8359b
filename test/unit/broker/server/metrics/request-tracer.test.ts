import { trace } from '@opentelemetry/api';
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  type ReadableSpan,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-base';
import { Kafka, logLevel } from 'kafkajs';
import { afterEach, expect, test } from 'vitest';
import { createCluster } from '../../../../../src/cluster/create-cluster.ts';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { requestSpans } from '../../../../../src/broker/server/metrics/request-spans.ts';

const exporter = new InMemorySpanExporter();
const PARTS = ['queue', 'append', 'replicate', 'respond'];

afterEach(() => {
  trace.disable();
  exporter.reset();
});

function register(): void {
  const provider = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
  trace.setGlobalTracerProvider(provider);
}

const ms = ([seconds, nanoseconds]: ReadableSpan['startTime']): number => seconds * 1e3 + nanoseconds / 1e6;

test('requests are not traced where nobody has registered a provider', async () => {
  expect(await requestSpans(new NodeRuntime().clock, silentLogger, 1)).toBeUndefined();
});

test('each request is a span with its parts, on the provider of the program', {
  timeout: 60_000,
}, async () => {
  register();
  const begunMs = Date.now();
  const cluster = await createCluster({ brokers: 1, topics: { orders: 1 } });
  try {
    const kafka = new Kafka({
      clientId: 'shop',
      brokers: cluster.bootstrapServers.split(','),
      logLevel: logLevel.NOTHING,
      retry: { retries: 0 },
    });
    const producer = kafka.producer();
    await producer.connect();
    await producer.send({ topic: 'orders', messages: [{ value: 'first' }] });
    const tooLarge = producer.send({ topic: 'orders', messages: [{ value: Buffer.alloc(2_000_000) }] });
    await expect(tooLarge).rejects.toMatchObject({ type: 'MESSAGE_TOO_LARGE' });
    await producer.disconnect();
  } finally {
    await cluster.close();
  }
  const spans = exporter.getFinishedSpans();
  const produced = spans.filter(
    ({ name, attributes }) => name === 'Produce' && attributes['messaging.client.id'] === 'shop',
  );
  expect(produced.map(({ attributes }) => attributes['kafka.error_code'])).toEqual([0, 10]);
  expect(produced[1]!.attributes['error.type']).toBe('MESSAGE_TOO_LARGE');
  expect(produced[0]!.attributes).toMatchObject({ 'kafka.api.version': 7, 'kafka.node.id': 1 });
  const [span] = produced;
  const parts = spans.filter(
    ({ parentSpanContext }) => parentSpanContext?.spanId === span!.spanContext().spanId,
  );
  expect(parts.map(({ name }) => name)).toEqual(PARTS);
  // The parts follow each other from the beginning of the request to its end.
  expect(ms(parts[0]!.startTime)).toBeCloseTo(ms(span!.startTime), 2);
  for (const [index, part] of parts.slice(1).entries()) {
    expect(ms(part.startTime)).toBeCloseTo(ms(parts[index]!.endTime), 2);
  }
  expect(ms(parts.at(-1)!.endTime)).toBeCloseTo(ms(span!.endTime), 2);
  expect(ms(span!.startTime)).toBeGreaterThanOrEqual(begunMs - 1);
  expect(ms(span!.endTime)).toBeLessThanOrEqual(Date.now() + 1);
});
