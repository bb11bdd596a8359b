import { describe, expect, test } from 'vitest';
import { ProducerIdControlManager } from '../../../src/broker/controller/cluster/producer-id-control-manager.ts';
import { alterMirror } from '../../../src/common/client/admin/mirrors.ts';
import { CompressionType } from '../../../src/common/compression/compression-type.ts';
import { Errors, errorName } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import {
  DRAWN_PRODUCER_ID_MIN,
  FOREIGN_PRODUCER_ID_MIN,
} from '../../../src/common/record/foreign-producer.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { REGISTRY_PRODUCER_ID } from '../../../src/common/schemas/topic/topic-records.ts';
import { patch } from '../../support/faults/patch.ts';
import { BROKER_PORT } from '../sim-node.ts';
import { TOPIC, TrialSite } from './mirror-trial.ts';

const REFUSED = errorName(Errors.OUT_OF_ORDER_SEQUENCE_NUMBER);

type Producer = Awaited<ReturnType<TrialSite['producer']>>;

/** Sends one record once. Resolves with its offset, or with the name of the error. */
async function send(
  site: TrialSite,
  producer: Producer,
  baseSequence: number,
  value: string,
  { timestamp = site.stage.wallMs, header = '', compression = CompressionType.NONE as CompressionType } = {},
) {
  const { transactionalId } = producer;
  const isTransactional = transactionalId !== null;
  const builder = new RecordBatchBuilder({ ...producer, baseSequence, isTransactional, compression });
  const headers = [{ key: 'trace', value: Buffer.from(header) }];
  builder.append({ timestamp, key: Buffer.from('key'), value: Buffer.from(value), headers });
  const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records: builder.build() }] }];
  const body = { transactionalId, acks: -1, timeoutMs: 5_000, topicData };
  const address = { host: site.leaderOf().host, port: BROKER_PORT };
  const answer = await site.must(() => site.client.send('write', address, PRODUCE, body, { maxVersion: 12 }));
  const { errorCode, baseOffset } = answer.responses[0]!.partitionResponses[0]!;
  return errorCode === Errors.NONE ? baseOffset : errorName(errorCode);
}

async function failOver(site: TrialSite): Promise<void> {
  await site.mirror();
  await site.promote('forced');
  await site.stage.pass(500);
}

async function deleteMirror(site: TrialSite): Promise<void> {
  const mirror = await site.status();
  await site.must(() => alterMirror(site.client, mirror, 'delete'));
}

describe('a producer that survives a failover', () => {
  test('has an id that no later producer gets, also after the mirror is deleted and after a second failover', async () => {
    const { east, west } = await TrialSite.startBoth();
    const north = await west.addTarget();
    // Both brokers have begun a block of ids.
    for (const site of [west, north]) await site.producer();
    await east.producer();
    const producers = [await east.producer()];
    await east.write(['east'], { producer: producers[0] });
    for (const site of [west, north]) {
      await failOver(site);
      await deleteMirror(site);
      producers.push(await site.producer());
      expect(producers.at(-1)!.producerId).toBeGreaterThanOrEqual(DRAWN_PRODUCER_ID_MIN);
      expect(producers.at(-1)!.producerId).toBeLessThan(FOREIGN_PRODUCER_ID_MIN);
      const before = await site.values();
      const written = producers.flatMap((_, index) => [`${index}a`, `${index}b`]);
      for (const [index, value] of written.entries())
        await send(site, producers[index >> 1]!, index % 2, value);
      expect(await site.values()).toEqual([...before, ...written]);
    }
  });

  test('is kept apart by a mirror that an earlier release has promoted', async () => {
    const { east, west } = await TrialSite.startBoth();
    const survivor = await east.producer();
    const upgrade = patch(ProducerIdControlManager, 'jumpOf', () => () => undefined);
    const local = await failOver(west)
      .then(() => west.producer())
      .finally(upgrade);
    expect(local).toEqual(survivor);
    expect([await send(west, local, 0, 'local'), await send(west, survivor, 0, 'survivor')]).toEqual([
      0,
      REFUSED,
    ]);
    await west.restart(west.leaderOf());
    expect((await west.producer()).producerId).toBeGreaterThanOrEqual(DRAWN_PRODUCER_ID_MIN);
  });

  test('cannot join the transaction of its successor, whose transactional id is older than the mirror', async () => {
    const { east, west } = await TrialSite.startBoth();
    await west.producer('writer');
    await east.producer('writer');
    const survivor = await east.producer('writer');
    await failOver(west);
    const successor = await west.producer('writer');
    expect(await send(west, successor, 0, 'successor')).toBe(0);
    expect(await send(west, survivor, 1, 'survivor')).toBe(errorName(Errors.INVALID_PRODUCER_ID_MAPPING));
    await west.commitTransaction(successor);
    await west.stage.pass(500);
    expect(await west.values()).toEqual(['successor']);
    expect((await west.producer('writer')).producerId).toBe(successor.producerId);
  });
});

describe('two producers with the same id, from before the mirror', () => {
  async function twins(options: Parameters<typeof TrialSite.startBoth>[0] = {}) {
    const { east, west } = await TrialSite.startBoth(options);
    const [survivor, local] = [await east.producer(), await west.producer()];
    expect(local).toEqual(survivor);
    await failOver(west);
    await deleteMirror(west);
    return { west, survivor, local };
  }

  test('have each record stored or refused, whichever comes first, and also after a restart', async () => {
    const { west, survivor, local } = await twins();
    const timestamp = west.stage.wallMs;
    expect(await send(west, local, 0, 'a', { timestamp })).toBe(0);
    expect(await send(west, survivor, 0, 'b', { timestamp })).toBe(REFUSED);
    expect(await send(west, survivor, 0, 'a', { timestamp, header: 'other' })).toBe(REFUSED);
    expect(await send(west, survivor, 1, 'c')).toBe(1);
    await west.restart(west.leaderOf());
    expect([await send(west, local, 1, 'd'), await send(west, survivor, 1, 'c')]).toEqual([REFUSED, 1]);
    expect(await west.values()).toEqual(['a', 'c']);
  });

  test.each([{}, { 'message.timestamp.type': 'LogAppendTime', 'compression.type': 'gzip' }])(
    'can repeat a batch, also with other timestamps or another compression (%o)',
    async configs => {
      const { west, local } = await twins({ configs });
      const timestamp = west.stage.wallMs;
      for (const form of [{ timestamp }, { timestamp }, {}, { compression: CompressionType.GZIP }])
        expect(await send(west, local, 0, 'a', form)).toBe(0);
      expect(await west.values()).toEqual(['a']);
    },
  );

  test('are told apart by the time of a batch that was deleted', async () => {
    const { west, survivor, local } = await twins();
    const timestamp = west.stage.wallMs;
    await send(west, local, 0, 'a', { timestamp });
    await west.must(() => west.operator.trim(TOPIC, 0, 1));
    expect([await send(west, survivor, 0, 'b'), await send(west, local, 0, 'a', { timestamp })]).toEqual([
      REFUSED,
      0,
    ]);
  });

  test('do not keep a later producer from repeating a deleted batch with a new time', async () => {
    const { west } = await twins();
    const later = await west.producer();
    await send(west, later, 0, 'a');
    await west.must(() => west.operator.trim(TOPIC, 0, 1));
    expect(await send(west, later, 0, 'a')).toBe(0);
  });

  test('are not the instances of a schema registry, which learn of a lost race by reading', async () => {
    const { west, local } = await twins();
    const registry = { ...local, producerId: REGISTRY_PRODUCER_ID };
    expect([await send(west, registry, 0, 'a'), await send(west, registry, 0, 'b')]).toEqual([0, 0]);
  });
});
