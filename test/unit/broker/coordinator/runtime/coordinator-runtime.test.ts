import { describe, expect, it, vi } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { TimelineMap } from '../../../../../src/common/base/collections/timeline-map.ts';
import { CoordinatorRuntime } from '../../../../../src/broker/coordinator/runtime/coordinator-runtime.ts';
import type {
  CoordinatorResult,
  CoordinatorShard,
  CoordinatorShardContext,
} from '../../../../../src/broker/coordinator/runtime/coordinator-shard.ts';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { markerOf } from '../../log/log-fixture.ts';
import { MemoryPartitions } from '../memory-partition.ts';
import { outcomeOf, type Pending } from '../pending.ts';

type Record = readonly [key: string, value: string | null];

/** A map from names to texts. */
class MapShard implements CoordinatorShard<Record> {
  readonly map: TimelineMap<string, string>;
  readonly context: CoordinatorShardContext<Record>;
  readonly events: string[] = [];

  constructor(context: CoordinatorShardContext<Record>) {
    this.context = context;
    this.map = new TimelineMap(context.registry);
  }

  replay([key, value]: Record): void {
    if (value === 'poison') throw new Error('poisoned');
    if (value === null) this.map.delete(key);
    else this.map.set(key, value);
  }

  replayEndTransactionMarker(producerId: unknown, _epoch: number, committed: boolean): void {
    this.events.push(`${committed ? 'commit' : 'abort'} ${producerId}`);
  }

  onLoaded(): void {
    this.events.push('loaded');
  }

  onUnloaded(): void {
    this.events.push('unloaded');
  }
}

class Harness {
  readonly clock = new ManualRuntime();
  readonly partitions = new MemoryPartitions();
  readonly logger = new MemoryLogger();
  readonly shards: MapShard[] = [];
  readonly runtime: CoordinatorRuntime<MapShard, Record>;

  constructor(appendLingerMs = -1) {
    this.runtime = new CoordinatorRuntime(this.clock, this.logger, {
      budget: this.clock.memory.groups,
      topic: 'state',
      serde: {
        serialize: ([key, value]) => ({
          key: Buffer.from(key),
          value: value === null ? null : Buffer.from(value),
        }),
        deserialize: (key, value) => [key.toString(), value === null ? null : value.toString()] as const,
      },
      shardFactory: context => {
        const shard = new MapShard(context);
        this.shards.push(shard);
        return shard;
      },
      writer: this.partitions,
      reader: this.partitions,
      appendLingerMs,
      writeTimeoutMs: 5000,
      compression: 0,
    });
  }

  static async active(appendLingerMs?: number): Promise<Harness> {
    const harness = new Harness(appendLingerMs);
    const load = harness.runtime.load(0, 1);
    await harness.clock.settle();
    await load;
    return harness;
  }

  write(records: Record[], more: Partial<CoordinatorResult<string, Record>> = {}): Pending<string> {
    return outcomeOf(this.runtime.write(0, () => ({ records, response: 'ok', ...more })));
  }

  get(key: string): string | undefined {
    return this.runtime.read(0, (shard, committed) => shard.map.get(key, committed));
  }

  now(key: string): string | undefined {
    return this.runtime.read(0, shard => shard.map.get(key));
  }
}

describe('a write operation', () => {
  it('changes the state at once, shares its batch with others of the turn, and is answered when committed', async () => {
    const h = await Harness.active();
    h.partitions.autoCommit = false;
    const first = h.write([['a', '1']]);
    const second = h.write([['b', '2']]);
    expect(h.now('a')).toBe('1');
    expect(h.get('a')).toBeUndefined();
    expect(h.partitions.log().batches).toHaveLength(0);
    await h.clock.settle();
    expect(h.partitions.log().batches).toHaveLength(1);
    expect(first.value).toBeUndefined();
    h.partitions.commit();
    await h.clock.settle();
    expect([first.value, second.value]).toEqual(['ok', 'ok']);
    expect(h.get('a')).toBe('1');
  });

  it('that writes nothing waits for what it may have seen', async () => {
    const h = await Harness.active();
    h.partitions.autoCommit = false;
    h.write([['a', '1']]);
    const inBatch = h.write([]);
    await h.clock.settle();
    const afterBatch = h.write([]);
    await h.clock.settle();
    expect([inBatch.value, afterBatch.value]).toEqual([undefined, undefined]);
    h.partitions.commit();
    await h.clock.settle();
    expect([inBatch.value, afterBatch.value]).toEqual(['ok', 'ok']);
    const quiet = h.write([]);
    await Promise.resolve();
    await Promise.resolve();
    expect(quiet.value).toBe('ok');
  });

  it('goes to the log at once, or after the linger, where that is configured', async () => {
    const atOnce = await Harness.active(0);
    atOnce.write([['a', '1']]);
    expect(atOnce.partitions.log().batches).toHaveLength(1);
    const later = await Harness.active(10);
    later.write([['a', '1']]);
    await later.clock.pass(9);
    later.write([['b', '1']]);
    expect(later.partitions.log().batches).toHaveLength(0);
    await later.clock.pass(1);
    expect(later.partitions.log().batches).toHaveLength(1);
    expect(later.partitions.records()).toHaveLength(2);
  });

  it('that clients repeat on a full disk does not flood the log with warnings', async () => {
    const h = await Harness.active();
    h.partitions.failWith = Errors.KAFKA_STORAGE_ERROR;
    for (let attempt = 0; attempt < 50; attempt++) {
      h.write([['a', '1']]);
      await h.clock.settle();
    }
    expect(h.logger.messages('warn')).toEqual(['an append to the log of a coordinator failed']);
  });

  it('whose append fails takes its whole batch back, and nothing before it', async () => {
    const h = await Harness.active();
    h.partitions.autoCommit = false;
    const kept = h.write([['a', '1']]);
    await h.clock.settle();
    h.partitions.failWith = Errors.NOT_ENOUGH_REPLICAS;
    const codes: (number | undefined)[] = [];
    const lost = h.write(
      [
        ['a', '2'],
        ['b', '2'],
      ],
      { onCompleted: code => codes.push(code) },
    );
    const seen = h.write([]);
    await h.clock.settle();
    expect([lost.value, seen.value]).toEqual([
      `error ${Errors.COORDINATOR_NOT_AVAILABLE}`,
      `error ${Errors.COORDINATOR_NOT_AVAILABLE}`,
    ]);
    expect(codes).toEqual([Errors.COORDINATOR_NOT_AVAILABLE]);
    expect(h.now('a')).toBe('1');
    expect(h.now('b')).toBeUndefined();
    h.partitions.failWith = undefined;
    h.partitions.commit();
    await h.clock.settle();
    expect(kept.value).toBe('ok');
  });

  it('starts a new batch where the records do not fit, and fails where they never will', async () => {
    const h = await Harness.active();
    h.partitions.maxBytes = 300;
    const outcomes = [
      h.write([['a', 'x'.repeat(150)]]),
      h.write([['b', 'x'.repeat(150)]]),
      h.write([['c', 'x'.repeat(300)]]),
    ];
    await h.clock.settle();
    expect(outcomes.map(write => write.value)).toEqual(['ok', 'ok', `error ${Errors.UNKNOWN_SERVER_ERROR}`]);
    expect(h.partitions.log().batches).toHaveLength(2);
    const many = h.write(
      Array.from({ length: 20 }, (_, i) => [`k${i}`, 'y'.repeat(50)] as const),
      { atomic: false },
    );
    await h.clock.settle();
    expect(many.value).toBe('ok');
    expect(h.get('k19')).toBe('y'.repeat(50));
    for (const batch of h.partitions.log().batches) expect(batch.length).toBeLessThanOrEqual(300);
  });

  it('that throws, or whose record cannot be replayed, is undone', async () => {
    const h = await Harness.active();
    const refused = h.runtime.write(0, () => {
      throw new KafkaError(Errors.ILLEGAL_GENERATION);
    });
    await expect(refused).rejects.toMatchObject({ code: Errors.ILLEGAL_GENERATION });
    const poisoned = h.write([
      ['a', '1'],
      ['b', 'poison'],
    ]);
    await h.clock.settle();
    expect(poisoned.value).toBe(`error ${Errors.UNKNOWN_SERVER_ERROR}`);
    expect(h.now('a')).toBeUndefined();
    expect(h.partitions.records()).toEqual([]);
  });

  it('gives up waiting after the timeout; its records stay', async () => {
    const h = await Harness.active();
    h.partitions.autoCommit = false;
    const first = h.write([['a', '1']]);
    await h.clock.pass(3000);
    const second = h.write([['b', '1']]);
    await h.clock.pass(2000);
    expect(first.value).toBe(`error ${Errors.COORDINATOR_NOT_AVAILABLE}`);
    expect(second.value).toBeUndefined();
    h.partitions.commit();
    await h.clock.settle();
    expect(second.value).toBe('ok');
    expect(h.get('a')).toBe('1');
  });

  it('is answered in part when the high watermark passes one batch of two', async () => {
    const h = await Harness.active();
    h.partitions.autoCommit = false;
    const first = h.write([
      ['a', '1'],
      ['a', '2'],
    ]);
    await h.clock.settle();
    const second = h.write([['a', '3']]);
    await h.clock.settle();
    h.partitions.commit(0, 1);
    expect(h.get('a')).toBeUndefined();
    h.partitions.commit(0, 2);
    await h.clock.settle();
    expect([first.value, second.value]).toEqual(['ok', undefined]);
    expect(h.get('a')).toBe('2');
    expect(h.now('a')).toBe('3');
  });
});

describe('a shard', () => {
  it('answers nothing before it has loaded', async () => {
    const h = new Harness();
    expect(() => h.get('a')).toThrow('NOT_COORDINATOR');
    const load = h.runtime.load(0, 1);
    expect(() => h.get('a')).toThrow('COORDINATOR_LOAD_IN_PROGRESS');
    expect(h.runtime.isLoading()).toBe(true);
    await h.clock.settle();
    await load;
    expect(h.get('a')).toBeUndefined();
    expect(h.shards[0]!.events).toEqual(['loaded']);
  });

  it('has the state of the log when it has loaded, read in pieces, and serves when all of it is committed', async () => {
    const h = await Harness.active(0);
    for (let i = 0; i < 50; i++) h.write([[`k${i % 7}`, `v${i}`]]);
    h.partitions.autoCommit = false;
    h.write([
      ['k0', 'not yet'],
      ['new', 'not yet'],
    ]);
    const other = new Harness();
    const { log } = h.partitions;
    Object.assign(other.partitions.log(), { endOffset: log.call(h.partitions).endOffset, highWatermark: 50 });
    other.partitions.log().batches.push(...h.partitions.log().batches);
    other.partitions.readBytesMax = 200;
    const load = other.runtime.load(0, 1);
    await other.clock.settle();
    await load;
    // What lies above the high watermark may have been acknowledged by the leader before.
    expect(() => other.get('k0')).toThrow('COORDINATOR_LOAD_IN_PROGRESS');
    expect(other.shards[0]!.events).toEqual([]);
    other.partitions.commit();
    expect(other.shards[0]!.events).toEqual(['loaded']);
    expect(other.get('k0')).toBe('not yet');
    expect(other.get('k1')).toBe('v43');
    expect(other.get('new')).toBe('not yet');
  });

  it('that is unloaded answers all who wait, and hears nothing more', async () => {
    const h = await Harness.active();
    h.partitions.autoCommit = false;
    const appended = h.write([['a', '1']]);
    await h.clock.settle();
    const batched = h.write([['b', '1']]);
    h.shards[0]!.context.timer.schedule('t', 10, () => {
      throw new Error('a timer of an unloaded shard ran');
    });
    h.runtime.unload(0, 2);
    await h.clock.pass(100);
    expect([appended.value, batched.value]).toEqual([
      `error ${Errors.NOT_COORDINATOR}`,
      `error ${Errors.NOT_COORDINATOR}`,
    ]);
    expect(() => h.get('a')).toThrow('NOT_COORDINATOR');
    expect(h.shards[0]!.events).toEqual(['loaded', 'unloaded']);
    expect(h.partitions.log().listeners.size).toBe(0);
    expect(h.partitions.log().batches).toHaveLength(1);
  });

  it('obeys leader epochs: old news change nothing', async () => {
    const h = await Harness.active();
    h.write([['a', '1']]);
    await h.clock.settle();
    h.runtime.unload(0, 0);
    expect(h.get('a')).toBe('1');
    await h.runtime.load(0, 1);
    await h.runtime.load(0, 5);
    expect(h.get('a')).toBe('1');
    h.runtime.unload(0, 4);
    expect(h.get('a')).toBe('1');
    h.runtime.unload(0);
    expect(() => h.get('a')).toThrow('NOT_COORDINATOR');
    expect(h.shards).toHaveLength(1);
  });

  it('lets others have their turn while it replays many records, and takes turns with other shards', async () => {
    const h = new Harness();
    for (const partition of [0, 1]) {
      const builder = new RecordBatchBuilder();
      const key = Buffer.from(`${partition}`);
      for (let i = 0; i < 2_000; i++) builder.append({ timestamp: 0, key, value: Buffer.from(`${i}`) });
      h.partitions.append({ topic: 'state', partition }, 1, builder.build());
    }
    /** The partitions whose records were replayed, by turn of the event loop. */
    const turns: Set<string>[] = [];
    const { replay } = MapShard.prototype;
    const replaying = vi.spyOn(MapShard.prototype, 'replay').mockImplementation(function (
      this: MapShard,
      record,
    ) {
      h.clock.nowMs += 1 / 64;
      turns.at(-1)!.add(record[0]);
      replay.call(this, record);
    });
    try {
      const loads = [h.runtime.load(0, 1), h.runtime.load(1, 1)];
      while (h.runtime.activePartitions().length < 2) {
        turns.push(new Set());
        h.clock.turnOnce();
        await new Promise(resolve => setImmediate(resolve));
      }
      await Promise.all(loads);
    } finally {
      replaying.mockRestore();
    }
    expect(turns.every(({ size }) => size <= 1)).toBe(true);
    expect(turns.filter(({ size }) => size === 1).length).toBeGreaterThanOrEqual(10);
    expect([h.now('0'), h.shards[1]!.map.get('1')]).toEqual(['1999', '1999']);
  });

  it('that is unloaded while it loads never serves', async () => {
    const h = new Harness();
    h.partitions.append({ topic: 'state', partition: 0 }, 0, batchOf('a', '1'));
    const load = h.runtime.load(0, 1);
    h.runtime.unload(0, 2);
    await h.clock.settle();
    await load;
    expect(h.shards[0]!.events).toEqual([]);
    expect(() => h.get('a')).toThrow('NOT_COORDINATOR');
  });

  it('fails when the log cannot be written, until it is led anew', async () => {
    const h = await Harness.active();
    h.partitions.autoCommit = false;
    const write = h.write([['a', '1']]);
    await h.clock.settle();
    for (const listener of h.partitions.log().listeners) listener.onWriteFailed(Errors.KAFKA_STORAGE_ERROR);
    await h.clock.settle();
    expect(write.value).toBe(`error ${Errors.NOT_COORDINATOR}`);
    expect(() => h.get('a')).toThrow('NOT_COORDINATOR');
    const load = h.runtime.load(0, 2);
    await h.clock.settle();
    await load;
    h.partitions.commit();
    expect(h.now('a')).toBe('1');
  });

  it('is loaded anew in the same epoch when a write has failed and the log is there', async () => {
    const h = await Harness.active();
    h.partitions.autoCommit = false;
    h.write([['a', '1']]);
    await h.clock.settle();
    for (const listener of h.partitions.log().listeners) listener.onWriteFailed(Errors.KAFKA_STORAGE_ERROR);
    await h.clock.pass(900);
    expect(() => h.get('a')).toThrow('NOT_COORDINATOR');
    await h.clock.pass(200);
    h.partitions.commit();
    expect(h.now('a')).toBe('1');
  });

  it('skips corruption that is given up and a record that it cannot take, and says where they are', async () => {
    const h = new Harness();
    const corrupt = batchOf('a', '1');
    corrupt[corrupt.length - 2]! ^= 1;
    const batches = [batchOf('a', '0'), corrupt, batchOf('b', 'poison'), batchOf('c', '3')];
    for (const batch of batches) h.partitions.append({ topic: 'state', partition: 0 }, 0, batch);
    Object.assign(h.partitions, { afterCorruption: async () => 2 });
    const load = h.runtime.load(0, 1);
    await h.clock.settle();
    await load;
    expect([h.get('a'), h.get('b'), h.get('c')]).toEqual(['0', undefined, '3']);
    const errors = h.logger.entries.filter(({ level }) => level === 'error').map(({ fields }) => fields);
    expect(errors).toEqual([
      {
        topic: 'state',
        partition: 0,
        offset: 1,
        reason: 'the offsets below 2 are corrupt, and were not repaired',
      },
      { topic: 'state', partition: 0, offset: 2, reason: 'Error: poisoned' },
    ]);
    const write = h.write([['d', '4']]);
    await h.clock.settle();
    expect(write.value).toBe('ok');
  });

  it('starts again if a repair replaces the log by one without a deleted key', async () => {
    const h = new Harness();
    for (const batch of [batchOf('deleted', '0'), batchOf('c', '3')])
      h.partitions.append({ topic: 'state', partition: 0 }, 0, batch);
    const [read, bounds] = [h.partitions.read.bind(h.partitions), h.partitions.bounds.bind(h.partitions)];
    const repaired = { first: 1 };
    let log = { first: 0 };
    h.partitions.bounds = partition => ({ ...bounds(partition)!, log });
    h.partitions.read = partition => {
      const { first } = log;
      log = repaired;
      return read(partition, first, 1);
    };
    void h.runtime.load(0, 1);
    await h.clock.settle();
    await h.clock.pass(1_000);
    expect([h.get('deleted'), h.get('c'), h.logger.messages('error')]).toEqual([undefined, '3', []]);
  });

  it.each([
    ['waits for the repair of corruption', 1, '1'],
    ['goes on behind corruption that is not repaired', 2, '0'],
  ])('%s', async (_, nextOffset, value) => {
    const h = new Harness();
    for (const batch of [batchOf('a', '0'), batchOf('a', '1'), batchOf('c', '3')])
      h.partitions.append({ topic: 'state', partition: 0 }, 0, batch);
    const read = h.partitions.read.bind(h.partitions);
    let isCorrupt = true;
    h.partitions.read = async (partition, offset) => {
      if (offset === 1 && isCorrupt) throw new KafkaError(Errors.CORRUPT_MESSAGE);
      return read(partition, offset, 1);
    };
    const afterCorruption = async (): Promise<number> => {
      isCorrupt = false;
      return nextOffset;
    };
    Object.assign(h.partitions, { afterCorruption });
    const load = h.runtime.load(0, 1);
    await h.clock.settle();
    await load;
    expect([h.get('a'), h.get('c')]).toEqual([value, '3']);
    expect(h.logger.messages('error')).toHaveLength(nextOffset - 1);
  });

  it('asks again for a batch with a wrong checksum that the log has passed on unchecked', async () => {
    const h = new Harness();
    for (const batch of [batchOf('a', '0'), batchOf('a', '1')])
      h.partitions.append({ topic: 'state', partition: 0 }, 0, batch);
    const read = h.partitions.read.bind(h.partitions);
    h.partitions.read = async (partition, offset, maxBytes) => {
      const bytes = Buffer.from(await read(partition, offset, maxBytes));
      if (offset === 0) bytes[bytes.length - 2]! ^= 1;
      return bytes;
    };
    void h.runtime.load(0, 1);
    await h.clock.settle();
    expect([h.get('a'), h.logger.messages('error')]).toEqual(['1', []]);
  });

  it('aborts the transactions whose markers may have been in skipped bytes', async () => {
    const h = new Harness();
    const record = { key: Buffer.from('a'), value: Buffer.from('1'), timestamp: 0 };
    const dataOf = (producerId: number) =>
      new RecordBatchBuilder({ producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true })
        .append(record)
        .build();
    const batches = [dataOf(1), dataOf(2), markerOf(2, 0, true), markerOf(1, 0, false)];
    batches.push(dataOf(1), markerOf(1, 0, true), dataOf(3));
    for (const batch of batches) h.partitions.append({ topic: 'state', partition: 0 }, 0, batch);
    const read = h.partitions.read.bind(h.partitions);
    h.partitions.read = async (partition, offset) => {
      if (offset === 3) throw new KafkaError(Errors.CORRUPT_MESSAGE);
      return read(partition, offset, 1);
    };
    Object.assign(h.partitions, { afterCorruption: async () => 5 });
    const load = h.runtime.load(0, 1);
    await h.clock.settle();
    await load;
    expect(h.shards[0]!.events).toEqual(['commit 2', 'abort 1', 'commit 1', 'loaded']);
  });

  it('writes a bounded number of lines about records that it cannot read', async () => {
    const h = new Harness();
    for (let i = 0; i < 500; i++) {
      h.partitions.append({ topic: 'state', partition: 0 }, 0, batchOf('a', 'poison'));
    }
    const load = h.runtime.load(0, 1);
    await h.clock.settle();
    await load;
    expect(h.logger.messages('error')).toHaveLength(20);
    expect(h.logger.entries.at(-1)!.fields).toMatchObject({ records: 500, unreadable: 500 });
  });
});

describe('a timer of a shard', () => {
  it('runs as a write operation, can be put off and called off', async () => {
    const h = await Harness.active();
    const { timer } = h.shards[0]!.context;
    const set = (value: string) => () => ({ records: [['t', value] as const], response: undefined });
    timer.schedule('a', 100, set('late'));
    timer.schedule('b', 100, set('never'));
    timer.cancel('b');
    await h.clock.pass(60);
    timer.schedule('a', 100, set('later'));
    await h.clock.pass(99);
    expect(h.get('t')).toBeUndefined();
    expect(timer.isScheduled('a')).toBe(true);
    await h.clock.pass(1);
    expect(h.get('t')).toBe('later');
    expect(timer.isScheduled('a')).toBe(false);
    timer.schedule('a', 100, set('slow'));
    timer.schedule('a', 10, set('quick'));
    await h.clock.pass(10);
    expect(h.get('t')).toBe('quick');
    await h.clock.pass(100);
    expect(h.get('t')).toBe('quick');
  });

  it('may run longer than a timer of the event loop can', async () => {
    const h = await Harness.active();
    const { timer } = h.shards[0]!.context;
    timer.schedule('a', 5e9, () => ({ records: [['t', 'x']], response: undefined }));
    await h.clock.pass(4.999e9);
    expect(h.get('t')).toBeUndefined();
    await h.clock.pass(1e6);
    expect(h.get('t')).toBe('x');
  });

  it('is tried again when its append fails', async () => {
    const h = await Harness.active();
    h.partitions.failWith = Errors.NOT_ENOUGH_REPLICAS;
    h.shards[0]!.context.timer.schedule('a', 1, () => ({ records: [['t', 'x']], response: undefined }));
    await h.clock.pass(10);
    h.partitions.failWith = undefined;
    expect(h.now('t')).toBeUndefined();
    await h.clock.pass(500);
    expect(h.get('t')).toBe('x');
  });
});

function batchOf(key: string, value: string): Buffer {
  const record = { key: Buffer.from(key), value: Buffer.from(value), timestamp: 0 };
  return new RecordBatchBuilder().append(record).build();
}

describe('records that may be written in parts', () => {
  it('are refused as a whole if one of them fits into no batch', async () => {
    const h = await Harness.active();
    h.partitions.maxBytes = 200;
    const records: Record[] = [
      ['a', '1'],
      ['b', 'x'.repeat(200)],
    ];
    const written = h.write(records, { atomic: false });
    await h.clock.settle();
    expect(written.get()).toBe(`error ${Errors.UNKNOWN_SERVER_ERROR}`);
    expect(h.partitions.records()).toEqual([]);
  });
});

describe('a busy coordinator', () => {
  /** An operation that takes 5 ms. */
  const slow = (h: Harness, ran: string[], name: string) => () => {
    h.clock.nowMs += 5;
    ran.push(name);
    return { records: [[name, '1']] as Record[], response: undefined };
  };

  /** Writes `long` after six steps of 5 ms. */
  const inSteps = (h: Harness): Pending<string> =>
    outcomeOf(
      h.runtime.write(0, function* () {
        for (let i = 0; i < 6; i++) {
          h.clock.nowMs += 5;
          yield;
        }
        return { records: [['long', '1']] as Record[], response: 'ok' };
      }),
    );

  it('spreads operations over turns, in their order in each shard, and lets the shards alternate', async () => {
    const h = await Harness.active();
    await Promise.all([h.runtime.load(1, 1), h.clock.settle()]);
    const ran: string[] = [];
    for (const name of 'abcdef') void h.runtime.write(0, slow(h, ran, name));
    void h.runtime.write(1, slow(h, ran, 'X'));
    expect(ran.join('')).toBe('ab');
    h.clock.turnOnce();
    expect(ran.join('')).toBe('abcX');
    await h.clock.settle();
    expect(ran.join('')).toBe('abcXdef');
  });

  it('spreads timers over turns, and skips one that is put off or cancelled while it waits', async () => {
    const h = await Harness.active();
    const { timer } = h.shards[0]!.context;
    const ran: string[] = [];
    const fired = vi.spyOn(h.clock.timers, 'after');
    for (const name of 'abcde') timer.schedule(name, 100, slow(h, ran, name));
    const callbacks = fired.mock.calls.map(([, callback]) => callback);
    // All five fire in one turn.
    h.clock.die();
    h.clock.nowMs += 100;
    for (const callback of callbacks) callback();
    expect(ran.join('')).toBe('ab');
    timer.schedule('c', 1_000, slow(h, ran, 'C'));
    timer.cancel('d');
    await h.clock.settle();
    expect(ran.join('')).toBe('abe');
    await h.clock.pass(1_000);
    expect(ran.join('')).toBe('abeC');
  });

  it('pauses between the records of a long operation while it serializes them', async () => {
    const h = await Harness.active();
    // Serializing a record reads its key, which takes 5 ms here.
    const slowRecord = (key: string): Record =>
      Object.defineProperty([key, '1'] as const, 0, {
        get: () => {
          h.clock.nowMs += 5;
          return key;
        },
      });
    const long = outcomeOf(
      h.runtime.write(0, function* () {
        yield;
        return { records: [...'abcdef'].map(slowRecord), response: 'ok', atomic: false };
      }),
    );
    expect([h.clock.nowMs, h.now('a')]).toEqual([10, undefined]);
    await h.clock.settle();
    expect([long.value, h.get('a'), h.get('f')]).toEqual(['ok', '1', '1']);
  });

  it('pauses an operation between its steps, and starts no other one of the shard meanwhile', async () => {
    const h = await Harness.active();
    const long = inSteps(h);
    const next = h.write([['long', '2']]);
    expect(h.clock.nowMs).toBe(10);
    h.clock.turnOnce();
    expect([h.clock.nowMs, h.now('long')]).toEqual([20, undefined]);
    await h.clock.settle();
    expect([long.get(), next.get(), h.get('long')]).toEqual(['ok', 'ok', '2']);
  });

  it('drops the steps of an operation if the state that they have read is taken back', async () => {
    const h = await Harness.active();
    const before = h.write([['a', '1']]);
    h.partitions.failWith = Errors.NOT_ENOUGH_REPLICAS;
    const long = inSteps(h);
    h.clock.turnOnce();
    h.partitions.failWith = undefined;
    await h.clock.settle();
    const failed = `error ${Errors.COORDINATOR_NOT_AVAILABLE}`;
    expect([before.get(), long.get(), h.now('long')]).toEqual([failed, failed, undefined]);
  });

  it('refuses paused and waiting operations when the shard is unloaded', async () => {
    const h = await Harness.active();
    const outcomes = [inSteps(h), h.write([['a', '1']])];
    h.runtime.unload(0);
    await h.clock.settle();
    for (const outcome of outcomes) expect(outcome.get()).toBe(`error ${Errors.NOT_COORDINATOR}`);
    expect(h.partitions.records()).toEqual([]);
  });

  it('refuses a request that has waited for its turn longer than the write timeout', async () => {
    const h = await Harness.active();
    const long = inSteps(h);
    const late = h.write([['a', '1']]);
    h.clock.nowMs += 5_000;
    await h.clock.settle();
    expect([long.get(), late.get()]).toEqual(['ok', `error ${Errors.COORDINATOR_NOT_AVAILABLE}`]);
    expect(h.now('a')).toBeUndefined();
  });
});
