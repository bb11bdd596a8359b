import { cost, type Scale, type WarmCase, type WarmRound } from './bench-case.ts';
import { type Codec, clientBatches, plainBatches } from './client-batches.ts';
import { provenFloor } from './floor-proof.ts';
import { Load, type LoadResult, produceRequests, type Sender } from './load.ts';
import { type LoadTarget, ONE_BROKER, type Setup, type TopicShape } from './warm-brokers.ts';

/** Loads of prebuilt Produce requests with acks=all. The broker sets their rate, not the client. */

/** Requests in flight on each connection: the default of the Java producer. */
export const WINDOW = 5;

/** A round ends early after this many bytes, so that a sustained one fits on the disk. */
const ROUND_BYTES_MAX = 25e9;

/** Targets. All but `floor` are ratios to Apache Kafka. */
interface Bars {
  /** Default 1. */
  readonly rate?: number;
  readonly cpu?: number;
  readonly p99?: number;
  /** The ratio of the CPU time to the floor's. */
  readonly floor?: number;
}

interface ProduceShape extends TopicShape {
  readonly setup?: Setup;
  readonly odradekProperties?: Readonly<Record<string, string>>;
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
  bytesMax?: number,
): Promise<[result: LoadResult, cpuSeconds: number]> {
  try {
    await leadIn(load, scale);
    return await brokers.withCpu(() => load.run(seconds, bytesMax));
  } finally {
    await load.stop();
  }
}

function produceRound(target: LoadTarget, shape: ProduceShape, scale: Scale): WarmRound {
  return warmUpSecondsLeft =>
    target.withTopic(shape, async topic => {
      const load = Load.produce(await sendersTo(target, topic, shape), WINDOW);
      const duration =
        shape.isSustained && warmUpSecondsLeft === undefined ? scale.sustainedSeconds : scale.roundSeconds;
      const [{ requests, bytes, seconds, p99Ms, generatorShare }, cpu] = await measure(
        target,
        load,
        scale,
        duration,
        ROUND_BYTES_MAX,
      );
      target.checkStored?.(load.acknowledgedBytes);
      return {
        rate: requests / seconds,
        'broker CPU': (cpu * 1e6) / requests,
        throughput: bytes / 1e6 / seconds,
        'latency p99': p99Ms,
        'resident memory': target.residentMb(),
        'load generator': 100 * generatorShare,
      };
    });
}

function produceCase(name: string, about: string, shape: ProduceShape, bars: Bars): WarmCase {
  // The floor has no replicas, no TLS and no settings, and it never syncs a file.
  const { odradekProperties } = shape;
  const hasFloor = !(shape.setup || shape.configs || odradekProperties || shape.isSustained);
  return {
    name,
    about,
    setup: shape.setup ?? ONE_BROKER,
    ...(odradekProperties && { odradekProperties }),
    isSustained: shape.isSustained === true,
    figures: {
      rate: { unit: 'requests/s', better: 'more', barRatio: bars.rate ?? 1 },
      'broker CPU': { ...cost('µs/request', bars.cpu), ...(bars.floor && { barFloor: bars.floor }) },
      throughput: { unit: 'MB/s as sent', better: 'more' },
      'latency p99': cost('ms', bars.p99),
      'resident memory': cost('MB'),
      // Near 100 % the rate would be the generator's, not the broker's.
      'load generator': { unit: '% of a core' },
    },
    prepare: (brokers, scale) => produceRound(brokers, shape, scale),
    ...(hasFloor && {
      prepareFloor: async (scale, atEnd) =>
        produceRound(await provenFloor((await shape.batches())[0]!, atEnd), shape, scale),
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

export const sustainedProduce: WarmCase = produceCase(
  'sustained-produce',
  'the load of raw-produce for 35 s',
  { ...UNCOMPRESSED, isSustained: true },
  {},
);

function compressed(codec: Codec, size: keyof typeof SIZES): ProduceShape {
  return { ...FOUR, batches: () => clientBatches(codec, size) };
}

function codecCase(codec: Codec, size: keyof typeof SIZES, cpu: number): WarmCase {
  return produceCase(`${codec}-${size}-franz-go`, `${codec}, ${SIZES[size]}`, compressed(codec, size), {
    cpu,
    floor: 1.5,
  });
}

/** These rates approach that of the disk, and a short round would stay in Apache Kafka's page cache. */
function sustainedCodecCase(codec: Codec): WarmCase {
  const shape = { ...compressed(codec, 'large'), isSustained: true };
  return produceCase(`${codec}-large-franz-go`, `${codec}, ${SIZES.large}, for 35 s`, shape, { cpu: 0.6 });
}

function headerOnlyCase(codec: Codec): WarmCase {
  const odradekProperties = { 'log.compressed.batch.validation': 'header' };
  return produceCase(
    `${codec}-large-header`,
    `${codec}, ${SIZES.large}; Odradek with log.compressed.batch.validation=header, Apache Kafka with its defaults`,
    { ...compressed(codec, 'large'), odradekProperties },
    { rate: 3 },
  );
}

export const CODEC_CASES: readonly WarmCase[] = [
  codecCase('lz4', 'small', 0.5),
  codecCase('snappy', 'small', 0.45),
  sustainedCodecCase('lz4'),
  sustainedCodecCase('zstd'),
  codecCase('gzip', 'large', 0.6),
  produceCase(
    'recompress',
    `lz4 into a topic with compression.type=zstd, ${SIZES.small}`,
    { ...compressed('lz4', 'small'), configs: { 'compression.type': 'zstd' } },
    { cpu: 0.8 },
  ),
  headerOnlyCase('lz4'),
  headerOnlyCase('zstd'),
];

export const rawProduceOverTls: WarmCase = produceCase(
  'tls-raw-produce',
  `uncompressed, ${SIZES.small}, over TLS`,
  { ...UNCOMPRESSED, setup: { nodes: 1, hasTls: true } },
  { cpu: 0.6, p99: 1 },
);
