import { expect, onTestFinished, test } from 'vitest';
import { metricsAccessOf, withoutNames } from '../../../../../src/broker/server/metrics/metrics-access.ts';
import { metricLabels } from '../../../../../src/common/base/metrics/metric-page.ts';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { readMetrics } from '../../../../../src/programs/support/metrics-page.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { createServingTopics } from '../../../../support/wire/serving-topics.ts';

const basic = (login: string) => `Basic ${Buffer.from(login).toString('base64')}`;

test.each([
  ['10.0.0.1', basic('anyone:a:b'), 'all'],
  ['10.0.0.1', undefined, 'none'],
  ['10.0.0.1', basic('anyone:'), 'none'],
  ['10.0.0.1', 'Bearer a:b', 'none'],
  ['127.0.0.1', basic('anyone:a'), 'none'],
  ['::ffff:127.0.0.1', undefined, 'nameless'],
  ['::1', undefined, 'nameless'],
])('a request from %s with %s reads: %s', (remoteAddress, authorization, access) => {
  const request = { remoteAddress, header: () => authorization };
  expect(metricsAccessOf(request, 'a:b')).toBe(access);
  expect(metricsAccessOf(request, undefined)).toBe('all');
});

test('a sample is hidden if any of its labels may be a name, whatever the name has in it', () => {
  const plain = '# HELP a About {a}.\na 1\na{request="Fetch",quantile="0.5"} 1\n';
  const named = ['g', '"} 1\nx', 'a\rb\u2028c'].map(
    group => `a${metricLabels({ listener: 'A', group })} 1\n`,
  );
  expect(withoutNames(named.join('') + plain)).toBe(plain);
});

test('a node with a password names its topics only to those who have it, and answers all probes', async () => {
  const broker = await TestBroker.start({
    properties: { 'metrics.listener': '127.0.0.1:0', 'metrics.password': 'secret' },
  });
  onTestFinished(() => broker.close());
  await createServingTopics(broker.port, ['salaries'], 1);
  const address = { host: '127.0.0.1', port: broker.metricsPort };
  const runtime = new NodeRuntime();
  expect(await readMetrics(runtime, address, 'secret')).toContain('topic="salaries"');
  await expect(readMetrics(runtime, address, 'wrong')).rejects.toThrow('asks for metrics.password');
  const nameless = await readMetrics(runtime, address);
  expect(nameless).not.toContain('salaries');
  for (const sample of [
    /^nodejs_eventloop_lag_max/m,
    /^\w+failed_authentication_total\{/m,
    /^odradek_build_info\{/m,
  ])
    expect(nameless).toMatch(sample);
  expect((await fetch(`http://127.0.0.1:${address.port}/healthz`)).status).toBe(200);
});
