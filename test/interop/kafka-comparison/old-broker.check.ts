import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { waitForLeaders } from '../../support/wire/serving-topics.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerLaunch, BrokerProcess } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { makeOld } from '../../support/old-cluster/old-broker.ts';

/* The fixture of an old broker writes its files by itself. Both brokers judge them here. */

const SMALL = { closedSegments: 2, segmentBytes: 2 ** 21, activeBytes: 2 ** 20, abortsPerSegment: 6 };

async function started(launch: BrokerLaunch, properties = {}): Promise<BrokerProcess> {
  const folder = temporaryFolder('old-broker');
  const broker = await ClusterProcess.createSingle(launch, { workDirectory: folder.path, properties });
  onTestFinished(() => broker.kill().then(folder.remove));
  await broker.start();
  return broker;
}

test('Apache Kafka rebuilds the same indexes from the segments of an old broker', async () => {
  const broker = await started(await apacheKafka());
  const { topic } = await makeOld(broker, { ...SMALL, partitions: 1 });
  await broker.stop();
  const folder = join(broker.dataDirectory, `${topic}-0`);
  const paths = readdirSync(folder).flatMap(name => (name.endsWith('index') ? join(folder, name) : []));
  const written = paths.map(path => readFileSync(path, 'hex'));
  expect(paths).toHaveLength(9);
  for (const path of paths) rmSync(path);
  await broker.start();
  await waitForLeaders(broker.port, [topic], 1);
  await broker.stop();
  expect(paths.map(path => readFileSync(path, 'hex'))).toEqual(written);
});

test('the scrubber finds nothing wrong in the whole segments of an old broker', async () => {
  const port = await freePort();
  const broker = await started(odradek(), {
    'healing.scrub.interval.ms': '100',
    'metrics.listener': `${port}`,
  });
  const old = await makeOld(broker, { ...SMALL, partitions: 3 });
  expect(old.wholeEndOffset).toBe(old.endOffset);
  const scrubbedBytes = async (): Promise<number> => {
    const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    return Number(/^odradek_scrub_bytes_total\S* (\S+)/m.exec(page)?.[1]);
  };
  await expect.poll(scrubbedBytes).toBeGreaterThan(old.bytes);
  expect(readFileSync(broker.logFile, 'utf8')).not.toMatch(/"(warn|error)"/);
});
