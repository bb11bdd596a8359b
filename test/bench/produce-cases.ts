import type { FigureInfo, Scale, WarmCase, WarmRound } from './bench-case.ts';
import { CLIENTS, type Codec, clientBatches, plainBatches } from './client-batches.ts';
import { proveFloor } from './floor-proof.ts';
import { Load, type LoadResult, produceRequests, type Sender } from './load.ts';
import { type LoadTarget, ONE_BROKER, type Setup, THREE_BROKERS, type TopicShape } from './warm-brokers.ts';

/** Loads of prebuilt Produce requests with acks=all. The broker sets their rate, not the client. */

/** Requests in flight on each connection: the default of the Java producer. */
export const WINDOW = 5;

/** Targets beyond Apache Kafka's rate, which every load should reach. `cpu` and `p99` are ratios to Apache Kafka. */
interface Bars {
  readonly cpu?: number;
  readonly p99?: number;
  /** The ratio of the CPU time to the floor's. */
  readonly floor?: number;
}

interface ProduceShape extends TopicShape {
  readonly setup?: Setup;
  readonly isSustained?: boolean;
  /** To each leader. */
  readonly connections: number;
  /** Default 1. A leader with fewer partitions gets requests for all of them. */
  readonly partitionsPerRequest?: number;
  batches(): Buffer[] | Promise<Buffer[]>;
}

/** The connections of a shape. They take the partitions of each leader in turn. */
export async function sendersTo(brokers: LoadTarget, topic: string, shape: ProduceShape): Promise<Sender[]> {
  const batches = await shape.batches();
  const leaders = await brokers.partitionsByLeader(topic, shape.partitions);
  return leaders.flatMap(([port, all]) => {
    const width = Math.min(all.length, shape.partitionsPerRequest ?? 1);
    return Array.from({ length: shape.connections }, (_, connection) => {
      const partitions = Array.from(
        { length: width },
        (_, place) => all[(connection * width + place) % all.length]!,
      );
      const requests = produceRequests(topic, partitions, batches);
      return { port: brokers.tls?.port ?? port, hasTls: brokers.tls !== undefined, requests };
    });
  });
}

/** Runs a load until it is steady: the first requests of a round open connections and files. */
export async function leadIn(load: Load, scale: Scale): Promise<void> {
  for (let turn = 0; turn < 200; turn++) {
    if ((await load.run(scale.roundSeconds / 10)).requests > 0 && turn > 0) return;
  }
  throw new Error('the broker does not answer');
}

/** Measures one round of a load and stops the load. */
export async function measure(
  brokers: LoadTarget,
  load: Load,
  scale: Scale,
  seconds = scale.roundSeconds,
): Promise<[result: LoadResult, cpuSeconds: number]> {
  try {
    await leadIn(load, scale);
    return await brokers.withCpu(() => load.run(seconds));
  } finally {
    await load.stop();
  }
}

/** A figure of which less is better. */
export function cost(unit: string, barRatio?: number): FigureInfo {
  return { unit, better: 'less', ...(barRatio === undefined ? {} : { barRatio }) };
}

function produceRound(target: LoadTarget, shape: ProduceShape, scale: Scale): WarmRound {
  return isWarmUp =>
    target.withTopic(shape, async topic => {
      const load = Load.produce(await sendersTo(target, topic, shape), WINDOW);
      const duration = shape.isSustained && !isWarmUp ? scale.sustainedSeconds : scale.roundSeconds;
      const [{ requests, bytes, seconds, p99Ms }, cpu] = await measure(target, load, scale, duration);
      target.checkStored?.(load.acknowledgedBytes);
      return {
        rate: requests / seconds,
        'broker CPU': (cpu * 1e6) / requests,
        throughput: bytes / 1e6 / seconds,
        'latency p99': p99Ms,
        'resident memory': target.residentMb(),
      };
    });
}

function produceCase(name: string, about: string, shape: ProduceShape, bars: Bars): WarmCase {
  // The floor has no replicas, no TLS and no settings of topics, and it never syncs a file.
  const hasFloor = shape.setup === undefined && shape.configs === undefined && !shape.isSustained;
  return {
    name,
    about,
    setup: shape.setup ?? ONE_BROKER,
    isSustained: shape.isSustained === true,
    figures: {
      rate: { unit: 'requests/s', better: 'more', barRatio: 1 },
      'broker CPU': { ...cost('µs/request', bars.cpu), ...(bars.floor && { barFloor: bars.floor }) },
      throughput: { unit: 'MB/s as sent', better: 'more' },
      'latency p99': cost('ms', bars.p99),
      'resident memory': cost('MB'),
    },
    prepare: (brokers, scale) => produceRound(brokers, shape, scale),
    ...(hasFloor && {
      async prepareFloor(floor, scale) {
        await proveFloor(floor, (await shape.batches())[0]!);
        return produceRound(floor, shape, scale);
      },
    }),
  };
}

const FOUR = { partitions: 4, connections: 4 } as const;
export const UNCOMPRESSED: ProduceShape = { ...FOUR, batches: () => plainBatches('small') };
const WIDE: ProduceShape = {
  partitions: 200,
  partitionsPerRequest: 50,
  connections: 8,
  batches: () => plainBatches('four'),
};
const SIZES = { small: '160 × 100 B', large: '500 × 1 KB' } as const;

export const REQUEST_CASES: readonly WarmCase[] = [
  produceCase('raw-produce', `uncompressed, ${SIZES.small}`, UNCOMPRESSED, {
    cpu: 0.3,
    p99: 0.3,
    floor: 1.5,
  }),
  produceCase(
    'wide-requests',
    '50 partitions a request, 4 × 100 B each, 200 partitions, 8 connections',
    WIDE,
    { cpu: 0.5, floor: 2 },
  ),
  produceCase(
    'single-records',
    'one record of 100 B a request, 64 partitions and connections',
    { partitions: 64, connections: 64, batches: () => plainBatches('one') },
    { cpu: 0.5, floor: 2 },
  ),
];

export const SUSTAINED_CASES: readonly WarmCase[] = [
  produceCase(
    'sustained-produce',
    'the load of raw-produce for 35 s',
    { ...UNCOMPRESSED, isSustained: true },
    {},
  ),
  produceCase('sustained-wide', 'the load of wide-requests for 35 s', { ...WIDE, isSustained: true }, {}),
];

function codecCases(codec: Codec, size: keyof typeof SIZES, bars: Bars): WarmCase[] {
  return CLIENTS.map(client =>
    produceCase(
      `${codec}-${size}-${client}`,
      `${codec} from ${client}, ${SIZES[size]}`,
      { ...FOUR, batches: () => clientBatches(client, codec, size) },
      { ...bars, floor: 1.5 },
    ),
  );
}

export const CODEC_CASES: readonly WarmCase[] = [
  ...codecCases('lz4', 'small', { cpu: 0.5 }),
  ...codecCases('lz4', 'large', { cpu: 0.6 }),
  ...codecCases('zstd', 'small', { cpu: 0.6 }),
  ...codecCases('zstd', 'large', { cpu: 0.6 }),
  ...codecCases('gzip', 'small', { cpu: 0.6 }),
  ...codecCases('gzip', 'large', { cpu: 0.6 }),
  ...codecCases('snappy', 'small', { cpu: 0.45 }),
  produceCase(
    'recompress',
    `lz4 from franz-go into a topic with compression.type=zstd, ${SIZES.small}`,
    {
      ...FOUR,
      configs: { 'compression.type': 'zstd' },
      batches: () => clientBatches('franz-go', 'lz4', 'small'),
    },
    { cpu: 0.8 },
  ),
];

export const keyedOnCluster: WarmCase = produceCase(
  'cluster-keyed',
  'keyed lz4 from java over 100 partitions with 3 replicas; a request has 40 × 200 B for each partition of its leader',
  {
    setup: THREE_BROKERS,
    partitions: 100,
    partitionsPerRequest: 100,
    connections: 1,
    batches: () => clientBatches('java', 'lz4', 'keyed'),
  },
  { cpu: 1 },
);

export const TLS_BROKER: Setup = { nodes: 1, hasTls: true };

/** The load needs little CPU for its side of TLS, where a Java client needs more than the broker. */
export const rawProduceOverTls: WarmCase = produceCase(
  'tls-raw-produce',
  `uncompressed, ${SIZES.small}, over TLS`,
  { ...UNCOMPRESSED, setup: TLS_BROKER },
  { cpu: 0.6, p99: 1 },
);
