import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BrokerProcess } from '../support/processes/broker-process.ts';
import { segmentFiles } from '../support/logs/log-directory-files.ts';
import { makeOld, OLD_SHAPE, type OldShape, writeOldTopic } from '../support/old-cluster/old-broker.ts';
import { TURN_MAX_MS } from '../support/loop-probe/turn-bound.ts';
import { writeBack } from '../support/volume/write-back.ts';
import {
  type BenchCase,
  cost,
  type FigureInfo,
  type Figures,
  type Scale,
  timed,
  type WarmCase,
} from './bench-case.ts';
import { createServingTopics, setTopicConfig, waitForLeaders } from '../support/wire/serving-topics.ts';
import { readIntoCache } from './fetch-cases.ts';
import { OLD_LOADS, OldBrokerLoads, type OldLoad } from './old-broker-loads.ts';
import { SlowConsumer } from './slow-consumer.ts';
import type { Setup } from './warm-brokers.ts';

/** Whether speed and memory depend on the amount of stored data. */

const MB = 1e6;
const MIB = 2 ** 20;
const EARLIEST = -2;
const SLOW_CONSUMERS = 100;
const PATIENCE_MS = 180_000;
const LOADS = Object.keys(OLD_LOADS) as OldLoad[];

/** Gives their defaults back to the keys that warm brokers change. */
const DEFAULT_BROKER: Setup = {
  nodes: 1,
  properties: { 'log.segment.delete.delay.ms': '60000', 'log.initial.task.delay.ms': '30000' },
};

function shapeAt(scale: Scale): OldShape {
  const small = { partitions: 4, segmentBytes: 16 * MIB, activeBytes: 8 * MIB, wholeBytes: 32 * MIB };
  return { ...OLD_SHAPE, abortsPerSegment: 64, ...(scale.name === 'quick' && small) };
}

const atMost = (barValue: number, unit: string): FigureInfo => ({ unit, better: 'less', barValue });

export const oldRequests: WarmCase = {
  name: 'old-requests',
  about: 'broker CPU with 2.4 TB in 400 partitions',
  setup: DEFAULT_BROKER,
  warmUpSeconds: 15,
  figures: OLD_LOADS,
  async prepare(brokers, scale, atEnd) {
    const broker = brokers.nodes[0]!;
    const loads = await OldBrokerLoads.open(broker, await makeOld(broker, shapeAt(scale)));
    atEnd(() => loads.close());
    return async () => {
      await writeBack(brokers.folder.path);
      await readIntoCache(wholeSegments(loads));
      const figures: Figures = {};
      for (const load of LOADS) figures[load] = await loads.cpuOf(load, scale.roundSeconds / 4);
      checkLog(broker);
      return figures;
    };
  },
};

export const oldRestart: BenchCase = {
  name: 'old-restart',
  about: '2.4 TB in 400 partitions, after a clean stop',
  looksAtTurns: true,
  properties: {
    'log.retention.check.interval.ms': '1000',
    'log.initial.task.delay.ms': '1000',
    'log.segment.delete.delay.ms': '100',
  },
  figures: {
    'clean start': atMost(3000, 'ms'),
    'resident memory, idle': atMost(300, 'MB'),
    'longest turn, idle and first requests': atMost(TURN_MAX_MS, 'ms'),
    'peak resident memory, 100 slow consumers': atMost(600, 'MB'),
    'the same without mapped files': cost('MB'),
    'slow consumers that are served': { unit: 'of 100', better: 'more' },
    'longest turn, slow consumers': atMost(TURN_MAX_MS, 'ms'),
    'broker CPU, cut in retention': cost('s'),
    'longest turn, cut in retention': atMost(TURN_MAX_MS, 'ms'),
  },
  async run({ broker, scale, longestTurnOf }) {
    const shape = shapeAt(scale);
    await createServingTopics(broker.port, [shape.topic], shape.partitions);
    await broker.stop();
    const old = writeOldTopic([broker.dataDirectory], shape);
    await writeBack(broker.dataDirectory);
    const figures: Figures = {};
    figures['clean start'] = await timed(async () => {
      await broker.start();
      await waitForLeaders(broker.port, [old.topic], old.partitions);
    });
    const loads = await OldBrokerLoads.open(broker, old);
    try {
      figures['longest turn, idle and first requests'] = await longestTurnOf(async () => {
        await sleep(scale.settleMs);
        figures['resident memory, idle'] = broker.residentBytes() / MB;
        for (const load of LOADS) await loads.cpuOf(load, 0);
      });
      figures['longest turn, slow consumers'] = await longestTurnOf(async () => {
        Object.assign(figures, await consumeSlowly(loads, scale.settleMs));
      });
      const cpuBefore = broker.cpuSeconds();
      figures['longest turn, cut in retention'] = await longestTurnOf(() => cutRetention(loads));
      figures['broker CPU, cut in retention'] = broker.cpuSeconds() - cpuBefore;
    } finally {
      loads.close();
    }
    checkLog(broker);
    return figures;
  },
};

/** The paths of the segments that the loads read. All partitions share these files. */
function wholeSegments({ broker: { dataDirectory }, old }: OldBrokerLoads): string[] {
  return segmentFiles(dataDirectory, old.topic, 0)
    .filter(name => Number.parseInt(name, 10) < old.wholeEndOffset)
    .map(name => join(dataDirectory, `${old.topic}-0`, name));
}

/** Figures do not count if Odradek has logged an error or corruption, as when its scrubber has reached a hole. */
function checkLog({ logFile }: BrokerProcess): void {
  const line = /^.*("level":"error"|"healing":"(damage|repair)").*/m.exec(readFileSync(logFile, 'utf8'))?.[0];
  if (line !== undefined) throw new Error(`the old broker has logged a fault: ${line}`);
}

async function consumeSlowly(loads: OldBrokerLoads, forMs: number): Promise<Figures> {
  const { broker, groups, old } = loads;
  const consumers = Array.from(
    { length: SLOW_CONSUMERS },
    (_, at) => new SlowConsumer(broker.port, loads.laggingFetch(groups[at % groups.length]!).request),
  );
  try {
    let [peakBytes, peakOwnBytes] = [0, 0];
    for (const endMs = performance.now() + forMs; performance.now() < endMs; await sleep(20)) {
      peakBytes = Math.max(peakBytes, broker.residentBytes());
      peakOwnBytes = Math.max(peakOwnBytes, broker.residentBytes('RssAnon'));
    }
    if (consumers.some(each => each.hasLostConnection))
      throw new Error('a slow consumer lost its connection');
    return {
      'peak resident memory, 100 slow consumers': peakBytes / MB,
      'the same without mapped files': peakOwnBytes / MB,
      // A broker could save memory by answering nobody.
      'slow consumers that are served': consumers.filter(each => each.largestAnswerBytes > old.batchBytes)
        .length,
    };
  } finally {
    for (const consumer of consumers) consumer.close();
  }
}

/** Lowers the retention to an hour. Returns when only the active segments are left, for clients and on the disk. */
async function cutRetention(loads: OldBrokerLoads): Promise<void> {
  const { broker, old } = loads;
  const partitions = loads.groups.flat();
  await setTopicConfig(broker.port, old.topic, 'retention.ms', '3600000');
  const deadline = performance.now() + PATIENCE_MS;
  for (const partition of partitions) {
    const folder = join(broker.dataDirectory, `${old.topic}-${partition}`);
    while (readdirSync(folder).filter(name => name.includes('.log')).length > 1) {
      if (performance.now() > deadline)
        throw new Error(`retention does not delete the segments of ${folder}`);
      await sleep(20);
    }
  }
  const wrong = (await loads.offsets(partitions, () => EARLIEST)).find(
    start => start !== old.baseOffsets.at(-1),
  );
  if (wrong !== undefined) throw new Error(`a log starts at ${wrong}, not with its active segment`);
}
