import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { parseScrubState } from '../../../src/broker/log/directories/scrub-checkpoint.ts';
import { SCRUB_CHECKPOINT } from '../../../src/broker/log/format/log-file-names.ts';
import { SimRandom } from '../../support/runtime/sim-random.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { FAULT_PATIENCE } from '../../support/faults/fault-patience.ts';
import { untilPasses } from '../../support/runner/until.ts';
import { applyFaults, missedFaults } from './apply-faults.ts';
import type { BulkClient, ByPartition } from './bulk-client.ts';
import { DrawnPartition } from './drawn-partition.ts';
import { CHECKPOINT_MS, NodeFolder, readFiles } from './node-folder.ts';
import { KAFKA, readWithKafka } from './read-with-kafka.ts';
import { RecoveryVerdict } from './recovery-verdict.ts';
import { type Plan, TOPICS, writeHistory } from './write-history.ts';

/*
 * Odradek is never worse than Apache Kafka on files that crashes and operators have changed.
 *
 *   SEED=12 PARTITIONS=400 KEEP=1 npm run check -- test/faults/broken-files -t crash   # one node; its files stay
 *
 * Real brokers fill five single nodes with plain, compacted, once-compacted and transactional partitions. Apache Kafka is
 * one of the writers on two of them. Most partitions then get one or two faults of file-faults.ts, some move to another
 * log directory, and two of the four log directories lose their checkpoints or get old ones. Apache Kafka starts on a
 * copy. Odradek must meet these rules after its startup, a pass of the scrubber, two kills and a clean restart:
 *
 * - A consumer that reads from the start gets at least the right records that it gets from Apache Kafka, at both
 *   isolation levels.
 * - It gets no wrong or aborted record, unless the fault has destroyed the evidence and Apache Kafka serves that record.
 * - It reaches the end of the log if Apache Kafka's consumer does, unless a batch is corrupt. With `read_committed` it
 *   may wait in front of a lost segment in which an open transaction begins.
 * - The partition takes writes, and keeps them.
 * - Every batch with a valid checksum is still in the log, or is set aside.
 *
 * The first rule does not require these records, with which Apache Kafka hides a loss or serves outdated data:
 *
 * - Records behind a corrupt batch. Apache Kafka sometimes skips the batch silently; Odradek returns CORRUPT_MESSAGE (S2).
 * - Records behind a segment that is shorter than its roll mark. A crash must leave a prefix of the log (S4), so Odradek
 *   sets them aside. An old copy's mark counts only in a log that has neither a manifest nor its checkpoint.
 * - With `read_committed`, records behind the start of an open transaction. Apache Kafka forgets the transaction if its
 *   producer snapshots are lost.
 * - The same for a transaction that is open at a corrupt base offset, or after the kills at any corrupt batch. A recovery
 *   cannot know its outcome.
 * - Records in an overlapping old segment that compaction had removed. They can bring back deleted keys.
 *
 * The check leaves out internal topics, replicas and the tier. A partition with which Apache Kafka does not start is
 * removed from its copy. The same seed and number of partitions give the same faults, except where the brokers' timing
 * changes the files.
 */

const SEED = Number(process.env['SEED'] ?? 7);
const PARTITIONS = Number(process.env['PARTITIONS'] ?? 2_000);
/** A smaller run may miss a fault by chance. */
const PARTITIONS_FOR_ALL_FAULTS = 2_000;
/** A repair begins within a second after the corruption is found. */
const REPAIR_MS = 2_000;

const OURS = 'odradek';
const [ONE_ENDING, OTHER_ENDING] = SEED % 2 === 0 ? (['stop', 'kill'] as const) : (['kill', 'stop'] as const);
const PLANS: Readonly<Record<string, Plan>> = {
  'a clean stop': { writers: [OURS, OURS, OURS], ending: 'stop', isDurable: true },
  'a crash with a journal': { writers: [OURS, OURS, OURS], ending: 'kill', isDurable: true },
  'a crash': { writers: [OURS, OURS, OURS], ending: 'kill' },
  'Apache Kafka in between': { writers: [OURS, KAFKA, OURS], ending: OTHER_ENDING },
  'Apache Kafka as the last writer': { writers: [OURS, OURS, KAFKA], ending: ONE_ENDING },
};

test.each(Object.entries(PLANS))(
  `after %s, Odradek serves what Apache Kafka serves and keeps every valid batch (seed ${SEED})`,
  { timeout: 600_000 },
  async (title, plan) => {
    const folder = temporaryFolder('recovery');
    const ours = new NodeFolder(join(folder.path, 'ours'));
    const theirs = new NodeFolder(join(folder.path, 'theirs'));
    onTestFinished(async () => {
      for (const node of [ours, theirs]) await node.end('kill');
      folder.remove();
    });
    const random = new SimRandom(SEED, title);
    const partitions = Array.from(
      { length: Math.max(TOPICS.length, Math.ceil(PARTITIONS / Object.keys(PLANS).length)) },
      (_, count) =>
        new DrawnPartition(
          TOPICS[count % TOPICS.length]!,
          Math.floor(count / TOPICS.length),
          random.fork('ledger'),
        ),
    );
    const snapshots = await writeHistory(ours, partitions, plan);
    const cases = applyFaults(ours, partitions, snapshots, plan, random);
    if (PARTITIONS >= PARTITIONS_FOR_ALL_FAULTS)
      expect(missedFaults(cases, plan), 'faults without effect').toEqual([]);
    const epochs = cases.flatMap(({ written }) => written.map(batch => batch.partitionLeaderEpoch));
    expect(new Set(epochs).size, 'leader epochs').toBeGreaterThanOrEqual(plan.writers.length);
    if (process.env['KEEP'] === '1') cpSync(ours.path, join(folder.path, 'before'), { recursive: true });

    const verdicts = cases.map(each => new RecoveryVerdict(each));
    for (const readings of await readWithKafka(ours, theirs, partitions))
      for (const verdict of verdicts) verdict.takeStandard(readings.get(verdict.name)!);
    await examine(ours, partitions, verdicts);

    const lines = verdicts.flatMap(verdict => verdict.lines).sort();
    expect(lines.length, `findings in ${folder.path}, which KEEP=1 keeps:\n${lines.join('\n')}\n`).toBe(0);
  },
);

/** Takes Odradek through a startup, a pass of the scrubber, two kills and a clean stop. */
async function examine(
  node: NodeFolder,
  partitions: readonly DrawnPartition[],
  verdicts: readonly RecoveryVerdict[],
): Promise<void> {
  let client = await node.start(OURS);
  const writes: ByPartition<number>[] = [];
  const check = async (stage: string): Promise<void> => {
    for (const readings of await client.readFromStart(partitions))
      for (const verdict of verdicts) verdict.checkServed(stage, readings.get(verdict.name)!);
    for (const offsets of writes) {
      const readings = await client.read(partitions, offsets, false);
      for (const verdict of verdicts)
        verdict.checkWritten(stage, offsets.get(verdict.name), readings.get(verdict.name)!);
    }
  };
  const end = async (how: 'stop' | 'kill', stage: string): Promise<void> => {
    await node.end(how);
    for (const verdict of verdicts) verdict.checkKept(stage, readFiles(node.folderOf(verdict.name)));
  };

  await check('after the first startup');
  writes.push(await client.produce(partitions));
  await scrub(node, client);
  await check('after the scrubber');
  await end('kill', 'in the first process');
  for (const verdict of verdicts) verdict.allowForRecovery();

  await node.start(OURS);
  await sleep(2 * CHECKPOINT_MS);
  await node.end('kill');
  client = await node.start(OURS);
  writes.push(await client.produce(partitions));
  await check('after two kills');
  await node.end('stop');

  client = await node.start(OURS);
  await check('after a clean restart');
  await end('kill', 'after the restarts');
}

/** Waits for a whole pass over each log directory, and for the repairs that follow. */
async function scrub(node: NodeFolder, client: BulkClient): Promise<void> {
  const sinceMs = Date.now();
  const isDue = (path: string): boolean => {
    const [text = ''] = readFiles(path, name => name === SCRUB_CHECKPOINT).values();
    return (parseScrubState(String(text)).completedMs ?? 0) < sinceMs;
  };
  await client.configure('', { 'healing.scrub.interval.ms': '1000' });
  await untilPasses(() => expect(node.logDirectories.filter(isDue)).toEqual([]), FAULT_PATIENCE);
  await client.configure('', { 'healing.scrub.interval.ms': '86400000' });
  await sleep(REPAIR_MS);
}
