import { ByteWriter } from '../../src/common/base/bytes/byte-writer.ts';
import { odradek } from '../support/processes/odradek-process.ts';
import {
  batchOf,
  CHECKS_BYTES,
  CHECKS_IDS,
  framed,
  SchemaClient,
  versionOf,
} from '../support/schemas/schema-records.ts';
import { cost, median, type PartCase, type Scale } from './bench-case.ts';
import { SHAPES } from './json-records.ts';
import { Load } from './load.ts';
import { measure, sendersTo, UNCOMPRESSED, WINDOW } from './produce-cases.ts';
import { ONE_BROKER, WarmBrokers } from './warm-brokers.ts';

/** The first turns warm the brokers up. In each turn both have their load at once, so that they share all noise. */
const WARM_UP_TURNS = 2;
const TURNS = 7;

const SCHEMA = JSON.stringify({
  type: 'record',
  name: 'Event',
  fields: Object.entries({
    userId: 'long',
    time: 'long',
    trace: 'string',
    event: { type: 'enum', name: 'Kind', symbols: ['VIEWED', 'ADDED', 'REMOVED', 'ORDERED'] },
    amount: 'double',
    coupon: ['null', 'string'],
    tags: { type: 'array', items: 'string' },
    page: 'string',
  }).map(([name, type]) => ({ name, type })),
});

/** An event that has 100 bytes with its frame. */
function event(seed: number): Buffer {
  const writer = new ByteWriter();
  const text = (value: string): void => {
    writer.varint(value.length);
    writer.bytes(Buffer.from(value));
  };
  const drawn = Math.imul(seed, 0x9e37_79b1) >>> 8;
  writer.varlong(drawn);
  writer.varlong(1_800_000_000_000 + seed);
  text(drawn.toString(16).padStart(12, '0'));
  writer.varint(drawn % 4);
  writer.bytes(Buffer.alloc(8, drawn));
  const hasCoupon = drawn % 3 === 0;
  writer.varint(hasCoupon ? 1 : 0);
  if (hasCoupon) text('WELCOME');
  writer.varint(2);
  for (const tag of ['eu-central', 'mobile']) text(tag);
  writer.varint(0);
  text('/products/'.padEnd(SHAPES.small.valueBytes - 6 - writer.size, 'x'));
  return framed(1, writer.concat());
}

function batches(): Buffer[] {
  const { records, batches } = SHAPES.small;
  return Array.from({ length: batches }, (_, batch) =>
    batchOf(Array.from({ length: records }, (_, index) => event(batch * records + index))),
  );
}

/** The µs of CPU time for each request to a new topic with `configs`. */
function costOf(
  brokers: WarmBrokers,
  admin: SchemaClient,
  configs: Record<string, string>,
  scale: Scale,
): Promise<number> {
  const shape = { ...UNCOMPRESSED, configs, batches };
  return brokers.withTopic(shape, async topic => {
    await admin.register(versionOf(`${topic}-value`, 1, { schema: SCHEMA }));
    const load = Load.produce(await sendersTo(brokers, topic, shape), WINDOW);
    const [{ requests }, cpuSeconds] = await measure(brokers, load, scale);
    return (cpuSeconds * 1e6) / requests;
  });
}

function checkCase(name: string, what: string, configs: Record<string, string>, barValue: number): PartCase {
  return {
    name,
    about: `the load of raw-produce with Avro records, with and without the check of ${what}`,
    figures: {
      'CPU without the check': cost('µs/request'),
      'CPU with the check': cost('µs/request'),
      'more CPU': { unit: '%', better: 'less', barValue },
    },
    async runPart(scale, properties) {
      const sides: { brokers: WarmBrokers; admin: SchemaClient; configs: Record<string, string> }[] = [];
      try {
        for (const each of [{}, configs]) {
          const brokers = await WarmBrokers.start(odradek(), { ...ONE_BROKER, properties });
          const admin = new SchemaClient([{ host: '127.0.0.1', port: brokers.port }]);
          sides.push({ brokers, admin, configs: each });
          await admin.createSchemasTopic();
        }
        const turns: number[][] = [];
        for (let turn = 0; turn < WARM_UP_TURNS + TURNS; turn++)
          turns.push(
            await Promise.all(sides.map(side => costOf(side.brokers, side.admin, side.configs, scale))),
          );
        const of = (figure: (without: number, checked: number) => number): number =>
          median(turns.slice(WARM_UP_TURNS).map(([without, checked]) => figure(without!, checked!)))!;
        return {
          'CPU without the check': of(without => without),
          'CPU with the check': of((_, checked) => checked),
          'more CPU': of((without, checked) => 100 * (checked / without - 1)),
        };
      } finally {
        for (const { brokers, admin } of sides) {
          admin.close();
          await brokers.dispose();
        }
      }
    },
  };
}

export const VALID_RECORDS_CASES: readonly PartCase[] = [
  checkCase('checked-ids', 'their schema ids', CHECKS_IDS, 10),
  checkCase('checked-avro', 'their bytes', CHECKS_BYTES, 100),
];
