import { installSystemPackages } from '../support/clients/client-tools.ts';
import { cost, percentiles, type WarmCase } from './bench-case.ts';
import { BUSY_SERVICES } from './capacity-case.ts';
import { serviceClients, steadySchedule } from './service-load.ts';
import { connectionsTo, type SocketCounters, type Traffic, trafficBetween } from './socket-traffic.ts';

/** The cost of dividing three hosts among more brokers: each case has the same clients, partitions and rate. */

const PARTITIONS = 48;
const RATES = { full: 2_000, quick: 200 };
/** Twelve brokers must not fill two cores, or their requests would grow because they wait. */
const SERVICES = { ...BUSY_SERVICES, producers: 2, lingerMs: 100 };

const kbOfEach = ({ bytes, requests }: Traffic): number => bytes / 1000 / requests;

function brokerCountCase(nodes: 3 | 6 | 12): WarmCase {
  return {
    name: `brokers-${nodes}`,
    about: `${nodes} brokers on three hosts`,
    setup: { nodes, hasTls: true, properties: { 'group.initial.rebalance.delay.ms': '500' } },
    isAboutOdradek: true,
    // Each of more brokers gets fewer requests, so its compiler needs longer.
    warmUpSeconds: 60 + 15 * nodes,
    figures: {
      'CPU for each MB': cost('ms'),
      'broker CPU': cost('% of a core'),
      'client CPU': { unit: '% of a core' },
      'end-to-end p99': cost('ms'),
      'from clients': { unit: 'connections' },
      'between brokers': { unit: 'connections' },
      requests: { unit: '1/s' },
      'Produce request': { unit: 'KB' },
      'answer to a follower': { unit: 'KB' },
      'answer to a consumer': { unit: 'KB' },
      'resident memory of all': cost('MB'),
    },
    async prepare(brokers, scale) {
      await installSystemPackages('iproute2');
      const topic = await brokers.createTopic({ partitions: PARTITIONS });
      const run = await serviceClients(brokers, SERVICES);
      const schedule = steadySchedule(SERVICES, RATES[scale.name], [3, 10 * scale.roundSeconds]);
      return async () => {
        const looks: Promise<SocketCounters[]>[] = [];
        const results = await run([topic], schedule, () => looks.push(connectionsTo(brokers.tls!.ports)));
        const { cpu, clientCpu, seconds, endToEndMs } = results[0]!;
        const [before, after] = await Promise.all(looks);
        const ofBrokers = after!.filter(({ pid }) => brokers.pids.includes(pid));
        const ofClients = after!.filter(socket => !ofBrokers.includes(socket));
        const { writes, reads } = trafficBetween(before!, ofClients);
        const copies = trafficBetween(before!, ofBrokers).reads;
        if ([writes, reads, copies].some(({ requests }) => requests === 0))
          throw new Error('`ss` does not show the connections of all producers, consumers and followers');
        const producedMb = (endToEndMs.length * SERVICES.valueBytes) / 1e6;
        return {
          'CPU for each MB': ((cpu / 100) * seconds * 1000) / producedMb,
          'broker CPU': cpu,
          'client CPU': clientCpu,
          'end-to-end p99': percentiles(endToEndMs, [0.99])[0],
          'from clients': ofClients.length,
          'between brokers': ofBrokers.length,
          requests: (writes.requests + reads.requests + copies.requests) / seconds,
          'Produce request': kbOfEach(writes),
          'answer to a follower': kbOfEach(copies),
          'answer to a consumer': kbOfEach(reads),
          'resident memory of all': nodes * brokers.residentMb(),
        };
      };
    },
  };
}

export const BROKER_COUNT_CASES: readonly WarmCase[] = ([3, 6, 12] as const).map(brokerCountCase);
