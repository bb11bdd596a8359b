import { cost, percentiles, type WarmCase } from './bench-case.ts';
import { type Phase, type Services, scheduleOf, serviceClients } from './service-load.ts';

const RATE = 200;
/** Compilers see more requests at this rate, and finish sooner. */
const WARM_UP_RATE = 2_000;
const SERVICES: Services = {
  producers: 1,
  lingerMs: 0,
  valueBytes: 100,
  groups: [{ topics: [0], members: 1 }],
};

function latencyCase(nodes: 1 | 3, about: string): WarmCase {
  const hasTargets = nodes === 3;
  return {
    name: `latency-${nodes}`,
    about: `${RATE} single records a second with TLS, ${about}`,
    setup: { nodes, hasTls: true },
    warmsUntilCpuSettles: true,
    figures: {
      'broker CPU': cost('% of a core'),
      median: { ...cost('ms'), ...(hasTargets && { barValue: 2, barRatio: 0.5, needsOneBar: true }) },
      p99: cost('ms'),
      'p99.9': cost('ms'),
      'p99.9 by the median': { ...cost('times'), ...(hasTargets && { barValue: 5 }) },
      'client CPU': { unit: '% of a core' },
    },
    async prepare(brokers, scale) {
      const topic = await brokers.createTopic({ partitions: 1 });
      const run = await serviceClients(brokers, SERVICES);
      const { roundSeconds } = scale;
      const warmUp: Phase[] = [
        [7.5 * roundSeconds, WARM_UP_RATE],
        [7.5 * roundSeconds, RATE],
      ];
      const measured: Phase[] = [
        [2 * roundSeconds, RATE],
        [15 * roundSeconds, RATE],
      ];
      return async warmUpSecondsLeft => {
        const phases = warmUpSecondsLeft === undefined ? measured : warmUp;
        const schedule = scheduleOf(phases, (afterUs, rate) => [afterUs + 1e6 / rate, 0, 0]);
        const { cpu, clientCpu, endToEndMs } = (await run([topic], schedule))[0]!;
        const [median, p99, tail] = percentiles(endToEndMs, [0.5, 0.99, 0.999]);
        return {
          'broker CPU': cpu,
          median,
          p99,
          'p99.9': tail,
          'p99.9 by the median': tail / median,
          'client CPU': clientCpu,
        };
      };
    },
  };
}

export const LATENCY_CASES: readonly WarmCase[] = [
  latencyCase(1, 'one replica'),
  latencyCase(3, 'three replicas'),
];
