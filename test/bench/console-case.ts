import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  OffsetCommitRequest,
  OffsetCommitResponse,
} from '../../src/common/protocol/messages/08-offset-commit.ts';
import { BrokerProcess } from '../support/broker-process.ts';
import { temporaryFolder } from '../support/broker-target.ts';
import { ConsoleClient } from '../support/console-client.ts';
import { odradek } from '../support/odradek-process.ts';
import { projectRoot } from '../support/project.ts';
import { startCommand } from '../support/run-command.ts';
import { residentBytesOf } from '../support/server-process.ts';
import { type Figures, type PartCase, timed } from './bench-case.ts';
import { createServingTopics } from './bench-client.ts';
import { BenchConnection, check, waitForCoordinators } from './bench-connection.ts';

const SIZE = 10_000;
const PARTITIONS_OF_TOPIC = 100;
/** The partitions in which each group has an offset. */
const PARTITIONS_OF_GROUP = 10;
const COMMITS_AT_ONCE = 200;
/** Longer than the console keeps an answer of the cluster, so that each page is measured without its caches. */
const CACHE_PAUSE_MS = 1_200;

async function makeGroups(port: number, count: number, topics: readonly string[]): Promise<void> {
  const connection = await BenchConnection.open(port);
  await waitForCoordinators(connection);
  const partitions = Array.from({ length: PARTITIONS_OF_GROUP }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset: 0,
    committedMetadata: '',
  }));
  const commit = async (index: number): Promise<void> => {
    const answer = await connection.send(OffsetCommitRequest, OffsetCommitResponse, 8, {
      groupId: `group-${index}`,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [{ name: topics[index % topics.length]!, partitions }],
    });
    check('a commit', answer.topics[0]!.partitions[0]!.errorCode);
  };
  for (let first = 0; first < count; first += COMMITS_AT_ONCE) {
    await Promise.all(
      Array.from({ length: Math.min(COMMITS_AT_ONCE, count - first) }, (_, at) => commit(first + at)),
    );
  }
  connection.close();
}

/** The compressed bytes of the index and of the files that it names. */
async function firstPageBytes(api: ConsoleClient): Promise<number> {
  const index = await api.raw('GET', '/');
  if (index.status !== 200) throw new Error(`the page is not served: ${index.body}`);
  const paths = Array.from(index.body.toString().matchAll(/(?:src|href)="(\/[^"]+)"/g), ([, path]) => path!);
  const files = await Promise.all(
    ['/', ...paths].map(path => api.raw('GET', path, { 'accept-encoding': 'gzip' })),
  );
  return files.reduce((sum, { body }) => sum + body.length, 0);
}

async function measure(bootstrap: string, size: number, settleMs: number): Promise<Figures> {
  const startedAt = performance.now();
  const { child, result } = startCommand(join(projectRoot, 'bin/odradek.mjs'), [
    'console',
    '-b',
    bootstrap,
    '--port',
    '0',
  ]);
  try {
    const [line] = await Promise.race([once(child.stdout!, 'data'), result.then(({ stdout }) => [stdout])]);
    const listensMs = performance.now() - startedAt;
    const api = await ConsoleClient.open(/http\S+/.exec(String(line))![0]);
    const pageBytes = await firstPageBytes(api);
    await sleep(settleMs);
    const idleBytes = residentBytesOf(child.pid!, 'VmRSS');
    const cold = async (count: () => Promise<number>, expected: number): Promise<number> => {
      await sleep(CACHE_PAUSE_MS);
      return await timed(async () => {
        const found = await count();
        if (found < expected) throw new Error(`the console shows ${found} of ${expected}`);
      });
    };
    return {
      listens: listensMs,
      'idle memory': idleBytes / 1e6,
      'first page': pageBytes / 1e3,
      'first groups': await cold(async () => (await api.call('GET /api/groups', {})).total, size),
      'first topics': await cold(
        async () => (await api.call('GET /api/topics', {})).total,
        size / PARTITIONS_OF_TOPIC,
      ),
      'cluster page': await cold(async () => (await api.call('GET /api/cluster', {})).partitions.total, size),
      'sample for the charts': await cold(
        async () => (await api.call('GET /api/history', {})).samples.length,
        1,
      ),
      'groups of a topic': await cold(
        async () => (await api.call('GET /api/topic-groups', { topic: 'topic-0' })).total,
        PARTITIONS_OF_TOPIC,
      ),
    };
  } finally {
    child.kill('SIGTERM');
    await result;
  }
}

export const webConsole: PartCase = {
  name: 'console',
  about: 'odradek console beside a broker with 10,000 groups and 10,000 partitions',
  figures: {
    listens: { unit: 'ms', better: 'less', barValue: 1_000 },
    'idle memory': { unit: 'MB', better: 'less', barValue: 100 },
    'first page': { unit: 'kB', better: 'less', barValue: 150 },
    'first groups': { unit: 'ms', better: 'less', barValue: 1_000 },
    'first topics': { unit: 'ms', better: 'less', barValue: 1_000 },
    'cluster page': { unit: 'ms', better: 'less', barValue: 1_000 },
    'sample for the charts': { unit: 'ms', better: 'less' },
    'groups of a topic': { unit: 'ms', better: 'less' },
  },
  async runPart(scale) {
    const size = SIZE * scale.share;
    const folder = temporaryFolder('bench-console');
    const broker = await BrokerProcess.create(odradek(), { workDirectory: folder.path });
    try {
      await broker.start();
      const topics = Array.from({ length: size / PARTITIONS_OF_TOPIC }, (_, index) => `topic-${index}`);
      await createServingTopics(broker.port, topics, PARTITIONS_OF_TOPIC);
      await makeGroups(broker.port, size, topics);
      return await measure(broker.bootstrap, size, scale.settleMs);
    } finally {
      await broker.dispose();
      folder.remove();
    }
  },
};
