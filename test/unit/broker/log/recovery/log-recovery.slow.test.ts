import { describe, expect, it } from 'vitest';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import type { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import {
  type BatchOptions,
  abortedIn,
  batchOf,
  closeManager,
  DIRECTORY,
  LOG_CONFIG,
  LOG_DIR,
  markerOf,
  onDurable,
  openLog,
  readAll,
  TP,
} from '../log-fixture.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import { loadLog } from '../../../../../src/broker/log/recovery/log-loader.ts';
import { LogManager } from '../../../../../src/broker/log/directories/log-manager.ts';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { seeds } from '../../../../support/runner/seed.ts';

const SEGMENT = `${DIRECTORY}/00000000000000000000.log`;

async function written(
  batches: readonly Buffer[],
  config: Parameters<typeof openLog>[0] = {},
  clean = false,
): Promise<ManualRuntime> {
  const opened = await openLog(config);
  for (const batch of batches) {
    opened.log.appendAsLeader(batch, 0, { origin: batch.readInt16BE(21) & 0x20 ? 'coordinator' : 'client' });
    opened.runtime.turn();
  }
  if (clean) {
    await closeManager(opened);
  } else {
    opened.runtime.die();
    opened.runtime.disk.crash('keep');
  }
  return opened.runtime;
}

/** Loads the log of a directory without a manager, as after an unclean stop: for many cuts in a row. */
function recoverFast(disk: MemoryDisk, config: Partial<typeof LOG_CONFIG> = {}) {
  const runtime = new ManualRuntime({ disk });
  const { environment } = new LogManager(runtime, silentLogger, {
    logDirs: [LOG_DIR],
    defaultConfig: LOG_CONFIG,
  });
  runtime.turn();
  for (const path of disk.paths()) if (path.endsWith('.bytes')) disk.removeFileSync(path);
  return loadLog(environment, {
    directory: DIRECTORY,
    topicPartition: TP,
    isFuture: false,
    config: { ...LOG_CONFIG, ...config },
    hadCleanShutdown: false,
    recoveryPoint: 0,
    logStartOffset: 0,
  });
}

function producersOf(log: Pick<UnifiedLog, 'producerState'>) {
  return [...log.producerState.activeProducers.values()].map(entry => ({
    id: entry.producerId,
    epoch: entry.producerEpoch,
    coordinatorEpoch: entry.coordinatorEpoch,
    txn: entry.currentTxnFirstOffset,
    // A snapshot keeps no time of the batch but that of the producer.
    last: entry.lastBatch && { ...entry.lastBatch, timestamp: undefined },
  }));
}

const idempotent = (i: number, options: BatchOptions = {}) =>
  batchOf({
    count: 2,
    text: `r${i}`,
    timestamp: NOW_MS + i,
    producerId: 7,
    producerEpoch: 0,
    baseSequence: i * 2,
    ...options,
  });

/** The step `every-byte` of `.ci/run` takes all cuts; other runs take a part of them. */
const EVERY_BYTE = process.env['ODRADEK_EVERY_BYTE'] === '1';

describe('recovery', () => {
  it(
    'cuts the log at the last whole batch, wherever its last 64 KiB are cut (S4, S5)',
    async () => {
      const runtime = await written(
        Array.from({ length: 120 }, (_, i) => idempotent(i, { valueBytes: 200 + (i % 5) * 40 })),
      );
      const content = Buffer.from(runtime.disk.contentOf(SEGMENT));
      expect(content.length).toBeGreaterThan(64 * 1024);
      const ends: { end: number; nextOffset: number }[] = [{ end: 0, nextOffset: 0 }];
      for (const batch of batchesOf(content))
        ends.push({ end: batch.end, nextOffset: Number(batch.nextOffset) });
      const { disk } = runtime;
      let expected = ends.length - 1;
      for (let cut = content.length; cut >= content.length - 64 * 1024; cut--) {
        while (ends[expected]!.end > cut) expected--;
        // Near a boundary at every byte; elsewhere a cut inside a batch is like its neighbours: the header's
        // bytes and one in 16, unless every byte is asked for.
        const behind = cut - ends[expected]!.end;
        if (!EVERY_BYTE && behind > 70 && cut % 16 !== 0 && ends[expected + 1]!.end - cut > 3) continue;
        disk.setContent(SEGMENT, content.subarray(0, cut));
        const loaded = recoverFast(disk);
        if (
          loaded.nextOffset !== ends[expected]!.nextOffset ||
          disk.contentOf(SEGMENT).length !== ends[expected]!.end
        ) {
          expect([cut, loaded.nextOffset, disk.contentOf(SEGMENT).length]).toEqual([
            cut,
            ends[expected]!.nextOffset,
            ends[expected]!.end,
          ]);
        }
      }
      const once = recoverFast(disk);
      expect(recoverFast(disk).nextOffset).toBe(once.nextOffset);
    },
    EVERY_BYTE ? 300_000 : 120_000,
  );

  it('cuts zeros, garbage and a repeated end behind the last batch', async () => {
    const runtime = await written(Array.from({ length: 6 }, (_, i) => idempotent(i)));
    const content = Buffer.from(runtime.disk.contentOf(SEGMENT));
    const last = content.subarray(content.length - batchOf({ count: 2, text: 'r5' }).length);
    const tails = [
      Buffer.alloc(1),
      Buffer.alloc(4096),
      Buffer.alloc(300, 0xff),
      Buffer.from('garbage'.repeat(50)),
      last,
      Buffer.concat([last, last]),
    ];
    for (const tail of tails) {
      runtime.disk.setContent(SEGMENT, Buffer.concat([content, tail]));
      expect(recoverFast(runtime.disk).nextOffset).toBe(12);
      expect(runtime.disk.contentOf(SEGMENT).equals(content)).toBe(true);
    }
  });

  it('never takes a batch with a flipped bit for a good one, at any byte of a segment (S2)', async () => {
    const runtime = await written(Array.from({ length: 6 }, (_, i) => idempotent(i)));
    const content = Buffer.from(runtime.disk.contentOf(SEGMENT));
    const batches = [...batchesOf(content)].map(batch => ({
      position: batch.position,
      end: batch.end,
      base: Number(batch.baseOffset),
    }));
    for (let at = 0; at < content.length; at++) {
      const corrupt = Buffer.from(content);
      corrupt[at]! ^= 1 << (at % 8);
      runtime.disk.setContent(SEGMENT, corrupt);
      const loaded = recoverFast(runtime.disk);
      const hit = batches.find(batch => at < batch.end)!;
      const field = at - hit.position;
      // The checksum covers neither base offset nor leader epoch; a base offset is caught where it breaks
      // the order.
      const outsideChecksum = field < 8 || (field >= 12 && field < 16);
      if (!outsideChecksum) expect([at, loaded.nextOffset]).toEqual([at, hit.base]);
      const kept = runtime.disk.contentOf(SEGMENT);
      for (const batch of batchesOf(kept)) expect(batch.isValid()).toBe(true);
      let next = -1;
      for (const batch of batchesOf(kept)) {
        expect(Number(batch.baseOffset)).toBeGreaterThan(next);
        next = Number(batch.lastOffset);
      }
    }
  });

  it('reads nothing but the end after a clean stop, and only from the recovery point after another', async () => {
    const runtime = await written(
      Array.from({ length: 100 }, (_, i) => idempotent(i, { valueBytes: 500 })),
      { segmentBytes: 20_000 },
      true,
    );
    const opened = await openLog({ segmentBytes: 20_000 }, runtime);
    expect(opened.log.logEndOffset).toBe(200);
    expect(opened.log.checkpoints.recoveryPoint).toBe(200);
    for (let i = 100; i < 110; i++) opened.log.appendAsLeader(idempotent(i, { valueBytes: 500 }), 0);
    runtime.turn();
    runtime.die();
    runtime.disk.crash('keep');
    // Corruption in front of the recovery point is not looked at: that is for the reader to find.
    const content = Buffer.from(runtime.disk.contentOf(SEGMENT));
    content[100]! ^= 1;
    runtime.disk.setContent(SEGMENT, content);
    const again = await openLog({ segmentBytes: 20_000 }, runtime);
    expect(again.log.logEndOffset).toBe(220);
    await expect(readAll(again.log)).rejects.toThrow(/wrong checksum/);
    expect((await readAll(again.log, 100)).length).toBe(120);
  });

  it('gives the same answers with any auxiliary file missing or corrupt (S3, S7, S11)', async () => {
    const config = { segmentBytes: 4000, indexIntervalBytes: 300 };
    const batches: Buffer[] = [];
    for (let i = 0; i < 60; i++) {
      batches.push(idempotent(i, { isTransactional: true, valueBytes: 60 }));
      if (i % 5 === 4) batches.push(markerOf(7, 0, i % 10 === 4));
    }
    for (const clean of [true, false]) {
      const runtime = await written(
        batches.map(batch => Buffer.from(batch)),
        config,
        clean,
      );
      const describeLog = async (log: UnifiedLog) => {
        log.updateHighWatermark(log.logEndOffset);
        const byTime = await Promise.all(
          Array.from({ length: 64 }, (_, i) => log.fetchOffsetByTimestamp(NOW_MS + i)),
        );
        const abortedTransactions = await Promise.all(
          log.segments.all.map(segment =>
            abortedIn(log.read(segment.baseOffset, 1_000_000, 'txnCommitted', true)),
          ),
        );
        return {
          records: await readAll(log, 0, 500),
          byTime,
          abortedTransactions,
          producers: producersOf(log),
          epochs: log.epochEntries,
          lso: log.lastStableOffset,
        };
      };
      const reference = await describeLog(
        (await openLog(config, new ManualRuntime({ disk: runtime.disk.clone() }))).log,
      );
      expect(reference.records.length).toBe(132);
      const auxiliary = runtime.disk
        .paths()
        .filter(path => path.startsWith(DIRECTORY) && !path.endsWith('.log'));
      expect(auxiliary.length).toBeGreaterThan(clean ? 8 : 5);
      const corruptions: Record<string, (content: Buffer) => Buffer | undefined> = {
        missing: () => undefined,
        empty: () => Buffer.alloc(0),
        cut: content => content.subarray(0, Math.floor(content.length / 2)),
        'cut by a byte': content => content.subarray(0, content.length - 1),
        flipped: content => {
          const copy = Buffer.from(content);
          copy[copy.length >> 1]! ^= 0x10;
          return copy;
        },
        'zero-padded': content => Buffer.concat([content, Buffer.alloc(2040)]),
        garbage: content => Buffer.alloc(content.length, 0x41),
      };
      for (const path of auxiliary) {
        for (const [name, corrupt] of Object.entries(corruptions)) {
          // What cannot be told without reading all, in Kafka as here: aborted transactions that leave no
          // trace.
          if (clean && path.endsWith('.txnindex') && name !== 'cut by a byte') continue;
          if (clean && path.endsWith('.timeindex') && name === 'flipped') continue;
          const disk = runtime.disk.clone();
          const content = corrupt(Buffer.from(disk.contentOf(path)));
          if (content === undefined) disk.removeFileSync(path);
          else disk.setContent(path, content);
          const { log } = await openLog(config, new ManualRuntime({ disk }));
          const found = await describeLog(log);
          expect(found, `${path} ${name} ${clean ? 'clean' : 'unclean'}`).toEqual(reference);
        }
      }
    }
  }, 300_000);

  it('lets other work go on while it reads much', async () => {
    const runtime = await written(
      Array.from({ length: 64 }, (_, i) => idempotent(i, { valueBytes: 64 * 1024 })),
      { segmentBytes: 16 * 1024 * 1024 },
    );
    let bytes = 0;
    let inOneGo = 0;
    let inOneGoMax = 0;
    runtime.disk.fault = (operation, _path, count) => {
      if (operation !== 'read') return undefined;
      if (inOneGo === 0)
        queueMicrotask(() => {
          inOneGo = 0;
        });
      bytes += count;
      inOneGo += count;
      inOneGoMax = Math.max(inOneGoMax, inOneGo);
      return undefined;
    };
    const { log } = await openLog({ segmentBytes: 16 * 1024 * 1024 }, runtime);
    expect(log.logEndOffset).toBe(128);
    expect(bytes).toBeGreaterThan(4 * 1024 * 1024);
    expect(inOneGoMax).toBeLessThan(1024 * 1024);
  });

  it('finishes a swap that was interrupted, and removes what was still being cleaned or deleted', async () => {
    const runtime = await written(
      Array.from({ length: 10 }, (_, i) => idempotent(i, { valueBytes: 300 })),
      { segmentBytes: 2000 },
      true,
    );
    const logs = runtime.disk.paths().filter(path => path.endsWith('.log'));
    expect(logs.length).toBeGreaterThan(3);
    const merged = Buffer.concat([runtime.disk.contentOf(logs[0]!), runtime.disk.contentOf(logs[1]!)]);
    runtime.disk.setContent(`${logs[0]}.swap`, merged);
    runtime.disk.setContent(`${DIRECTORY}/00000000000000000001.log.deleted`, Buffer.alloc(9));
    runtime.disk.setContent(`${DIRECTORY}/99999999999999999999.index`, Buffer.alloc(8));
    const { log } = await openLog({ segmentBytes: 2000 }, runtime);
    expect(log.segments.size).toBe(logs.length - 1);
    expect((await readAll(log)).length).toBe(20);
    expect(runtime.disk.paths().some(path => /swap|log.deleted/.test(path))).toBe(false);

    runtime.disk.setContent(`${logs[0]}.swap`, Buffer.alloc(10));
    runtime.disk.setContent(`${DIRECTORY}/00000000000000000000.log.cleaned`, Buffer.alloc(10));
    runtime.die();
    runtime.disk.crash('keep');
    const again = await openLog({ segmentBytes: 2000 }, runtime);
    expect((await readAll(again.log)).length).toBe(20);
  });

  it.each([
    ['behind a gap', 0],
    ['with a corrupt offset', 1_000],
  ])('keeps the later segments when it finishes a swap whose last batch lies %s', async (_, shift) => {
    const batches = Array.from({ length: 10 }, (_, i) => idempotent(i, { valueBytes: 300 }));
    const size = batches[0]!.length;
    const config = { segmentBytes: 2000, cleanupPolicy: new Set(['compact'] as const) };
    const runtime = await written(batches, config, true);
    const logs = runtime.disk.paths().filter(path => path.endsWith('.log'));
    const [first, second] = logs.map(path => runtime.disk.contentOf(path));
    const merged = Buffer.concat([first!.subarray(0, size), second!.subarray(size)]);
    merged.writeBigInt64BE(BigInt(6 + shift), size);
    runtime.disk.setContent(`${logs[0]}.swap`, merged);
    const { log } = await openLog(config, runtime);
    expect([log.logEndOffset, (await readAll(log, 6)).length]).toEqual([20, 14]);
    if (shift === 0) expect((await readAll(log)).length).toBe(16);
  });

  it('keeps what was fsynced through a power failure, as a prefix with its producers (S4, S7)', async () => {
    for (const seed of seeds(60)) {
      let state = seed;
      const random = () => {
        state = (state * 48271) % 0x7fff_ffff;
        return state / 0x7fff_ffff;
      };
      const config = { segmentBytes: 1500, durability: 'fsync' as const };
      const opened = await openLog(config);
      let acked = 0;
      for (let i = 0; i < 25; i++) {
        const append = opened.log.appendAsLeader(idempotent(i, { valueBytes: 50 + (i % 7) * 30 }), 0);
        onDurable(opened.log, append, error => {
          if (error === undefined) acked = (i + 1) * 2;
        });
        if (random() < 0.5) opened.runtime.turn();
        if (random() < 0.3) await opened.runtime.settle();
      }
      expect(opened.log.durableEndOffset).toBe(acked);
      // An fsync that is on its way may still come back to the process that is dead by then.
      const ackedAtCrash = acked;
      opened.runtime.die();
      opened.runtime.disk.crash(seed % 3 === 0 ? 'lose' : random);
      const { log } = await openLog(config, new ManualRuntime({ disk: opened.runtime.disk.clone(), seed }));
      expect(Number(log.logEndOffset), `seed ${seed}`).toBeGreaterThanOrEqual(ackedAtCrash);
      const records = await readAll(log);
      expect(records.map(record => record.offset)).toEqual(
        Array.from({ length: Number(log.logEndOffset) }, (_, i) => i),
      );
      expect(records.every(({ offset, text }) => text === `r${Number(offset) >> 1}`)).toBe(true);
      if (log.logEndOffset > 0)
        expect(log.producerState.activeProducers.get(7)?.lastSequence).toBe(Number(log.logEndOffset) - 1);
    }
  });
});
