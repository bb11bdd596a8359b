import { expect, test } from 'vitest';
import { MetricPage, metricLabels } from '../../../../../src/common/base/metrics/metric-page.ts';
import { MetricsRegistry } from '../../../../../src/common/base/metrics/metrics-registry.ts';

test('a family has its type and its samples', () => {
  const page = new MetricPage();
  page.open('requests_total', 'counter', 'Requests.');
  page.add(3, metricLabels({ api: 'Fetch' }));
  page.add(2n ** 60n, metricLabels({ api: 'Produce', version: 13 }));
  page.gauge('seconds_to_full', 'Seconds.', Number.POSITIVE_INFINITY);
  expect(page.take()).toBe(
    [
      '# HELP requests_total Requests.',
      '# TYPE requests_total counter',
      'requests_total{api="Fetch"} 3',
      'requests_total{api="Produce",version="13"} 1152921504606846976',
      '# HELP seconds_to_full Seconds.',
      '# TYPE seconds_to_full gauge',
      'seconds_to_full +Inf',
      '',
    ].join('\n'),
  );
  expect(page.take()).toBe('');
});

test('no text of a client leaves its quotes', () => {
  expect(metricLabels({ group: 'a"} 1\nforged 2\\' })).toBe('{group="a\\"} 1\\nforged 2\\\\"}');
});

test('long texts are cut and stay apart', () => {
  const long = 'x'.repeat(30_000);
  const labels = [`${long}a`, `${long}b`].map(group => metricLabels({ group }));
  expect(labels[0]).not.toBe(labels[1]);
  for (const each of labels) expect(each.length).toBeLessThan(230);
});

test('a source that fails does not keep the others from the page', () => {
  const registry = new MetricsRegistry();
  const errors: unknown[] = [];
  const broken = new Error('broken');
  registry.add(function* (page) {
    page.gauge('before', 'Before.', 1);
    yield;
    throw broken;
  });
  const remove = registry.add(function* (page) {
    page.gauge('behind', 'Behind.', true);
    yield;
  });
  const written = (): string => {
    const page = new MetricPage();
    for (const _ of registry.write(page, error => errors.push(error)));
    return page.take();
  };
  expect(written()).toMatch(/^before 1$[\s\S]*^behind 1$/m);
  expect(errors).toEqual([broken]);
  remove();
  expect(written()).not.toContain('behind');
});
