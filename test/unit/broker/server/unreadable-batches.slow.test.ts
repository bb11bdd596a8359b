import { readFileSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../../src/common/protocol/messages/00-produce.ts';
import { FETCH } from '../../../../src/common/protocol/messages/01-fetch.ts';
import { TestCluster, type TestNode } from '../../../support/in-process/test-cluster.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { FLAWS, unreadableBatch } from '../../../support/records/unreadable-batches.ts';
import { until, untilPasses } from '../../../support/runner/until.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';
import { keyedBatch } from '../log/cleaner/cleaner-fixture.ts';

/** The log has a good record at offset 0, then each flawed batch of three offsets followed by a good record. */
const FLAWED_OFFSETS = FLAWS.map((_, index) => 1 + 4 * index);
const END_OFFSET = 1 + 4 * FLAWS.length;

let cluster: TestCluster;
let client: WireClient;

const run = (line: string) => runTool([...line.split(' '), '--bootstrap-server', cluster.node(1).bootstrap]);
const logOf = (node: TestNode) => node.server.services?.logManager.getLog({ topic: 'orders', partition: 0 });
const segmentOf = (id: number) => `${logOf(cluster.node(id))!.directory}/${'0'.repeat(20)}`;
const good = () => keyedBatch([['key', 'good']], { timestamp: Date.now() });

async function produce(records: Buffer): Promise<number> {
  const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }];
  const answer = await client.send(PRODUCE, 9, {
    acks: -1,
    timeoutMs: 20_000,
    topicData,
  });
  return answer.responses[0]!.partitionResponses[0]!.errorCode;
}

beforeAll(async () => {
  cluster = await TestCluster.start({ roles: ['broker,controller', 'broker'] });
  await run('kafka-topics --create --topic orders --replica-assignment 1:2');
  await until('the log exists', () => cluster.nodes.every(logOf));
  client = await WireClient.open(cluster.node(1).port);
  await untilPasses(async () => expect(await produce(good())).toBe(Errors.NONE), { timeout: 20_000 });
  expect(await produce(unreadableBatch('is cut off', Date.now()))).toBe(Errors.INVALID_RECORD);
  await run(
    'kafka-configs --alter --entity-type brokers --entity-default --add-config log.compressed.batch.validation=header',
  );
  await until('the key applies', () => logOf(cluster.node(1))!.config.compressedBatchValidation === 'header');
  for (const flaw of FLAWS)
    expect([await produce(unreadableBatch(flaw, Date.now())), await produce(good())]).toEqual([0, 0]);
}, 90_000);

afterAll(async () => {
  client.close();
  await cluster.close();
});

test('a follower copies unreadable batches, and keeps them when it recovers and rebuilds its indexes', async () => {
  const follower = cluster.node(2);
  const segment = segmentOf(2);
  await follower.server.stop();
  for (const suffix of ['.index', '.timeindex']) rmSync(segment + suffix);
  for (const name of ['.kafka_cleanshutdown', 'recovery-point-offset-checkpoint'])
    rmSync(`${follower.directory}/${name}`);
  await follower.restart();
  await until('the log is loaded', () => logOf(follower)?.highWatermark === END_OFFSET, { timeout: 40_000 });
  expect(readFileSync(`${segment}.log`).equals(readFileSync(`${segmentOf(1)}.log`))).toBe(true);
  expect((await run('why healing')).stdout).toMatch(/^Nothing/);
});

test('odradek consume prints the records before such a batch, and names it', async () => {
  const { stdout, stderr, exitCode } = await run('consume orders');
  expect([stdout.match(/good/g)?.length, exitCode]).toEqual([1, 1]);
  expect(stderr).toMatch(/orders-0, the batch at offsets 1 to 3 cannot be read.*begin at offset 4/s);
});

test('a group commits the records before such a batch, and continues when it is moved past the batch', async () => {
  const stopped = await run('consume orders -g stopped');
  expect([stopped.stdout, stopped.exitCode]).toEqual(['good\n', 1]);
  expect((await run('group reset stopped --to 4 --execute')).exitCode).toBe(0);
  const moved = await run('consume orders -g stopped -n 1 --json');
  expect([JSON.parse(moved.stdout).offset, moved.exitCode]).toEqual([4, 0]);
});

test('a share consumer names each such batch, and gets all other records', async () => {
  await run(
    'kafka-configs --alter --entity-type groups --entity-name g --add-config share.auto.offset.reset=earliest',
  );
  const count = FLAWS.length + 1;
  const { stdout, stderr } = await run(
    `kafka-console-share-consumer --topic orders --group g --max-messages ${count}`,
  );
  expect(stdout).toBe('good\n'.repeat(count));
  for (const offset of FLAWED_OFFSETS)
    expect(stderr).toContain(`offsets ${offset} to ${offset + 2} cannot be read`);
});

test('odradek search finds all other records, and says what it has not read', async () => {
  const { stdout, stderr } = await run('search orders good');
  expect(stdout.match(/good/g)).toHaveLength(FLAWS.length + 1);
  expect(stderr).toMatch(/1 to 3.*cannot be read/);
});

test('kafka-dump-log names each such batch, and goes on', async () => {
  const files = `${segmentOf(1)}.log,${segmentOf(2)}.timeindex`;
  const { stdout, exitCode } = await runTool(['kafka-dump-log', '--print-data-log', '--files', files]);
  expect([stdout.match(/payload: good/g)?.length, exitCode]).toEqual([FLAWS.length + 1, 0]);
  expect(
    [...stdout.matchAll(/offsets (\d+) to \d+ cannot be read/g)].map(([, offset]) => Number(offset)),
  ).toEqual(FLAWED_OFFSETS);
});

test('a Fetch of an old format gets an error at such a batch, and records around it', async () => {
  const errorAt = async (fetchOffset: number) => {
    const topics = [
      { topic: 'orders', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 500_000 }] },
    ];
    const request = { replicaId: -1, maxWaitMs: 0, minBytes: 0, maxBytes: 500_000, topics };
    return (await client.send(FETCH, 3, request)).responses[0]!.partitions[0]!.errorCode;
  };
  for (const [index, offset] of FLAWED_OFFSETS.entries()) {
    const isZstd = FLAWS[index] === 'expands to 8 GiB';
    const error = isZstd ? Errors.UNSUPPORTED_COMPRESSION_TYPE : Errors.CORRUPT_MESSAGE;
    expect([await errorAt(offset), await errorAt(offset + 1)]).toEqual([error, error]);
  }
  expect([await errorAt(0), await errorAt(END_OFFSET - 1)]).toEqual([Errors.NONE, Errors.NONE]);
  const named = cluster.node(1).logger.entries.filter(({ message }) => message.includes('cannot be read'));
  expect(named.map(({ fields }) => Number(fields.firstOffset))).toEqual(FLAWED_OFFSETS.slice(0, -1));
});
