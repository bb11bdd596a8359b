import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { waitForLeaders } from '../../support/wire/serving-topics.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { type OldTopic, writeOldTopic } from '../../support/old-cluster/old-broker.ts';
import { TURN_MAX_MS } from '../../support/loop-probe/turn-bound.ts';
import type { LoadFigures } from '../../support/loop-probe/loop-probe.ts';
import { ApiBroker, APIS, apiNamed, errorsOf } from './every-api.ts';
import {
  largeRequest,
  names,
  PARTITION_COUNT,
  type Topic,
  type Values,
} from '../../support/wire/large-requests.ts';
import { CASES, type Cluster } from './ten-times-cases.ts';

/*
 * Sends the same request of every API to two restarted brokers. The second has ten times the segments, each ten times
 * as long, and ten times the other partitions and committed offsets. A request must cost about the same on both. Work
 * on the whole broker may grow, but must keep its turns short. `FIGURES=1` prints what is measured.
 */

const OLD_TOPICS = names('topic', 3);
const SEGMENTS = 4;
/** The first look-up by time after a start reads the last index page of each earlier segment, here half of all. */
const DATING_MIB = (OLD_TOPICS.length * PARTITION_COUNT * 5 * SEGMENTS * 4096) / 2 ** 20;
const READ_BYTES = 16 * 1024;
/** Longer than the period of the high watermarks' checkpoint. */
const IDLE_MS = 6_000;
/** They list and read all files of a topic, so they count as work on the whole broker. */
const SEARCHES = ['FindKey'];

interface Costs {
  readonly ofRequests: Map<string, LoadFigures>;
  readonly ofWholeBroker: Map<string, LoadFigures>;
}

/** The values with which requests reach into the middle of the old records. */
function intoTheMiddle({ baseOffsets, timestampOf }: OldTopic): Readonly<Record<string, Values>> {
  const offset = baseOffsets[baseOffsets.length >> 1]! + 1;
  return {
    Fetch: { fetchOffset: offset, partitionMaxBytes: READ_BYTES, isolationLevel: 1 },
    ListOffsets: { timestamp: timestampOf(offset) },
    OffsetForLeaderEpoch: { leaderEpoch: 0 },
    AlterShareGroupOffsets: { startOffset: offset },
    ShareFetch: { maxBytes: READ_BYTES },
    ReadReplica: { offset, maxBytes: READ_BYTES },
    DeleteRecords: { offset },
  };
}

/** A restart has raised the epochs of the partitions above those in the case. */
const ERRORS_AFTER_RESTART: Readonly<Record<string, string>> = { AlterPartition: 'FENCED_LEADER_EPOCH' };

async function askAbout(
  node: ApiBroker,
  name: string,
  topics: readonly Topic[],
  values: Values = {},
): Promise<Values> {
  const { request, maxVersion } = apiNamed(name);
  return node.askUntilServed(name, largeRequest(request, maxVersion, topics, values));
}

async function restartOld(node: ApiBroker, scale: number): Promise<OldTopic> {
  const { broker } = node.watch;
  await broker.stop();
  const shape = {
    partitions: PARTITION_COUNT,
    closedSegments: SEGMENTS * scale,
    segmentBytes: scale * 2 ** 25,
    activeBytes: scale * 2 ** 24,
    wholeBytes: 0,
    edgeBytes: 16 * READ_BYTES,
  };
  const olds = OLD_TOPICS.map(topic => writeOldTopic([broker.dataDirectory], { ...shape, topic }));
  await broker.start();
  await node.connect();
  await waitForLeaders(broker.port, OLD_TOPICS, PARTITION_COUNT);
  return olds[0]!;
}

function loadsOfWholeBroker(
  node: ApiBroker,
  { brokerEpoch }: Cluster,
  others: readonly Topic[],
  metricsPort: number,
) {
  return {
    'periodic work': () => sleep(IDLE_MS),
    'a scrape': async () => {
      const page = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
      expect(page.includes(`topic="${others.at(-1)!.name}"`)).toBe(true);
    },
    'Metadata of all topics': () => node.askUntilServed('Metadata', { topics: null }),
    'Metadata of all topics by name': () => askAbout(node, 'Metadata', others),
    'DescribeLogDirs of all topics': () => node.askUntilServed('DescribeLogDirs', { topics: null }),
    'ListOffsets of all topics': () => askAbout(node, 'ListOffsets', others, { timestamp: 1 }),
    'OffsetForLeaderEpoch of all topics': () => askAbout(node, 'OffsetForLeaderEpoch', others),
    'a change of all leaders, and the loading of all offsets': async () => {
      const heartbeat = { brokerId: 1, brokerEpoch, currentMetadataOffset: brokerEpoch, wantFence: true };
      expect(await node.ask('BrokerHeartbeat', heartbeat, node.controller)).toMatchObject({ isFenced: true });
      await node.askUntilServed('Metadata', { topics: null });
      await askAbout(node, 'OffsetFetch', others.slice(-1), { groupId: 'wide-0', memberId: null });
    },
    'the creation and deletion of one large topic': async () => {
      await node.createTopics(['large'], 3 * others.length);
      await node.askUntilServed('DescribeLogDirs', { topics: [] });
      await node.askUntilServed('DeleteTopics', { topics: [{ name: 'large' }], timeoutMs: 60_000 });
      await node.askUntilServed('DescribeLogDirs', { topics: [] });
    },
  };
}

async function costsAt(scale: number): Promise<Costs> {
  const costs: Costs = { ofRequests: new Map(), ofWholeBroker: new Map() };
  const metricsPort = await freePort();
  const node = await ApiBroker.start('full-broker', {
    'metrics.listener': `127.0.0.1:${metricsPort}`,
    'offsets.topic.num.partitions': '1',
    // The scrubber would take the holes of the segments for corruption.
    'healing.scrub.enable': 'false',
  });
  const measure = async (kind: keyof Costs, label: string, load: () => Promise<unknown>) =>
    costs[kind].set(label, await node.measure(`${label} x${scale}`, load));
  try {
    const topics = await node.createTopics(OLD_TOPICS);
    const middle = intoTheMiddle(await restartOld(node, scale));
    const cluster = await node.prepareCluster(topics);
    const others = await node.createTopics(names('other', 100 * scale));
    for (const groupId of names('wide', 10)) await askAbout(node, 'OffsetCommit', others, { groupId });
    for (const { api, label, isOfController } of APIS) {
      const { values, errors = [] } = CASES[label] ?? {};
      const body = largeRequest(api.request, api.maxVersion, topics, {
        ...values?.(cluster),
        ...middle[label],
      });
      await measure(SEARCHES.includes(label) ? 'ofWholeBroker' : 'ofRequests', label, async () => {
        const answer = await node.ask(api, body, isOfController ? node.controller : node.admin);
        const expected = [...errors, ERRORS_AFTER_RESTART[label]];
        expect
          .soft(
            errorsOf(answer).filter(error => !expected.includes(error)),
            label,
          )
          .toEqual([]);
      });
    }
    for (const [label, load] of Object.entries(loadsOfWholeBroker(node, cluster, others, metricsPort)))
      await measure('ofWholeBroker', label, load);
    await measure('ofWholeBroker', 'a stop', () => node.watch.broker.stop());
  } finally {
    await node.dispose();
  }
  return costs;
}

test('no request costs more on a broker of ten times the size, and all turns stay short', {
  timeout: 600_000,
}, async () => {
  const [small, large] = [await costsAt(1), await costsAt(10)];
  for (const [label, figures] of large.ofRequests) {
    const { readMiB, cpuMs, peakGrowthMiB } = small.ofRequests.get(label)!;
    const datingMiB = label === 'ListOffsets' ? DATING_MIB : 0;
    // The margins allow for a checkpoint or a garbage collection during the request.
    expect.soft(figures.readMiB, `${label}: MiB read`).toBeLessThan(2 * readMiB + 1 + datingMiB);
    expect.soft(figures.cpuMs, `${label}: CPU ms`).toBeLessThan(3 * cpuMs + 200);
    expect.soft(figures.peakGrowthMiB, `${label}: MiB of memory`).toBeLessThan(peakGrowthMiB + 50);
  }
  for (const [label, { longestTurnMs }] of [...large.ofRequests, ...large.ofWholeBroker])
    expect.soft(longestTurnMs, `${label}: the longest turn`).toBeLessThan(TURN_MAX_MS);
});
