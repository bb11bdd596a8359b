import { expect, test } from 'vitest';
import { MemoryBudget } from '../../../../src/common/runtime/memory-budget.ts';
import { MetricPage } from '../../../../src/common/base/metrics/metric-page.ts';
import type { PushedPoint } from '../../../../src/broker/telemetry/otlp-reader.ts';
import { PushedMetrics } from '../../../../src/broker/telemetry/pushed-metrics.ts';

function linesOf(metrics: PushedMetrics): string[] {
  const page = new MetricPage();
  for (const _ of metrics.write(page));
  return page
    .take()
    .split('\n')
    .filter(line => line !== '' && !line.startsWith('#'));
}

function point(name: string, value: number, isDelta = false, ...attributes: [string, string][]): PushedPoint {
  return { name, value, isDelta, attributes };
}

test('changes are added up, and a gauge that a client does not repeat goes', () => {
  const metrics = new PushedMetrics(new MemoryBudget().telemetry);
  const client = { instanceId: 'i', clientId: 'c' };
  metrics.take(client, [point('sent.total', 5, true), point('delay', 3)]);
  metrics.take(client, [point('sent.total', 2, true)]);
  metrics.take(client, [point('idle', 1)]);
  expect(linesOf(metrics)).toEqual([
    'client_idle{client_id="c",client_instance_id="i"} 1',
    'client_sent_total{client_id="c",client_instance_id="i"} 7',
  ]);
  metrics.remove('i');
  expect(linesOf(metrics)).toEqual([]);
});

test('hostile names make no line that Prometheus could not read, and none of the broker', () => {
  const metrics = new PushedMetrics(new MemoryBudget().telemetry);
  const names = ['process_cpu_seconds_total', '__proto__', 'a b{c="d"} 1\nforged 2', 'ü', 'x'.repeat(5_000)];
  metrics.take(
    { instanceId: 'i', clientId: '"\n' },
    names.map(name =>
      point(name, 1, false, [name, name], ['client_id', 'forged'], ['__name__', 'up'], ['', '1'], ['9', '1']),
    ),
  );
  const lines = linesOf(metrics);
  expect(lines).toHaveLength(names.length);
  for (const line of lines) {
    expect(line).toMatch(/^client_[a-zA-Z0-9_]+\{([a-zA-Z][a-zA-Z0-9_]*="([^"\\\n]|\\.)*",?)+\} 1$/);
    expect(line).toContain('client_id="\\"\\n"');
    expect(line).not.toContain('client_id="forged"');
  }
});

test('clients that push without end take a bounded page', () => {
  const metrics = new PushedMetrics(new MemoryBudget().telemetry);
  for (let client = 0; client < 30; client++) {
    const points = Array.from({ length: 2_000 }, (_, index) => point(`m${client}-${index}`, 1));
    metrics.take({ instanceId: String(client), clientId: 'c' }, points);
  }
  const lines = linesOf(metrics);
  expect(lines.length).toBeLessThanOrEqual(50_000);
  expect(new Set(lines.map(line => line.split('{')[0])).size).toBeLessThanOrEqual(1_000);
});
