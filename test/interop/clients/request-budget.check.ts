import { once } from 'node:events';
import { statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launchOf, temporaryFolder } from '../../support/processes/broker-target.ts';
import { fetchKcat } from '../../support/clients/client-tools.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { readTopic } from '../../support/clients/kcat-records.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/* `queued.max.request.bytes` with a limit below the size of one request. Broker 1 leads, and broker 2 follows. */

const KIB = 1024;
const LIMIT_BYTES = 300 * KIB;
const RECORD_BYTES = 500 * KIB;
const PRODUCERS = 3;
const RECORDS = 8;
const PATIENCE_MS = 120_000;

const folder = temporaryFolder('request-budget');
let cluster: ClusterProcess;
let metricsPort: number;
let files = 0;

beforeAll(async () => {
  const launch = await launchOf('odradek');
  metricsPort = await freePort();
  const properties = { 'metrics.listener': `127.0.0.1:${metricsPort}` };
  cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: [
      { id: 1, roles: ['broker', 'controller'], launch, properties },
      { id: 2, roles: ['broker'], launch },
    ],
    properties: {
      'queued.max.request.bytes': String(LIMIT_BYTES),
      // A follower that cannot fetch stays in the ISR, so a deadlock would not end by itself.
      'replica.lag.time.max.ms': '600000',
      'broker.session.timeout.ms': '600000',
    },
  });
  await cluster.start();
  for (const name of ['held', 'behind-silence', 'small'])
    await createTopic(cluster, { name, partitions: 1, assignments: [name === 'small' ? [1] : [1, 2]] });
  await cluster.waitUntilHealthy(['held', 'behind-silence', 'small']);
});

afterAll(async () => {
  await cluster?.dispose();
  folder.remove();
});

async function produce(topic: string, count: number, bytes = RECORD_BYTES): Promise<void> {
  const args = ['-b', cluster.node(1).process.bootstrap, '-P', '-t', topic, '-X', 'enable.idempotence=true'];
  // kcat sends each file as one record.
  const file = join(folder.path, `record-${++files}`);
  writeFileSync(file, 'x'.repeat(bytes));
  await runCommand(await fetchKcat(), [...args, ...Array<string>(count).fill(file)], {
    timeoutMs: PATIENCE_MS,
  });
}

async function queuedBytes(): Promise<number> {
  const page = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
  return Number(/^kafka_network_socketserver_memorypoolused (\S+)/m.exec(page)?.[1]);
}

test('producers wait while their follower is away, small requests go on, and nothing is lost', async () => {
  const [leader, follower] = [cluster.node(1).process, cluster.node(2).process];
  const logBytes = (): number => statSync(join(leader.dataDirectory, 'held-0', `${'0'.repeat(20)}.log`)).size;
  follower.pause();
  const produced = Promise.all(Array.from({ length: PRODUCERS }, () => produce('held', RECORDS)));
  await expect.poll(logBytes, { timeout: PATIENCE_MS }).toBeGreaterThan(RECORD_BYTES);
  await produce('small', 1, 10);
  expect(await readTopic(leader.bootstrap, 'small')).toHaveLength(1);
  await sleep(1_000);
  // Without the limit, the leader would have taken 5 requests of each producer.
  expect(logBytes()).toBeLessThan(3 * RECORD_BYTES);
  expect(await queuedBytes()).toBeLessThan(LIMIT_BYTES + 2 * RECORD_BYTES + PRODUCERS * 272 * KIB);
  follower.resume();
  await produced;
  expect(await readTopic(leader.bootstrap, 'held')).toHaveLength(PRODUCERS * RECORDS);
  await expect.poll(queuedBytes, { timeout: PATIENCE_MS }).toBe(0);
});

test('a client that stops in the middle of a request loses its connection to those that wait', async () => {
  const silent = connect(cluster.node(1).process.port, '127.0.0.1').on('error', () => {});
  const closed = once(silent.resume(), 'close');
  // The first half of a Produce request.
  const half = Buffer.alloc(2 * LIMIT_BYTES);
  half.writeInt32BE(2 * half.length);
  silent.write(half);
  await expect.poll(queuedBytes, { timeout: PATIENCE_MS }).toBeGreaterThan(LIMIT_BYTES);
  await Promise.all([produce('behind-silence', 2), closed]);
  expect(await readTopic(cluster.bootstrap, 'behind-silence')).toHaveLength(2);
  expect(cluster.node(1).process.logTail()).toContain('others wait for its bytes');
});
