import { describe, expect, it } from 'vitest';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { ZERO_UUID } from '../../../../../src/common/base/uuid.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import type { ElectionState } from '../../../../../src/broker/raft/core/quorum-state.ts';
import type { QuorumStateStore } from '../../../../../src/broker/raft/storage/quorum-state-store.ts';
import type {
  CommittedBatch,
  LeaderAndEpoch,
  RaftListener,
  SnapshotReader,
} from '../../../../../src/broker/raft/raft-client.ts';
import { RaftDriver } from '../../../../../src/broker/raft/driver/raft-driver.ts';
import type { RaftMessage } from '../../../../../src/broker/raft/core/raft-message.ts';
import { noTransport, type RaftTransport } from '../../../../../src/broker/raft/driver/raft-transport.ts';
import { DEFAULT_TIMEOUTS } from '../../../../../src/broker/raft/core/ready.ts';
import { VoterSet, voterNode } from '../../../../../src/broker/raft/voter-set.ts';
import { encodeControlBatch, encodeDataBatch } from '../../../../../src/broker/raft/storage/raft-batch.ts';
import { RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import { encodeSnapshot } from '../../../../../src/broker/raft/storage/snapshot-file.ts';
import { PendingChanges } from '../../../../../src/broker/quorum/pending-changes.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryLog, NO_ROOM } from '../support/memory-log.ts';
import { directoryId } from '../support/raft-simulation.ts';

class MemoryStore implements QuorumStateStore {
  election: ElectionState | undefined;
  readonly calls: string[];
  failure: Error | undefined;

  constructor(calls: string[]) {
    this.calls = calls;
  }

  read(): ElectionState | undefined {
    return this.election;
  }

  write(election: ElectionState): void {
    if (this.failure !== undefined) throw this.failure;
    this.election = election;
    this.calls.push(`quorum-state ${election.epoch}`);
  }
}

/** Writes down what it hears. */
class Recorder implements RaftListener {
  readonly heard: string[] = [];
  values: string[] = [];

  handleCommit(batches: readonly CommittedBatch[]): void {
    for (const { baseOffset, records, controlRecords } of batches) {
      const values = records.map(record => record.toString());
      this.values.push(...values);
      this.heard.push(
        `${baseOffset}: ${[...values, ...controlRecords.map(control => control.type)].join(' ')}`,
      );
    }
  }

  handleLoadSnapshot(reader: SnapshotReader): void {
    this.values = [...reader.batches()].flatMap(batch => batch.records.map(record => record.toString()));
    this.heard.push(`snapshot ${reader.snapshotId.offset}`);
  }

  handleLeaderChange({ leaderId, epoch }: LeaderAndEpoch): void {
    this.heard.push(`leader ${leaderId} epoch ${epoch}`);
  }

  beginShutdown(): void {
    this.heard.push('shutdown');
  }
}

class Harness {
  readonly clock = new ManualRuntime();
  readonly calls: string[] = [];
  readonly log = new MemoryLog(this.calls);
  readonly store = new MemoryStore(this.calls);
  readonly fatal: Error[] = [];
  readonly bootstrapIds: readonly number[];
  driver: RaftDriver;

  constructor(voters = VoterSet.ofIds([1]), transport = noTransport, bootstrapIds: readonly number[] = []) {
    this.bootstrapIds = bootstrapIds;
    this.driver = this.newDriver(voters, transport);
  }

  newDriver(voters = VoterSet.ofIds([1]), transport: RaftTransport = noTransport): RaftDriver {
    this.driver = new RaftDriver(
      this.clock,
      silentLogger,
      {
        ...DEFAULT_TIMEOUTS,
        self: { id: 1, directoryId: directoryId(1) },
        staticVoters: voters,
        bootstrapIds: this.bootstrapIds,
        onFatal: error => this.fatal.push(error),
      },
      { log: this.log, store: this.store, transport },
    );
    return this.driver;
  }

  /** Lets promises and the ends of turns run until nothing is left to do. */
  async settle(): Promise<void> {
    for (let round = 0; round < 10; round++) {
      this.clock.turn();
      for (let i = 0; i < 10; i++) await Promise.resolve();
    }
  }
}

const value = (text: string): Buffer => Buffer.from(text);

describe('RaftDriver of a sole voter', () => {
  it('leads when start resolves, and its listeners hear so when the start of the epoch is on disk', async () => {
    const harness = new Harness();
    await harness.driver.start();
    expect(harness.driver.leaderAndEpoch()).toEqual({ leaderId: 1, epoch: 1 });
    const recorder = new Recorder();
    harness.log.manual = true;
    harness.driver.register(recorder);
    await harness.settle();
    expect(recorder.heard).toEqual(['0: leaderChange', 'leader 1 epoch 1']);
    expect(harness.calls).toEqual(['fsync', 'quorum-state 1', 'epoch 1', 'append 0-0', 'fsync', 'commit 1']);
  });

  it('commits nothing before the fsync that follows its append has ended', async () => {
    const harness = new Harness();
    await harness.driver.start();
    await harness.settle();
    harness.log.manual = true;
    harness.calls.length = 0;
    const recorder = new Recorder();
    harness.driver.register(recorder);
    expect(harness.driver.scheduleAppend(1, [value('a'), value('b')])).toBe(2);
    await harness.settle();
    expect(harness.calls).toEqual(['append 1-2', 'fsync']);
    expect(harness.driver.highWatermark()).toBe(1);
    expect(recorder.values).toEqual([]);
    harness.log.finishFlush();
    await harness.settle();
    expect(harness.calls).toEqual(['append 1-2', 'fsync', 'commit 3']);
    expect(recorder.values).toEqual(['a', 'b']);
  });

  it('writes all batches of a turn at once, and those that come during an fsync share the next one', async () => {
    const harness = new Harness();
    await harness.driver.start();
    await harness.settle();
    harness.log.manual = true;
    harness.calls.length = 0;
    const { driver } = harness;
    expect([
      driver.scheduleAppend(1, [value('a')]),
      driver.scheduleAppend(1, [value('b'), value('c')]),
    ]).toEqual([1, 3]);
    await harness.settle();
    driver.scheduleAppend(1, [value('d')]);
    await harness.settle();
    driver.scheduleAppend(1, [value('e')]);
    await harness.settle();
    expect(harness.calls).toEqual(['append 1-3', 'fsync', 'append 4-4', 'append 5-5']);
    harness.log.finishFlush();
    await harness.settle();
    expect(harness.calls.slice(4)).toEqual(['commit 4', 'fsync']);
    harness.log.finishFlush();
    await harness.settle();
    expect(driver.highWatermark()).toBe(6);
  });

  it('stops for good when an fsync fails: nothing more is committed and whoever asks is refused', async () => {
    const harness = new Harness();
    await harness.driver.start();
    await harness.settle();
    const recorder = new Recorder();
    harness.driver.register(recorder);
    await harness.settle();
    harness.log.manual = true;
    harness.driver.scheduleAppend(1, [value('a')]);
    await harness.settle();
    harness.log.finishFlush(new Error('EIO'));
    await harness.settle();
    expect(harness.fatal.map(error => error.message)).toEqual(['EIO']);
    expect(recorder.heard.at(-1)).toBe('shutdown');
    expect(recorder.values).toEqual([]);
    expect(() => harness.driver.scheduleAppend(1, [value('b')])).toThrow(
      expect.objectContaining({ code: Errors.NOT_LEADER_OR_FOLLOWER }),
    );
    expect(harness.calls.filter(call => call === 'fsync')).toHaveLength(3);
  });

  it('stops when the quorum state cannot be written, before it has appended anything', async () => {
    const harness = new Harness();
    harness.store.failure = new Error('ENOSPC');
    await harness.driver.start();
    await harness.settle();
    expect(harness.fatal.map(error => error.message)).toEqual(['ENOSPC']);
    expect(harness.log.batches).toEqual([]);
  });

  it('refuses an append in an epoch that it does not lead in, and one that is too large', async () => {
    const harness = new Harness();
    await harness.driver.start();
    await harness.settle();
    expect(() => harness.driver.scheduleAppend(0, [value('a')])).toThrow(
      expect.objectContaining({ code: Errors.NOT_LEADER_OR_FOLLOWER }),
    );
    expect(() => harness.driver.scheduleAppend(1, [Buffer.alloc(9 * 1024 * 1024)])).toThrow(
      expect.objectContaining({ code: Errors.RECORD_LIST_TOO_LARGE }),
    );
  });

  it('replays the log to a listener after a restart, and tells it of the leader only then', async () => {
    const harness = new Harness();
    await harness.driver.start();
    await harness.settle();
    harness.driver.scheduleAppend(1, [value('a')]);
    await harness.settle();
    await harness.driver.shutdown();
    expect(harness.log.closed).toBe(true);
    const driver = harness.newDriver();
    const recorder = new Recorder();
    driver.register(recorder);
    await driver.start();
    await harness.settle();
    expect(recorder.heard).toEqual(['0: leaderChange', '1: a', '2: leaderChange', 'leader 1 epoch 2']);
  });

  it('gives a listener that comes late the snapshot and what follows', async () => {
    const harness = new Harness();
    await harness.driver.start();
    await harness.settle();
    const { driver } = harness;
    driver.scheduleAppend(1, [value('a')]);
    driver.scheduleAppend(1, [value('b')]);
    await harness.settle();
    const writer = driver.createSnapshot({ offset: 3, epoch: 1 }, 5);
    writer!.append([value('a and b')]);
    await writer!.freeze();
    driver.scheduleAppend(1, [value('c')]);
    await harness.settle();
    const recorder = new Recorder();
    driver.register(recorder);
    await harness.settle();
    expect(recorder.heard).toEqual(['snapshot 3', '3: c', 'leader 1 epoch 1']);
    expect(recorder.values).toEqual(['a and b', 'c']);
  });

  it('makes no snapshot above the high watermark, of another epoch, or twice', async () => {
    const harness = new Harness();
    await harness.driver.start();
    await harness.settle();
    const { driver } = harness;
    expect(() => driver.createSnapshot({ offset: 2, epoch: 1 }, 0)).toThrow(RangeError);
    expect(() => driver.createSnapshot({ offset: 1, epoch: 7 }, 0)).toThrow(RangeError);
    await driver.createSnapshot({ offset: 1, epoch: 1 }, 0)!.freeze();
    expect(driver.createSnapshot({ offset: 1, epoch: 1 }, 0)).toBeUndefined();
    expect(driver.latestSnapshotId()).toEqual({ offset: 1, epoch: 1 });
  });

  it('takes its voters from the snapshot of formatting and writes them into the log', async () => {
    const harness = new Harness(new VoterSet([]));
    const voters = new VoterSet([
      voterNode(1, directoryId(1), [{ name: 'CONTROLLER', host: 'localhost', port: 9093 }]),
    ]);
    const header = { lastContainedLogTimestamp: 0, kraftVersion: 1, voters };
    harness.log.snapshots.push({
      id: { offset: 0, epoch: 0 },
      bytes: encodeSnapshot(0, header, [], () => 0),
    });
    const recorder = new Recorder();
    harness.driver.register(recorder);
    await harness.driver.start();
    await harness.settle();
    expect(recorder.heard).toEqual(['0: leaderChange kraftVersion voters', 'leader 1 epoch 1']);
    expect(harness.driver.status().voters.get(1)?.endpoints[0]?.port).toBe(9093);
  });

  it('does not lead where the snapshot of formatting names another directory id', async () => {
    const harness = new Harness(new VoterSet([]));
    const voters = new VoterSet([voterNode(1, directoryId(9))]);
    const header = { lastContainedLogTimestamp: 0, kraftVersion: 1, voters };
    harness.log.snapshots.push({
      id: { offset: 0, epoch: 0 },
      bytes: encodeSnapshot(0, header, [], () => 0),
    });
    await harness.driver.start();
    await harness.settle();
    expect(harness.driver.leaderAndEpoch()).toEqual({ leaderId: undefined, epoch: 0 });
  });
});

describe('RaftDriver among three voters', () => {
  const vote: RaftMessage = {
    type: 'vote',
    from: 2,
    to: 1,
    correlationId: 1,
    epoch: 4,
    candidate: { id: 2, directoryId: ZERO_UUID },
    voter: { id: 1, directoryId: ZERO_UUID },
    lastEpoch: 0,
    lastOffset: 0,
    preVote: false,
  };

  it('writes down its vote before it sends it', async () => {
    const calls: string[] = [];
    const transport: RaftTransport = { send: message => calls.push(`send ${message.type}`) };
    const harness = new Harness(VoterSet.ofIds([1, 2, 3]), transport);
    await harness.driver.start();
    const write = harness.store.write.bind(harness.store);
    harness.store.write = election => {
      calls.push(`vote for ${election.votedKey?.id} written`);
      write(election);
    };
    harness.driver.receive(vote, undefined);
    expect(calls).toEqual(['vote for 2 written', 'send voteResponse']);
  });

  /** A follower of node 2 in epoch 1, which answers its fetches as a test says. */
  async function following(bootstrapIds: number[] = []): Promise<{
    harness: Harness;
    sent: RaftMessage[];
    last(type: RaftMessage['type']): RaftMessage;
    claim(leaderId: number, epoch: number): void;
    answer(changes: object, records?: Buffer): void;
    nextRequest(): Promise<RaftMessage>;
  }> {
    const sent: RaftMessage[] = [];
    /** How much had been sent when the last answer came. */
    let answered = 0;
    const harness = new Harness(
      VoterSet.ofIds([1, 2, 3]),
      { send: message => sent.push(message) },
      bootstrapIds,
    );
    await harness.driver.start();
    const claim = (leaderId: number, epoch: number): void =>
      harness.driver.receive(
        {
          type: 'beginQuorumEpoch',
          from: leaderId,
          to: 1,
          correlationId: 1,
          epoch,
          leaderId,
          voter: { id: 1, directoryId: ZERO_UUID },
        },
        undefined,
      );
    const last = (type: RaftMessage['type']): RaftMessage => sent.findLast(each => each.type === type)!;
    const nextRequest = async (): Promise<RaftMessage> => {
      await harness.settle();
      if (sent.length === answered) harness.clock.advance(DEFAULT_TIMEOUTS.retryBackoffMs);
      await harness.settle();
      expect(sent.length).toBe(answered + 1);
      return sent.at(-1)!;
    };
    const answer = (changes: object, records?: Buffer): void => {
      answered = sent.length;
      const { correlationId } = sent.at(-1)!;
      const common = { from: 2, to: 1, correlationId, error: 0, leaderId: 2, epoch: 1 };
      const fetched = { type: 'fetchResponse', highWatermark: 0, logStartOffset: 0 };
      harness.driver.receive({ ...common, ...fetched, ...changes } as RaftMessage, records);
    };
    claim(2, 1);
    expect(sent.at(-1)).toMatchObject({ type: 'fetch', to: 2, fetchOffset: 0 });
    return { harness, sent, last, claim, answer, nextRequest };
  }

  const at = (baseOffset: number) => ({ baseOffset, epoch: 1, timestamp: 0 });
  const good = encodeDataBatch([value('a'), value('b')], at(0));
  const changed = (bytes: Buffer, change: (batch: RecordBatch) => void): Buffer => {
    const batch = new RecordBatch(Buffer.from(bytes));
    change(batch);
    batch.updateCrc();
    return batch.buffer;
  };

  it.each([
    ['with another checksum', Buffer.concat([good.subarray(0, -1), value('c')])],
    ['of another magic', Buffer.concat([good.subarray(0, 16), Buffer.of(1), good.subarray(17)])],
    ['that declares more records than it holds', changed(good, ({ buffer }) => buffer.writeInt32BE(3, 57))],
    ['with fewer offsets than records', changed(good, ({ buffer }) => buffer.writeInt32BE(0, 23))],
    ['that ends before it begins', changed(good, ({ buffer }) => buffer.writeInt32BE(-7, 23))],
    ['of a producer', changed(good, ({ buffer }) => buffer.writeBigInt64BE(5n, 43))],
    ['of no epoch', changed(good, batch => batch.setPartitionLeaderEpoch(-1))],
    ['compressed with a codec that there is not', changed(good, ({ buffer }) => buffer.writeInt16BE(6, 21))],
    ['whose records are cut', changed(good, ({ buffer }) => buffer.writeInt8(120, 61))],
    ['of control records that are none', changed(good, ({ buffer }) => buffer.writeInt16BE(0x20, 21))],
    ['that names a voter twice', twice()],
  ])('takes a batch %s for none, and asks again later', async (_what, bad) => {
    const { harness, answer, nextRequest } = await following();
    answer({}, Buffer.concat([good, changed(bad, batch => batch.setBaseOffset(2))]));
    expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 2 });
    expect(harness.log.endOffset).toBe(2);
    answer({}, bad);
    expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 2 });
    answer({}, encodeDataBatch([value('c')], at(2)));
    expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 3 });
    expect(harness.fatal).toEqual([]);
  });

  function twice(): Buffer {
    const batch = encodeControlBatch([{ type: 'voters', voters: VoterSet.ofIds([1, 2]) }], at(0));
    // The first voter's id follows the version and the length of the list: it becomes that of the second one.
    const first = batch.indexOf(Buffer.of(0, 0, 0, 1), 61 + 8);
    batch.writeInt32BE(2, first);
    return changed(batch, () => {});
  }

  const snapshotId = { offset: 9, epoch: 1 };
  const header = { lastContainedLogTimestamp: 0, kraftVersion: 0, voters: undefined };
  const snapshot = encodeSnapshot(1, header, [[value('a')]], () => 0);

  it.each([
    ['with a corrupt byte', Buffer.from(snapshot.map((byte, index) => (index === 70 ? byte ^ 1 : byte)))],
    ['that is cut', snapshot.subarray(0, -3)],
    ['without a footer', snapshot.subarray(0, new RecordBatch(snapshot).end)],
    ['without a header', snapshot.subarray(new RecordBatch(snapshot).end)],
  ])('installs no snapshot %s, and fetches it again', async (_what, bytes) => {
    const { harness, answer, nextRequest } = await following();
    const ask = async (): Promise<void> => {
      answer({ snapshotId });
      expect(await nextRequest()).toMatchObject({ type: 'fetchSnapshot', snapshotId, position: 0 });
    };
    const part = { type: 'fetchSnapshotResponse', snapshotId, position: 0 };
    await ask();
    answer({ ...part, size: bytes.length, bytes });
    harness.clock.advance(DEFAULT_TIMEOUTS.fetchMaxWaitMs);
    expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 0 });
    expect(harness.log.snapshots).toEqual([]);
    await ask();
    answer({ ...part, size: snapshot.length, bytes: snapshot });
    expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 9, lastFetchedEpoch: 1 });
    expect(harness.log.snapshots).toHaveLength(1);
    expect(harness.fatal).toEqual([]);
  });

  it('goes on as a reader if its disk has no room for a snapshot, and installs it when there is room', async () => {
    const { harness, sent, answer, nextRequest } = await following();
    const { log, clock } = harness;
    const offer = async (): Promise<void> => {
      answer({ snapshotId });
      await nextRequest();
      answer({
        type: 'fetchSnapshotResponse',
        snapshotId,
        position: 0,
        size: snapshot.length,
        bytes: snapshot,
      });
    };
    log.isFull = true;
    await offer();
    const asked = sent.length;
    clock.advance(DEFAULT_TIMEOUTS.fetchMaxWaitMs);
    expect(sent).toHaveLength(asked);
    expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 0, replica: { id: -1 } });
    log.isFull = false;
    clock.advance(1_000);
    await offer();
    expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 9, replica: { id: 1 } });
    expect(harness.fatal).toEqual([]);
  });

  it.each([
    ['on its disk', false],
    ['waiting for room on its disk', true],
  ])(
    'keeps only the newest of many batches decoded, and delivers the others that are %s',
    async (_, isFull) => {
      const { harness, answer, nextRequest } = await following();
      const { driver, log } = harness;
      const recorder = new Recorder();
      const sizes = new Set<number>();
      const handleCommit = recorder.handleCommit.bind(recorder);
      recorder.handleCommit = batches => {
        sizes.add(batches.length);
        handleCommit(batches);
      };
      driver.register(recorder);
      log.isFull = isFull;
      const count = 40_000;
      const values = Array.from({ length: count }, (_, offset) => `${offset}`);
      const batches = values.map((each, offset) => encodeDataBatch([value(each)], at(offset)));
      // The leader needs this follower to commit anything, so nothing can be delivered before the last batch.
      for (let offset = 0; offset < count; offset += 10_000) {
        answer({}, Buffer.concat(batches.slice(offset, offset + 10_000)));
        await nextRequest();
      }
      expect(driver.undeliveredBatches.length).toBeLessThan(30_000);
      expect(driver.undeliveredBatches.at(-1)).toMatchObject({ lastOffset: count - 1 });
      const changes = new PendingChanges(driver, { lastReadOffset: -1 });
      expect(changes.offsetOf(ZERO_UUID, 0)).toBe(Number(driver.undeliveredBatches[0]!.baseOffset) - 1);
      answer({ highWatermark: count });
      for (let round = 0; round < 20; round++) await harness.settle();
      expect(recorder.values.join()).toBe(values.join());
      expect(Math.max(...sizes)).toBe(500);
      expect(driver.undeliveredBatches).toEqual([]);
      expect(harness.fatal).toEqual([]);
    },
  );

  it('goes on when a snapshot from its leader overtakes the one that it writes itself', async () => {
    const { harness, answer, nextRequest } = await following();
    answer({ highWatermark: 2 }, good);
    await nextRequest();
    const own = harness.driver.createSnapshot({ offset: 2, epoch: 1 }, 0)!;
    answer({ snapshotId });
    await nextRequest();
    const part = { type: 'fetchSnapshotResponse', snapshotId, position: 0 };
    answer({ ...part, size: snapshot.length, bytes: snapshot });
    await nextRequest();
    harness.log.maybeClean = () => true;
    await own.freeze();
    expect(harness.log.startOffset).toBe(9);
    expect(harness.fatal).toEqual([]);
  });

  it.each([
    ['a snapshot of what it has', { snapshotId: { offset: 1, epoch: 1 } }],
    ['a snapshot of nothing', { snapshotId: { offset: 0, epoch: 0 } }],
    ['a log that parts from its own below the start', { divergingEpoch: { epoch: 1, offset: -5 } }],
    ['a log that parts from its own in a later epoch', { divergingEpoch: { epoch: 7, offset: 1 } }],
  ])('asks again when the leader speaks of %s', async (_what, changes) => {
    const { harness, answer, nextRequest } = await following();
    answer({}, good);
    expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 2 });
    answer(changes);
    expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 2 });
    expect(harness.fatal).toEqual([]);
  });

  it.each([
    ['follows its leader', 0],
    ['looks for a leader', DEFAULT_TIMEOUTS.fetchTimeoutMs],
  ])(
    'names itself in no fetch before the fsync of what it kept in memory, while it %s',
    async (_, silenceMs) => {
      const { harness, sent, answer, nextRequest } = await following([-2]);
      const { log, clock, driver } = harness;
      log.isFull = true;
      answer({}, good);
      expect(await nextRequest()).toMatchObject({ type: 'fetch', fetchOffset: 2, replica: { id: -1 } });
      clock.advance(silenceMs);
      /** Lets all requests fail for a while. Returns the ids in the fetches. */
      const fetchersWithin = async (ms: number): Promise<number[]> => {
        const from = sent.length;
        for (let passed = 0; passed < ms; passed += 100) {
          for (const { to, correlationId } of sent.slice(-3)) driver.requestFailed(to, correlationId);
          clock.advance(100);
          await harness.settle();
        }
        return sent.slice(from).flatMap(message => (message.type === 'fetch' ? [message.replica.id] : []));
      };
      log.isFull = false;
      log.manual = true;
      expect(await fetchersWithin(1_300)).not.toContain(1);
      expect(harness.calls.slice(-3)).toEqual(['append 0-1', 'commit 0', 'fsync']);
      log.finishFlush();
      expect(await fetchersWithin(400)).toContain(1);
      expect(harness.fatal).toEqual([]);
    },
  );

  it('grants no vote that its full disk cannot store, also if it is asked again (M2)', async () => {
    const { harness, sent } = await following();
    harness.store.failure = NO_ROOM;
    harness.driver.receive(vote, undefined);
    harness.driver.receive(vote, undefined);
    expect(sent.filter(({ type }) => type === 'voteResponse')).toMatchObject([
      { voteGranted: false },
      { voteGranted: false },
    ]);
    expect(harness.fatal).toEqual([]);
  });

  it('repeats an fsync during which its disk became full, before it names itself in a fetch', async () => {
    const { harness, sent, claim, answer } = await following();
    const { log, store, clock } = harness;
    log.manual = true;
    answer({}, good);
    store.failure = NO_ROOM;
    claim(2, 2);
    log.finishFlush();
    await harness.settle();
    store.failure = undefined;
    clock.advance(1_300);
    await harness.settle();
    const from = sent.length;
    answer({ epoch: 2 });
    expect(sent.slice(from)).toEqual([]);
    log.finishFlush();
    await harness.settle();
    expect(sent.slice(from)).toMatchObject([{ type: 'fetch', fetchOffset: 2, replica: { id: 1 } }]);
  });

  it('tells the leader of an earlier epoch that it is fenced', async () => {
    const { last, claim } = await following();
    claim(3, 2);
    claim(2, 1);
    expect(last('beginQuorumEpochResponse')).toMatchObject({
      error: Errors.FENCED_LEADER_EPOCH,
      leaderId: 3,
      epoch: 2,
    });
  });

  it('keeps its stored vote when the leader of that epoch resigns (M2)', async () => {
    const { harness, claim } = await following();
    harness.driver.receive(vote, undefined);
    claim(2, 4);
    const request = { from: 2, to: 1, correlationId: 2, epoch: 4, leaderId: 2, preferredCandidates: [] };
    harness.driver.receive({ type: 'endQuorumEpoch', ...request }, undefined);
    expect(harness.store.election).toMatchObject({ epoch: 4, votedKey: { id: 2 } });
  });

  it('does not believe that a second node leads in the epoch of its leader', async () => {
    const { harness, last, claim, answer } = await following();
    claim(3, 1);
    expect(last('beginQuorumEpochResponse')).toMatchObject({ error: Errors.INVALID_REQUEST, leaderId: 2 });
    answer({ leaderId: 3 });
    expect(harness.driver.leaderAndEpoch()).toEqual({ leaderId: 2, epoch: 1 });
    expect(harness.fatal).toEqual([]);
  });

  it('goes to no epoch after which there could not be another', async () => {
    const { harness, last, claim, answer } = await following();
    claim(3, 0x7fff_ffff);
    expect(last('beginQuorumEpochResponse')).toMatchObject({ error: Errors.INVALID_REQUEST });
    answer({ leaderId: undefined, epoch: 0x7fff_ffff });
    expect(harness.driver.leaderAndEpoch()).toEqual({ leaderId: 2, epoch: 1 });
  });

  /** A leader of a quorum of two whose other voter says what a test has it say. */
  async function leading(): Promise<{
    harness: Harness;
    sent: RaftMessage[];
    answer(type: RaftMessage['type'], changes: object): void;
    fetch(fetchOffset: number, id?: number, disk?: number): void;
  }> {
    const sent: RaftMessage[] = [];
    const transport: RaftTransport = { send: message => sent.push(message) };
    const harness = new Harness(new VoterSet([]), transport);
    const voters = new VoterSet([voterNode(1, directoryId(1)), voterNode(2, directoryId(2))]);
    const header = { lastContainedLogTimestamp: 0, kraftVersion: 1, voters };
    harness.log.snapshots.push({
      id: { offset: 0, epoch: 0 },
      bytes: encodeSnapshot(0, header, [], () => 0),
    });
    const answer = (type: RaftMessage['type'], changes: object): void => {
      const request = sent.findLast(message => `${message.type}Response` === type)!;
      const { correlationId, epoch } = request as RaftMessage & { epoch: number };
      const message = {
        type,
        from: 2,
        to: 1,
        correlationId,
        error: 0,
        leaderId: undefined,
        epoch,
        ...changes,
      };
      harness.driver.receive(message as RaftMessage, undefined);
    };
    let correlationId = 1_000;
    const fetch = (fetchOffset: number, id = 2, disk = id): void => {
      harness.driver.receive(
        {
          type: 'fetch',
          from: id,
          to: 1,
          correlationId: correlationId++,
          epoch: 1,
          replica: { id, directoryId: directoryId(disk) },
          fetchOffset,
          lastFetchedEpoch: fetchOffset === 0 ? 0 : 1,
          highWatermark: -1,
          maxWaitMs: 0,
        },
        undefined,
      );
    };
    await harness.driver.start();
    harness.clock.advance(2_000);
    answer('voteResponse', { voteGranted: true });
    answer('voteResponse', { voteGranted: true });
    await harness.settle();
    expect(harness.driver.leaderAndEpoch()).toEqual({ leaderId: 1, epoch: 1 });
    return { harness, sent, answer, fetch };
  }

  it.each([
    ['sends records if it has them', false],
    ['refuses a replica behind its start', true],
  ])('offers no snapshot that has become corrupt, asks for a new one, and meanwhile %s', async (_, isCut) => {
    const { harness, sent, fetch } = await leading();
    const { driver, log, clock } = harness;
    const end = Number(driver.logEndOffset());
    fetch(end);
    const id = { offset: end, epoch: 1 };
    log.maybeClean = () => isCut && log.deleteBeforeSnapshot(id);
    await driver.createSnapshot(id, 0)!.freeze();
    let alarms = 0;
    driver.watchCorruptSnapshot(() => alarms++);
    const ask = async (): Promise<RaftMessage | undefined> => {
      fetch(0, 7);
      await harness.settle();
      return sent.findLast(({ to }) => to === 7);
    };
    expect(await ask()).toMatchObject({ error: Errors.NONE, snapshotId: id });
    log.snapshots.pop();
    log.snapshots.push({ id, bytes: Buffer.from('no snapshot') });
    for (let seconds = 0; seconds < 11; seconds++) {
      clock.advance(1_000);
      fetch(end);
    }
    const refusal = await ask();
    expect(refusal).toMatchObject({ error: Errors.SNAPSHOT_NOT_FOUND });
    expect(refusal).not.toHaveProperty('snapshotId');
    expect(await ask()).toMatchObject(
      isCut ? { error: Errors.SNAPSHOT_NOT_FOUND } : { error: Errors.NONE, readFrom: 0 },
    );
    expect(alarms).toBe(1);
    // Without the replica nothing more may be committed, so the new snapshot can have the same id.
    const writer = driver.createSnapshot(id, 0)!;
    log.snapshots.pop();
    await writer.freeze();
    expect(await ask()).toMatchObject({ error: Errors.NONE, snapshotId: id });
    expect(harness.fatal).toEqual([]);
  });

  /** What became of a promise so far. */
  function outcomeOf(promise: Promise<unknown>): { value: unknown } {
    const outcome: { value: unknown } = { value: 'pending' };
    promise.then(
      () => {
        outcome.value = 'done';
      },
      (error: { code: number }) => {
        outcome.value = error.code;
      },
    );
    return outcome;
  }

  it('does not take a node that came back with another disk for the voter that it was', async () => {
    const { harness, fetch } = await leading();
    fetch(3, 2, 9);
    expect(harness.driver.status().replicas).toMatchObject([
      { id: 1, isVoter: true },
      { id: 2, directoryId: directoryId(2), isVoter: true, logEndOffset: -1 },
      { id: 2, directoryId: directoryId(9), isVoter: false, logEndOffset: 3 },
    ]);
    for (let ms = 0; ms < 3 * DEFAULT_TIMEOUTS.fetchTimeoutMs; ms += 500) {
      harness.clock.advance(500);
      fetch(3, 2, 9);
    }
    expect(harness.driver.leaderAndEpoch().leaderId).toBeUndefined();
  });

  it('answers for a new voter only when that has caught up and the record is committed', async () => {
    const { harness, fetch } = await leading();
    fetch(3);
    await harness.settle();
    const options = { timeoutMs: 1_000, ackWhenCommitted: true };
    const added = outcomeOf(harness.driver.addVoter(voterNode(3, directoryId(3)), options));
    await harness.settle();
    expect(harness.driver.voters.ids).toEqual([1, 2]);
    fetch(3, 3);
    await harness.settle();
    expect(harness.driver.voters.ids).toEqual([1, 2, 3]);
    expect(added.value).toBe('pending');
    fetch(4, 3);
    await harness.settle();
    expect(added.value).toBe('done');
  });

  it('answers for a new voter at once if asked to, when the record is appended', async () => {
    const { harness, fetch } = await leading();
    fetch(3);
    fetch(3, 3);
    const options = { timeoutMs: 1_000, ackWhenCommitted: false };
    const added = outcomeOf(harness.driver.addVoter(voterNode(3, directoryId(3)), options));
    await harness.settle();
    expect(added.value).toBe('done');
    expect(harness.driver.highWatermark()).toBe(3);
  });

  it('gives up on a new voter that does not catch up, and on a change that is not committed, in time', async () => {
    const { harness, fetch } = await leading();
    fetch(3);
    const options = { timeoutMs: 1_000, ackWhenCommitted: true };
    const added = outcomeOf(harness.driver.addVoter(voterNode(3, directoryId(3)), options));
    const removed = outcomeOf(harness.driver.removeVoter({ id: 2, directoryId: directoryId(2) }, options));
    await harness.settle();
    // The one that goes has no say in it: the leader alone is the majority that is left.
    expect(removed.value).toBe('done');
    const moved = voterNode(1, directoryId(1), [{ name: 'C', host: 'h', port: 1 }]);
    harness.log.manual = true;
    const updated = outcomeOf(harness.driver.updateVoter(moved, options));
    harness.clock.advance(1_000);
    await harness.settle();
    expect([added.value, updated.value]).toEqual([Errors.REQUEST_TIMED_OUT, Errors.REQUEST_TIMED_OUT]);
  });

  it('says that a change may be lost when leadership is', async () => {
    const { harness, fetch } = await leading();
    fetch(3);
    const moved = voterNode(2, directoryId(2), [{ name: 'C', host: 'h', port: 1 }]);
    const updated = outcomeOf(
      harness.driver.updateVoter(moved, { timeoutMs: 9_000, ackWhenCommitted: true }),
    );
    await harness.settle();
    expect(updated.value).toBe('pending');
    harness.driver.resign(1);
    await harness.settle();
    expect(updated.value).toBe(Errors.NOT_LEADER_OR_FOLLOWER);
  });

  it('waits with its end until the others know that it has resigned, or too long', async () => {
    const { harness, sent, answer, fetch } = await leading();
    fetch(3);
    await harness.settle();
    const stopped = outcomeOf(harness.driver.shutdown());
    await harness.settle();
    expect(sent.at(-1)).toMatchObject({ type: 'endQuorumEpoch', preferredCandidates: [{ id: 2 }] });
    expect(stopped.value).toBe('pending');
    answer('endQuorumEpochResponse', { leaderId: 1 });
    await harness.settle();
    expect(stopped.value).toBe('done');
    expect(harness.log.closed).toBe(true);

    const silent = await leading();
    const late = outcomeOf(silent.harness.driver.shutdown());
    await silent.harness.settle();
    expect(late.value).toBe('pending');
    silent.harness.clock.advance(DEFAULT_TIMEOUTS.requestTimeoutMs);
    await silent.harness.settle();
    expect(late.value).toBe('done');
  });

  it('tells who watches of each leader and epoch', async () => {
    const { harness } = await leading();
    let changes = 0;
    harness.driver.watchLeader(() => changes++);
    harness.driver.resign(1);
    await harness.settle();
    expect(changes).toBe(1);
  });
});
