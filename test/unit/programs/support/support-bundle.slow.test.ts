import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../../src/cluster/create-cluster.ts';
import { freePorts } from '../../../support/processes/free-ports.ts';
import { logLine, runBundle } from './run-bundle.ts';

test('a cluster that is down gives the verdict, the checks and the log', async () => {
  const [port] = await freePorts(1);
  const { files, missing } = await runBundle(['-b', `127.0.0.1:${port}`, '--log', 'log'], {
    log: logLine('last'),
  });
  expect(JSON.parse(files['verdict.json']!)).toMatchObject({ status: 'critical' });
  expect(files['doctor.json']).toContain('"result": "failed"');
  expect(files['node.log']).toBe(logLine('last'));
  expect(Object.values(missing)).toContainEqual(expect.stringContaining('ECONNREFUSED'));
});

test('a broker that is down is listed, and the others are in the bundle', async () => {
  const cluster = await createCluster({ brokers: 3 });
  onTestFinished(() => cluster.close());
  await cluster.brokers[2]!.stop();
  const { files, missing } = await runBundle(['-b', cluster.bootstrapServers]);
  expect(Object.keys(files)).toEqual(
    expect.arrayContaining(['settings/broker-1.txt', 'settings/broker-2.txt', 'quorum.json']),
  );
  expect(missing).toMatchObject({
    'all of broker 3': expect.any(String),
    'metrics/node-1.txt': 'metrics.listener is not set',
  });
});
