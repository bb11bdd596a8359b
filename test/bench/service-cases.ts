import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { cost, type FigureInfo, type Figures, percentiles, type Scale, type WarmCase } from './bench-case.ts';
import { RelayFloor } from './relay-floor.ts';
import {
  type Phase,
  type Schedule,
  type Services,
  scheduleOf,
  serviceClients,
  steadySchedule,
} from './service-load.ts';
import type { Setup, WarmBrokers } from './warm-brokers.ts';

const TOPICS = 20;
const PARTITIONS = 12;
const RATES = [100, 500] as const;

/** Each producer writes to two topics, each group reads four, and so each record goes to two groups. */
const SMALL_SERVICES: Services = {
  producers: TOPICS,
  lingerMs: 5,
  groups: Array.from({ length: TOPICS / 2 }, (_, group) => ({
    topics: [0, 1, 2, 3].map(at => (2 * group + at) % TOPICS),
    members: 2,
  })),
};

/** Records come independently of each other, as from many users. The schedule is the same in every run. */
function everydaySchedule(scale: Scale, isWarmUp = false): Schedule {
  // The first phase opens the connections of the producers. A warm-up stays longer at that rate, where compilers see more.
  const phases: Phase[] = [
    [(isWarmUp ? 4 : 1) * scale.roundSeconds, RATES[1]],
    ...RATES.map((rate): Phase => [5 * scale.roundSeconds, rate]),
  ];
  let state = 1;
  const draw = (): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
  return scheduleOf(phases, (afterUs, rate) => {
    const producer = Math.floor(draw() * TOPICS);
    return [
      afterUs - (Math.log(1 - draw()) * 1e6) / rate,
      producer,
      (producer + Math.round(draw())) % TOPICS,
    ];
  });
}

export const everyday: WarmCase = {
  name: 'everyday',
  about: 'three brokers with TLS, 240 partitions, 20 producers and 10 groups; 100 and 500 records a second',
  // The delay lets both members of a group join in one rebalance.
  setup: { nodes: 3, hasTls: true, properties: { 'group.initial.rebalance.delay.ms': '500' } },
  warmsUntilCpuSettles: true,
  figures: Object.fromEntries([
    ...RATES.flatMap((rate): [string, FigureInfo][] => [
      [`CPU at ${rate} records/s`, { ...cost('% of a core'), barFloor: 1.5 }],
      [`median at ${rate} records/s`, cost('ms')],
      [`p99 at ${rate} records/s`, cost('ms')],
    ]),
    ['resident memory', cost('MB')],
  ]),
  async prepare(brokers, scale) {
    const topics = await brokers.createTopics(TOPICS, { partitions: PARTITIONS });
    const run = await serviceClients(brokers, SMALL_SERVICES);
    return async warmUpSecondsLeft => {
      const results = await run(topics, everydaySchedule(scale, warmUpSecondsLeft !== undefined));
      const figures: Figures = { 'resident memory': brokers.residentMb() };
      for (const [phase, rate] of RATES.entries()) {
        const { cpu, endToEndMs } = results[phase]!;
        figures[`CPU at ${rate} records/s`] = cpu;
        [figures[`median at ${rate} records/s`], figures[`p99 at ${rate} records/s`]] = percentiles(
          endToEndMs,
          [0.5, 0.99],
        );
      }
      return figures;
    };
  },
  async prepareFloor(scale, atEnd) {
    const floor = await RelayFloor.start(TOPICS, PARTITIONS, atEnd);
    if (scale.name === 'full') await floor.run(SMALL_SERVICES, everydaySchedule(scale, true));
    return async () => {
      const cpus = await floor.run(SMALL_SERVICES, everydaySchedule(scale));
      const figures = Object.fromEntries(
        RATES.map((rate, phase) => [`CPU at ${rate} records/s`, cpus[phase]!]),
      );
      return { ...figures, 'resident memory': floor.residentMb() };
    };
  },
};

const FIRST_SEGMENT = '00000000000000000000.log';
const BUSY_TOPIC = {
  partitions: 12,
  configs: { 'retention.ms': '40000', 'segment.bytes': `${2 * 2 ** 20}` },
};
const BUSY_LOADS = {
  full: { rate: 10_000, warmUpSeconds: 60, lagMs: 10_000 },
  quick: { rate: 1_000, warmUpSeconds: 1, lagMs: 500 },
};

export const BUSY_CLUSTER: Setup = {
  nodes: 3,
  hasTls: true,
  properties: { 'log.retention.check.interval.ms': '5000' },
};

/** Throws unless every replica of the topic has deleted its first segment. */
export function checkRetention(brokers: WarmBrokers, topic: string): void {
  const kept = brokers.partitionFolders(topic).find(folder => existsSync(join(folder, FIRST_SEGMENT)));
  if (kept) throw new Error(`retention has deleted nothing in ${kept}`);
}

export const production: WarmCase = {
  name: 'production',
  about: 'three brokers with TLS, 10,000 records a second, two consumer groups, retention',
  setup: BUSY_CLUSTER,
  isSustained: true,
  // Each round also begins with its own warm-up, in which the lag builds up and retention starts.
  warmUpSeconds: 90,
  figures: {
    'broker CPU': cost('% of a core', 0.5),
    'produce p99': cost('ms', 1),
    'produce p99.9': cost('ms', 1),
    'end-to-end p99': cost('ms', 1),
    'end-to-end p99.9': cost('ms', 1),
    'resident memory': cost('MB'),
    'client CPU': { unit: '% of a core' },
  },
  async prepare(brokers, scale) {
    const { rate, warmUpSeconds, lagMs } = BUSY_LOADS[scale.name];
    const groups = [0, lagMs].map(lagMs => ({ topics: [0], members: 1, lagMs }));
    const services = { producers: 2, lingerMs: 20, groups };
    const run = await serviceClients(brokers, services);
    const schedule = steadySchedule(services, rate, [warmUpSeconds, scale.sustainedSeconds]);
    return () =>
      brokers.withTopic(BUSY_TOPIC, async topic => {
        const { cpu, clientCpu, produceMs, endToEndMs } = (await run([topic], schedule))[0]!;
        if (scale.name === 'full') checkRetention(brokers, topic);
        const figures: Figures = {
          'broker CPU': cpu,
          'client CPU': clientCpu,
          'resident memory': brokers.residentMb(),
        };
        [figures['produce p99'], figures['produce p99.9']] = percentiles(produceMs, [0.99, 0.999]);
        [figures['end-to-end p99'], figures['end-to-end p99.9']] = percentiles(endToEndMs, [0.99, 0.999]);
        return figures;
      });
  },
};
