import { statfsSync } from 'node:fs';
import { tmpdir, totalmem } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { commandOf } from '../../support/traffic/traffic.ts';
import { apacheKafka, SHIPPED_FLAGS } from '../../support/apache-kafka/apache-kafka.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess, combinedNodes } from '../../support/processes/cluster-process.ts';
import { activeController } from '../../support/processes/cluster-process-admin.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { CLIENTS, LIFE_MS, PARTITIONS, TakeOver } from './take-over.ts';

/*
 * Three brokers take over data from Apache Kafka, and go through restarts, a kill, a full re-read and a cut in retention.
 * Run `npm run take-over` before a release: it has default settings and more data than the machine has memory, needs that
 * much room in `TMPDIR`, and takes over half an hour. `TAKE_OVER_GB` sets a smaller size.
 */

const GB = 1e9;
const REPLICAS = 3 * CLIENTS.length * PARTITIONS.length;
/** Each replica needs a closed segment, and a part of the next one. */
const SEGMENTS_MIN = 1.25;
const FULL_BYTES_MIN = REPLICAS * SEGMENTS_MIN * 2 ** 30;
const SIZE = process.env['TAKE_OVER_GB'];
/** Of the three brokers together. */
const BYTES = SIZE === undefined ? Math.max(FULL_BYTES_MIN, 1.07 * totalmem()) : Number(SIZE) * GB;
const IS_SMALL = BYTES < FULL_BYTES_MIN;

/** A run that is too small for default segments has smaller ones, and does not wait minutes for retention. */
const SMALL_PROPERTIES = {
  'log.segment.bytes': `${Math.floor(BYTES / REPLICAS / SEGMENTS_MIN)}`,
  'log.retention.check.interval.ms': '5000',
};

function checkSize(): void {
  if (!(BYTES >= 0.1 * GB)) throw new Error(`TAKE_OVER_GB is '${SIZE}'. Set it to a number of at least 0.1.`);
  const { bavail, bsize } = statfsSync(tmpdir());
  const [freeGb, neededGb] = [Math.floor((bavail * bsize) / GB), Math.ceil((1.1 * BYTES) / GB) + 2];
  if (freeGb >= neededGb) return;
  throw new Error(
    `The take-over needs ${neededGb} GB in ${tmpdir()}, which has ${freeGb} GB free. ` +
      'Set TMPDIR to a folder on a larger disk, or set TAKE_OVER_GB for a smaller run.',
  );
}

test(`three brokers take over ${(BYTES / GB).toFixed(1)} GB from Apache Kafka, lose nothing, and are not fenced while they run`, {
  timeout: LIFE_MS,
}, async () => {
  checkSize();
  for (const client of CLIENTS) await commandOf(client);
  // The JVM's second compiler pays only with much data.
  const [apache, ours] = [await apacheKafka('4.4.0', IS_SMALL ? undefined : SHIPPED_FLAGS), odradek()];
  const folder = temporaryFolder('take-over');
  onTestFinished(folder.remove);
  const cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: combinedNodes(apache),
    baseProperties: {},
    properties: IS_SMALL ? SMALL_PROPERTIES : {},
  });
  const run = new TakeOver(cluster, BYTES / REPLICAS);
  onTestFinished(() => run.dispose());

  await run.phase('Apache Kafka starts', () => cluster.start());
  const sizes = `${(BYTES / GB).toFixed(1)} GB on a machine with ${(totalmem() / GB).toFixed(1)} GB of memory`;
  await run.phase(`Apache Kafka writes ${sizes}`, () => run.writeOldRecords());
  expect(run.storedBytes()).toBeGreaterThanOrEqual(BYTES);
  await run.phase('the Java and librdkafka clients start', () => run.startTraffic());
  cluster.switchTo(ours);
  await run.phase('Odradek takes over, node by node', () => run.restartAll());
  await run.phase('rolling restart', () => run.restartAll());
  const controller = cluster.node(await activeController(cluster));
  await run.phase('kill -9 of a leader that is the active controller', () => run.restart(controller, 'kill'));
  await run.phase('full re-read', () => run.readAllReplicas());
  await run.phase("cut in retention, at each broker's next check", () => run.cutRetention());
  await run.verifyNewRecords();
  run.verifyFencings();
});
