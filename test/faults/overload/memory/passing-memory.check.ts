import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as connectTls } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { PRODUCE, ProduceRequest } from '../../../../src/common/protocol/messages/00-produce.ts';
import { FETCH, FetchRequest } from '../../../../src/common/protocol/messages/01-fetch.ts';
import { API_VERSIONS } from '../../../../src/common/protocol/messages/18-api-versions.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import type { Problem } from '../../../../src/programs/diagnosis/health/problem.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import { ClusterProcess, singleNode } from '../../../support/processes/cluster-process.ts';
import { odradek } from '../../../support/processes/odradek-process.ts';
import { wordsOfAdvice } from '../../../support/commands/suggested-commands.ts';
import { tlsListener } from '../../../support/security/tls-listener.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { until } from '../../../support/runner/until.ts';
import { decodeAnswer, requestFrame } from '../../../support/wire/frames.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';
import { createTopic, PARTITIONS, produce, range, TOPIC } from './lasting-loads.ts';
import { MemoryLimit } from './memory-limit.ts';

/* Many clients send and fetch at once. A node under a memory limit, with no key set for it, must serve them all. */

const LIMIT_MIB = Number(process.env['MEMORY_MIB'] ?? 512);
const MIB = 1024 * 1024;
const PATIENCE = { timeout: 100_000, interval: 100 };

function batchOf(bytes: number): Buffer {
  const builder = new RecordBatchBuilder();
  builder.append({ timestamp: Date.now(), key: null, value: Buffer.alloc(bytes, 'x') });
  return builder.build();
}

async function start(properties: Record<string, string> = {}) {
  const cgroup = new MemoryLimit(LIMIT_MIB);
  onTestFinished(() => cgroup.remove());
  const { path: workDirectory, remove } = temporaryFolder('memory');
  onTestFinished(remove);
  const { access, options } = await tlsListener(workDirectory);
  const cluster = await ClusterProcess.create(
    singleNode(cgroup.limited(odradek()), {
      ...options,
      workDirectory,
      properties: { ...options.properties, ...properties },
    }),
  );
  const broker = cluster.node(1).process;
  onTestFinished(() => broker.kill());
  await cluster.start();
  const clients: WireClient[] = [];
  onTestFinished(() => {
    for (const client of clients) client.close();
  });
  const ca = readFileSync(access.authorityFile);
  /** Opens `count` connections, and returns those that the broker serves. */
  const connect = async (count: number, hasTls = false): Promise<WireClient[]> => {
    const served: WireClient[] = [];
    const open = async (): Promise<void> => {
      const socket = hasTls ? connectTls({ host: '127.0.0.1', port: access.port, ca }) : undefined;
      if (socket !== undefined) await once(socket, 'secureConnect');
      const client = socket === undefined ? await WireClient.open(broker.port) : new WireClient(socket);
      clients.push(client);
      if ((await client.trySend(API_VERSIONS, 0, {})) !== undefined) served.push(client);
    };
    for (let left = count; left > 0; left -= 50) await Promise.all(range(Math.min(50, left)).map(open));
    return served;
  };
  const admin = (await connect(1))[0]!;
  expect(await createTopic(admin, TOPIC, PARTITIONS)).toBe(Errors.NONE);
  const write = (partitions: number, bytes: number) =>
    until('a write', async () => (await produce(admin, TOPIC, partitions, batchOf(bytes))) === 0, PATIENCE);
  return { broker, connect, write };
}

const fetchOf = (partitions: readonly number[], maxWaitMs: number) => ({
  replicaId: -1,
  maxWaitMs,
  minBytes: 1,
  maxBytes: 50 * MIB,
  topics: [
    {
      topic: TOPIC,
      partitions: partitions.map(partition => ({ partition, fetchOffset: 0, partitionMaxBytes: MIB })),
    },
  ],
});

describe(`a broker with ${LIMIT_MIB} MiB`, { timeout: 600_000 }, () => {
  test.for([
    ['without TLS', false],
    ['with TLS', true],
  ] as const)('answers 1,000 producers of 1 MB %s', async ([, hasTls]) => {
    const { connect, write } = await start();
    await write(1, 1);
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records: batchOf(1_000_000) }] }];
    const frame = requestFrame(ProduceRequest, 7, { acks: -1, timeoutMs: 300_000, topicData });
    const codes = (await connect(1_000, hasTls)).map(async client => {
      client.socket.write(frame);
      const answer = await client.receive();
      if (answer === undefined) return 'closed';
      return decodeAnswer(PRODUCE.response, 7, answer).responses[0]!.partitionResponses[0]!.errorCode;
    });
    expect(await Promise.all(codes)).toEqual(range(1_000).map(() => Errors.NONE));
  });

  test('gives a record of 32 MiB to 20 consumers with TLS', async () => {
    const { connect, write } = await start({ 'message.max.bytes': String(33 * MIB) });
    await write(1, 32 * MIB);
    const readers = (await connect(20, true)).map(async client => {
      for (;;) {
        const { responses } = await client.send(FETCH, 4, fetchOf([0], 500));
        const bytes = responses[0]!.partitions[0]!.records?.length ?? 0;
        if (bytes > 0) return bytes > 32 * MIB;
      }
    });
    expect(await Promise.all(readers)).toEqual(range(20).map(() => true));
  });

  test('serves others beside 1,000 consumers that read nothing, and 200 very wide fetches that wait', async () => {
    const { connect, write } = await start();
    await write(PARTITIONS - 1, 1_000_000);
    const large = requestFrame(FetchRequest, 4, fetchOf(range(PARTITIONS), 500));
    for (const { socket } of await connect(1_000)) socket.pause().write(Buffer.concat([large, large, large]));
    const wide = requestFrame(FetchRequest, 4, fetchOf(Array(10_000).fill(PARTITIONS - 1), 600_000));
    for (const { socket } of await connect(200)) socket.write(wide);
    const other = (await connect(1))[0]!;
    await other.send(FETCH, 4, fetchOf(Array(10_000).fill(PARTITIONS - 1), 0));
    const hasRecords = async () =>
      (await other.send(FETCH, 4, fetchOf([0], 500))).responses[0]!.partitions[0]!.records?.length;
    await until('a read', async () => Boolean(await hasRecords()), PATIENCE);
    await write(1, 1_000_000);
  });

  test('warns before connections are refused, and takes more when the advice is followed', async () => {
    const { broker, connect } = await start({ 'max.connections': '100' });
    const problems = async (): Promise<Problem[]> => {
      const { stdout } = await runTool(['cluster', 'status', '--json', '-b', broker.bootstrap]);
      return (JSON.parse(stdout).problems as Problem[]).filter(({ kind }) => kind.startsWith('connections'));
    };
    expect(await problems()).toEqual([]);
    expect(await connect(85)).toHaveLength(85);
    const [problem] = await problems();
    expect(problem!.message).toContain('max.connections');
    expect(await runTool(await wordsOfAdvice(problem!.next))).toMatchObject({ exitCode: 0 });
    await until('the new limit', async () => (await problems()).length === 0, PATIENCE);
    expect(await connect(50)).toHaveLength(50);
  });
});
