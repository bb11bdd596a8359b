import { expect, test, vi } from 'vitest';
import { launchOf, NEIGHBOURS, targetName, temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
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

/** Few partitions, so that a start loads quickly. */
const PROPERTIES = { 'offsets.topic.num.partitions': '4' };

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
    const folder = temporaryFolder('exchange');
    const options = { workDirectory: folder.path, properties: PROPERTIES };
    const broker = await ClusterProcess.createSingle(await launchOf(first, release), options);
    try {
      await broker.start();
      await fillBroker(broker, 'first', BATCHES);
      const written = await readContents(broker);
      expectFilled(written, BATCHES);
      await broker[end]();

      broker.switchTo(await launchOf(second));
      await broker.start();
      expect(await readContents(broker)).toEqual(written);
      await produceBatches(clientOf(broker), 'second', BATCHES);
      const grown = await readContents(broker);
      expectFilled(grown, 2 * BATCHES);
      await broker[end]();

      broker.switchTo(await launchOf(first));
      await broker.start();
      expect(await readContents(broker)).toEqual(grown);
    } finally {
      await broker.dispose();
      folder.remove();
    }
  },
);
