import { expect, it } from 'vitest';
import { Backoff } from '../../../../src/common/base/backoff.ts';
import {
  type AcquireRequest,
  type FetchedBatch,
  InFlightRecords,
  type Transition,
} from '../../../../src/broker/share-delivery/in-flight-records.ts';
import {
  AcknowledgeType,
  isComplete,
  RecordState,
  type StateBatch,
} from '../../../../src/broker/share-delivery/record-state.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { seeds } from '../../../support/runner/seed.ts';

/* The records in flight, compared with a model that has an entry for each offset and looks at all of them each time. */

interface Entry {
  state: RecordState;
  deliveryCount: number;
  member: string;
  untilMs: number;
  /** The end of the back-off. */
  dueMs?: number;
  /** While a change is being stored. */
  next: RecordState | undefined;
  readonly key: number | undefined;
}

interface LogBatch {
  readonly first: number;
  readonly last: number;
  isHidden: boolean;
  /** By offset. Compaction removes some. */
  readonly keys: Map<number, number | undefined>;
}

const MEMBERS = ['ann', 'ben', 'cas'];
const LIMITS = { maxDeliveryCount: 5, maxInFlight: 30 };
const LOCK_MS = 100;

/** As `expect(actual).toEqual(expected)`, which would take most of the time of the test. */
function same(actual: unknown, expected: unknown, what = 'it'): void {
  if (actual === expected || JSON.stringify(actual) === JSON.stringify(expected)) return;
  throw new Error(`${what}: ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`);
}

class World {
  readonly ordersKeys: boolean;
  readonly hasDeadLetters: boolean;
  readonly backoff: Backoff | undefined;
  readonly real: InFlightRecords;
  readonly log: LogBatch[] = [];
  logStart = 0;
  logEnd = 0;
  nowMs = 0;
  start = 0;
  end = 0;
  readonly entries = new Map<number, Entry>();
  /** Changes that are being stored, with the offsets that they concern. */
  readonly transitions: { readonly transition: Transition; readonly offsets: number[] }[] = [];

  constructor(ordersKeys: boolean, hasDeadLetters: boolean, backoff: Backoff | undefined) {
    this.backoff = backoff;
    this.ordersKeys = ordersKeys;
    this.hasDeadLetters = hasDeadLetters;
    this.real = new InFlightRecords(0, [], () => ({ ...LIMITS, ordersKeys, hasDeadLetters, backoff }));
  }

  entry(offset: number): Entry {
    return this.entries.get(offset)!;
  }

  keyOf(offset: number): number | undefined {
    return this.log.find(({ first, last }) => first <= offset && offset <= last)?.keys.get(offset);
  }

  /** The records that may be handed out: nobody has them, and no record before them has the same key. */
  free(): Set<number> {
    const free = new Set<number>();
    const busy = new Set<number>();
    for (let offset = this.start; offset < this.end; offset++) {
      const { state, next, key, dueMs = 0 } = this.entry(offset);
      if (isComplete(state)) continue;
      const isFirst = !this.ordersKeys || key === undefined || !busy.has(key);
      if (key !== undefined) busy.add(key);
      if (isFirst && state === RecordState.AVAILABLE && next === undefined && dueMs <= this.nowMs)
        free.add(offset);
    }
    return free;
  }

  advance(): void {
    while (this.start < this.end && isComplete(this.entry(this.start).state))
      this.entries.delete(this.start++);
  }

  afterRelease(deliveryCount: number): RecordState {
    if (deliveryCount < LIMITS.maxDeliveryCount) return RecordState.AVAILABLE;
    return this.hasDeadLetters ? RecordState.ARCHIVING : RecordState.ARCHIVED;
  }

  unlock(entry: Entry, state: RecordState): void {
    entry.state = state;
    entry.member = '';
    entry.dueMs = this.nowMs + (this.backoff?.delayMs(entry.deliveryCount - 1) ?? 0);
  }

  inFlight(): [number, Entry][] {
    return [...this.entries];
  }

  /** What is observable must be as in the model after each step. */
  check(): void {
    const all = this.inFlight();
    const locked = all.filter(([, { state }]) => state === RecordState.ACQUIRED);
    const complete = all.filter(
      ([, { state, next }]) => isComplete(state) || (next !== undefined && isComplete(next)),
    );
    same([this.real.startOffset, this.real.endOffset], [this.start, this.end]);
    same(this.real.acquiredCount, locked.length);
    same(this.real.deliveryCompleteCount, complete.length);
    const deadlines = locked.filter(([, { next }]) => next === undefined).map(([, { untilMs }]) => untilMs);
    same(this.real.nextDeadlineMs(), deadlines.length === 0 ? undefined : Math.min(...deadlines));
    same(this.real.nextFetchOffset(), this.nextFetchOffset(locked.length, complete.length));
    for (const [offset, { state, dueMs = 0 }] of all) {
      if (state === RecordState.AVAILABLE && dueMs > this.nowMs)
        same(this.real.nextDueMs! <= dueMs, true, `the timer is in time for ${offset}`);
    }
  }

  private nextFetchOffset(lockedCount: number, completeCount: number): number | undefined {
    if (this.ordersKeys && lockedCount >= LIMITS.maxInFlight) return undefined;
    for (const offset of this.free()) return offset;
    const inFlight = this.end - this.start - (this.backoff === undefined ? 0 : completeCount);
    return this.ordersKeys || inFlight < LIMITS.maxInFlight ? this.end : undefined;
  }
}

type Step = (world: World) => void;

function apply(
  world: World,
  changes: readonly StateBatch[],
  act: (entry: Entry, state: RecordState) => void,
): number[] {
  const offsets: number[] = [];
  for (const { first, last, state, deliveryCount } of changes) {
    for (let offset = first; offset <= last; offset++) {
      same(world.entry(offset).deliveryCount, deliveryCount);
      act(world.entry(offset), state);
      offsets.push(offset);
    }
  }
  return offsets;
}

const produce =
  (count: number, isHidden: boolean, keys: readonly number[], gap: number): Step =>
  world => {
    const first = world.logEnd + gap;
    const last = first + count - 1;
    const records = new Map<number, number | undefined>();
    for (let offset = first; offset <= last; offset++) {
      const key = keys[(offset - first) % keys.length]!;
      records.set(offset, key === 0 ? undefined : key);
    }
    world.log.push({ first, last, isHidden, keys: records });
    world.logEnd = last + 1;
  };

const acquire =
  (member: number, maxRecords: number, isStrict: boolean, batchSize: number, batchCount: number): Step =>
  world => {
    const { real, log } = world;
    const from = real.nextFetchOffset();
    if (from === undefined) return;
    const keysFrom = real.keysWantedFrom;
    const read = log.filter(({ last }) => last >= from).slice(0, batchCount);
    const batches = read.map(({ first, last, isHidden, keys }): FetchedBatch => {
      const plain = { first, last, isHidden };
      if (isHidden || keysFrom === undefined || last < keysFrom) return plain;
      return { ...plain, keys: Array.from(keys, ([offset, key]) => ({ offset, key })) };
    });
    const memberId = MEMBERS[member]!;
    const lockedUntilMs = world.nowMs + LOCK_MS;
    const request: AcquireRequest = {
      memberId,
      lockedUntilMs,
      maxRecords,
      isStrict,
      batchSize,
      from,
      batches,
    };
    const before = new Map(Array.from(world.entries, ([offset, entry]) => [offset, { ...entry }]));
    const { acquired, archived } = real.acquire(request);
    // Everything up to the new end is known now.
    for (let offset = world.end; offset < real.endOffset; offset++) {
      world.entries.set(offset, {
        state: RecordState.AVAILABLE,
        deliveryCount: 0,
        member: '',
        untilMs: 0,
        next: undefined,
        key: world.keyOf(offset),
      });
    }
    world.end = real.endOffset;
    for (const { first, last, state } of archived) {
      for (let offset = first; offset <= last; offset++) {
        const batch = read.find(each => each.first <= offset && offset <= each.last);
        const isGone = batch === undefined || batch.isHidden || !batch.keys.has(offset);
        same(isGone, true, `${offset} is archived`);
        same(world.entry(offset).state, RecordState.AVAILABLE);
        world.entry(offset).state = state;
      }
    }
    const offsets: number[] = [];
    const free = world.free();
    for (const { first, last, deliveryCount } of acquired) {
      for (let offset = first; offset <= last; offset++) {
        // G8: nobody else has the record, nobody has acknowledged it, and it is the first one of its key.
        same(free.has(offset), true, `${offset} is free`);
        const batch = read.find(each => each.first <= offset && offset <= each.last);
        same(batch?.isHidden, false, `${offset} was read`);
        same(deliveryCount, (before.get(offset)?.deliveryCount ?? 0) + 1);
        offsets.push(offset);
      }
    }
    for (const offset of offsets) {
      const entry = world.entry(offset);
      entry.state = RecordState.ACQUIRED;
      entry.deliveryCount++;
      entry.member = memberId;
      entry.untilMs = lockedUntilMs;
    }
    same(new Set(offsets).size, offsets.length);
    if (isStrict) same(offsets.length <= maxRecords, true, 'the limit is kept');
    const wanted = read[0];
    if (wanted !== undefined && !wanted.isHidden && wanted.first <= from) {
      const isThere = !world.ordersKeys || wanted.keys.has(from);
      if (isThere && free.has(from)) same(offsets[0], from, `${from} is handed out`);
    }
    world.advance();
  };

const acknowledge =
  (member: number, from: number, count: number, types: readonly number[]): Step =>
  world => {
    const memberId = MEMBERS[member]!;
    const mine = world.inFlight().filter(([, entry]) => entry.member === memberId);
    const first = mine[from % Math.max(1, mine.length)]?.[0] ?? world.start + from;
    const last = first + count - 1;
    const each = Array.from({ length: count }, (_, index) => types[index % types.length]!);
    const isSingle = new Set(each).size === 1;
    const request = [{ first, last, types: isSingle ? each.slice(0, 1) : each }];
    const concerned = world.inFlight().filter(([offset]) => offset >= first && offset <= last);
    const isAllowed =
      last < world.end &&
      concerned.every(
        ([, entry]) =>
          entry.state === RecordState.ACQUIRED && entry.member === memberId && entry.next === undefined,
      );
    const renewedUntilMs = world.nowMs + LOCK_MS;
    if (!isAllowed) {
      expect(() => world.real.acknowledge(memberId, request, renewedUntilMs)).toThrow(
        expect.objectContaining({
          code: expect.toBeOneOf([Errors.INVALID_RECORD_STATE, Errors.INVALID_REQUEST]),
        }),
      );
      return;
    }
    const transition = world.real.acknowledge(memberId, request, renewedUntilMs);
    const offsets = apply(world, transition.batches, (entry, state) => {
      entry.next = state;
    });
    for (const [offset, entry] of concerned) {
      const type = each[offset - first];
      if (type === AcknowledgeType.RENEW) entry.untilMs = renewedUntilMs;
      else if (type === AcknowledgeType.ACCEPT) same(entry.next, RecordState.ACKNOWLEDGED);
      else if (type === AcknowledgeType.GAP) same(entry.next, RecordState.ARCHIVED);
      else if (type === AcknowledgeType.RELEASE) same(entry.next, world.afterRelease(entry.deliveryCount));
      else same(entry.next, world.hasDeadLetters ? RecordState.ARCHIVING : RecordState.ARCHIVED);
    }
    if (offsets.length > 0) world.transitions.push({ transition, offsets });
  };

const release =
  (member: number): Step =>
  world => {
    const memberId = MEMBERS[member]!;
    const held = world
      .inFlight()
      .filter(([, { state, member: owner, next }]) => {
        return state === RecordState.ACQUIRED && owner === memberId && next === undefined;
      })
      .map(([offset]) => offset);
    const transition = world.real.release(memberId);
    const offsets = apply(world, transition.batches, (entry, state) => {
      same(state, world.afterRelease(entry.deliveryCount));
      entry.next = state;
    });
    same(offsets, held);
    if (offsets.length > 0) world.transitions.push({ transition, offsets });
  };

const store =
  (index: number, isStored: boolean): Step =>
  world => {
    const [change] = world.transitions.splice(index % Math.max(1, world.transitions.length), 1);
    if (change === undefined) return;
    if (isStored) world.real.commit(change.transition, world.nowMs);
    else world.real.rollBack(change.transition);
    for (const offset of change.offsets) {
      const entry = world.entries.get(offset);
      if (entry === undefined) continue;
      if (isStored) world.unlock(entry, entry.next!);
      entry.next = undefined;
    }
    world.advance();
  };

const pass =
  (ms: number): Step =>
  world => {
    world.nowMs += ms;
    const due = world
      .inFlight()
      .filter(([, { state, next, untilMs }]) => {
        return state === RecordState.ACQUIRED && next === undefined && untilMs <= world.nowMs;
      })
      .map(([offset]) => offset);
    const offsets = apply(world, world.real.expire(world.nowMs), (entry, state) => {
      same(state, world.afterRelease(entry.deliveryCount));
      world.unlock(entry, state);
    });
    world.real.endWaits(world.nowMs);
    same(offsets, due);
    world.advance();
  };

const writeDeadLetters: Step = world => {
  for (const { first, last } of world.real.archiving()) {
    apply(world, world.real.archiveDeadLetters([{ first, last }]), (entry, state) => {
      same([entry.state, state], [RecordState.ARCHIVING, RecordState.ARCHIVED]);
      entry.state = state;
    });
  }
  world.advance();
};

/** Retention deletes the oldest records. */
const deleteRecords =
  (count: number): Step =>
  world => {
    world.logStart = Math.min(world.logStart + count, world.logEnd);
    while (world.log.length > 0 && world.log[0]!.last < world.logStart) world.log.shift();
    world.real.moveStart(world.logStart);
    if (world.logStart <= world.start) return;
    for (; world.start < world.logStart; world.start++) world.entries.delete(world.start);
    world.end = Math.max(world.end, world.logStart);
    world.advance();
  };

/** Compaction removes a record, and its batch if it was the last one. Only records that nobody has now. */
const compact =
  (at: number): Step =>
  world => {
    const batch = world.log[at % Math.max(1, world.log.length)];
    const offset = batch === undefined ? undefined : [...batch.keys.keys()][0];
    if (batch === undefined || offset === undefined || batch === world.log.at(-1)) return;
    const entry = world.entries.get(offset);
    if (entry !== undefined && !isComplete(entry.state) && offset >= world.start) return;
    batch.keys.delete(offset);
    if (batch.keys.size === 0) world.log.splice(world.log.indexOf(batch), 1);
  };

/** mulberry32: the same choices for the same seed. */
function choices(seed: number): (max: number, min?: number) => number {
  let state = seed;
  return (max, min = 0) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return min + (((mixed ^ (mixed >>> 14)) >>> 0) % (max - min + 1));
  };
}

/** A step with its name, for the log of a run that fails. */
function draw(below: ReturnType<typeof choices>): [string, Step] {
  const member = below(2);
  const who = MEMBERS[member];
  const several = (count: number, max: number) => Array.from({ length: count }, () => below(max));
  const kind = below(19);
  if (kind < 3) {
    const [count, isHidden, gap, keys] = [
      below(8, 1),
      below(9) === 0,
      below(6) === 0 ? 3 : 0,
      several(below(4, 1), 4),
    ];
    return [`produce ${count}, keys ${keys}, gap ${gap}, ${isHidden}`, produce(count, isHidden, keys, gap)];
  }
  if (kind < 7) {
    const [max, isStrict, size, batches] = [below(12, 1), below(1) === 0, below(8, 1), below(4, 1)];
    return [
      `${who} acquires ${max}, ${isStrict}, ${size}, ${batches}`,
      acquire(member, max, isStrict, size, batches),
    ];
  }
  if (kind < 11) {
    const types = kind < 9 ? [AcknowledgeType.ACCEPT] : several(below(3, 1), 4);
    const [from, count] = [below(20), below(6, 1)];
    return [`${who} says ${types} of ${count} from ${from}`, acknowledge(member, from, count, types)];
  }
  if (kind < 14) {
    const [index, isStored] = [below(5), below(4) > 0];
    return [`change ${index} is stored: ${isStored}`, store(index, isStored)];
  }
  const amount = below(30, 1);
  if (kind === 14) return [`${who} leaves`, release(member)];
  if (kind === 15) return [`${2 * amount} ms pass`, pass(2 * amount)];
  if (kind === 16) return ['dead letters are written', writeDeadLetters];
  if (kind === 17) return [`${amount % 5} records are deleted`, deleteRecords(amount % 5)];
  return [`a record of batch ${amount} is compacted away`, compact(amount)];
}

const SEEDS = 50;
const BACKOFF_SEEDS = 15;
const STEPS = 150;

it.each([
  { ordersKeys: false, hasDeadLetters: false },
  { ordersKeys: false, hasDeadLetters: true },
  { ordersKeys: true, hasDeadLetters: false },
  { ordersKeys: false, hasDeadLetters: true, backoff: new Backoff(20, 70) },
  { ordersKeys: true, hasDeadLetters: false, backoff: new Backoff(20, 70) },
])('are as in a model: %j', ({ ordersKeys, hasDeadLetters, backoff }) => {
  for (const seed of seeds(backoff === undefined ? SEEDS : BACKOFF_SEEDS)) {
    const below = choices(seed);
    const world = new World(ordersKeys, hasDeadLetters, backoff);
    const names: string[] = [];
    for (let index = 0; index < STEPS; index++) {
      const [name, step] = draw(below);
      names.push(name);
      try {
        step(world);
        world.check();
      } catch (error) {
        throw new Error(`seed ${seed}: ${(error as Error).message}\nafter\n${names.join('\n')}`);
      }
    }
  }
});
