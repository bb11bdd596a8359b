import { expect, test, vi } from 'vitest';
import { BrokerProcess } from '../../support/broker-process.ts';
import { freePort } from '../../support/free-ports.ts';
import {
  launchOf,
  NEIGHBOURS,
  type TargetName,
  targetName,
  temporaryFolder,
} from '../../support/broker-target.ts';
import {
  type BrokerContents,
  clientOf,
  COMMITTED_OFFSET,
  FILLED_TOPIC,
  fillBroker,
  produceBatches,
  readContents,
} from '../../support/stored-data/fill-broker.ts';

const BATCHES = 12;

/** Two kinds of broker that take turns on one data directory, with the same ports and the same config. */
async function turnsOnOneDirectory(first: TargetName, second: TargetName, release: string) {
  const folder = temporaryFolder('exchange');
  const ports = { port: await freePort(), controllerPort: await freePort() };
  // Few partitions, so that a start loads quickly.
  const properties = { 'offsets.topic.num.partitions': '4' };
  const dataDirectory = `${folder.path}/data`;
  const create = async (name: TargetName, turn: string) =>
    BrokerProcess.create(await launchOf(name, release), {
      workDirectory: `${folder.path}/${turn}`,
      dataDirectory,
      properties,
      ...ports,
    });
  return {
    first: await create(first, 'first'),
    second: await create(second, 'second'),
    remove: folder.remove,
  };
}

function expectFilled(contents: BrokerContents, batches: number): void {
  expect(contents.topics).toEqual([FILLED_TOPIC]);
  expect(contents.ends).toEqual([batches * 10, batches * 10, batches * 10]);
  expect(contents.committed).toEqual([COMMITTED_OFFSET, COMMITTED_OFFSET, COMMITTED_OFFSET]);
  expect(contents.retentionMs).toBe('86400000');
}

/** Every neighbour in both orders; the newest with both ends. */
const EXCHANGES = NEIGHBOURS.flatMap(({ neighbour, release }, index) => {
  const there = { first: neighbour, second: targetName(), release } as const;
  const back = { first: targetName(), second: neighbour, release } as const;
  const both = [there, back].flatMap(each => [
    { ...each, end: 'stop' as const },
    { ...each, end: 'kill' as const },
  ]);
  return index === 0
    ? both
    : [
        { ...there, end: 'kill' as const },
        { ...back, end: 'stop' as const },
      ];
});

// While one waits for its clients, the broker of another starts.
vi.setConfig({ maxConcurrency: 3 });

test.concurrent.each(EXCHANGES)(
  '$second finds topics, records and committed offsets on a directory that $first wrote, after $end',
  async ({ first, second, release, end }) => {
    const turns = await turnsOnOneDirectory(first, second, release);
    try {
      await turns.first.start();
      await fillBroker(turns.first, 'first', BATCHES);
      const written = await readContents(turns.first);
      expectFilled(written, BATCHES);
      await turns.first[end]();

      await turns.second.start();
      expect(await readContents(turns.second)).toEqual(written);
      await produceBatches(clientOf(turns.second), 'second', BATCHES);
      const grown = await readContents(turns.second);
      expectFilled(grown, 2 * BATCHES);
      await turns.second[end]();

      await turns.first.start();
      expect(await readContents(turns.first)).toEqual(grown);
    } finally {
      await turns.first.dispose();
      await turns.second.dispose();
      turns.remove();
    }
  },
);
