import type { VolumeUser } from '../../log/disk/volume-user.ts';
import { type FetchDataInfo, LoadedSlice } from '../../log/read/fetch-data-info.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import type { FileRange, Timers } from '../../../common/runtime/runtime.ts';
import type { FetchIsolation } from '../../log/state/read-limit.ts';
import type { FetchRead } from './delayed-fetch.ts';
import type { FetchPartitionResult } from './fetch-params.ts';
import { type FetchTarget, releaseRead, type TargetRead, withoutRecords } from './fetch-target.ts';
import { BatchRoom } from '../../../common/runtime/batch-room.ts';
import type { ResponseBudget } from '../../../common/runtime/response-budget.ts';

/** How long an answer waits for the disk when it can leave records out, ms. */
const PATIENCE_MS = 100;
/** How long records that loaded too late for a response are kept, in ms. */
const KEEP_LATE_MS = 10_000;

export interface FetchLoaderOptions {
  readonly timers: Timers;
  /** Records may be left out of the answer, and their targets are those of the next fetch. */
  readonly isSession: boolean;
  readonly isolation: FetchIsolation;
  /** See `FetchParams.sendsFiles`. */
  readonly sendsFiles: boolean;
  /** Names the fetcher of a target for its turns at the volume. */
  readonly userOf: (target: FetchTarget) => VolumeUser;
  /** Counts the records while they are loaded. Undefined for a follower. */
  readonly budget: ResponseBudget | undefined;
  /** Returns the requested targets that may have records. */
  readonly due: () => readonly FetchTarget[];
  /** Reads more targets for a response that already holds `sizeInBytes`. */
  readonly readMore: (targets: readonly FetchTarget[], sizeInBytes: number) => FetchRead;
  /** Nobody waits for the answer any more. */
  readonly isOver: () => boolean;
}

/**
 * Loads the on-disk records of a fetch. A partition's real size is known only after loading: no batch may fit, or a
 * batch may be corrupt. If the response is less than half full, other partitions get the space. If it is empty, each
 * partition in turn may exceed its limit with its first batch.
 *
 * A fetch session does not wait for a slow disk. The response has only the offsets of a late read. When that read
 * finishes, it wakes the fetch that is waiting then, and its records go into that response.
 */
export async function loadFetch(first: FetchRead, options: FetchLoaderOptions): Promise<FetchRead> {
  let heldBytes = 0;
  const hold = (bytes: number): void => {
    options.budget?.take(bytes);
    options.budget?.release(heldBytes);
    heldBytes = bytes;
  };
  const room = options.budget && new BatchRoom(options.budget);
  try {
    return await loadInPasses(first, options, hold, room);
  } finally {
    // The connection counts the response from here on, before any other fetch is planned.
    room?.release();
    hold(0);
  }
}

/** `hold` sets the bytes that the fetch counts against the budget. */
async function loadInPasses(
  first: FetchRead,
  options: FetchLoaderOptions,
  hold: (bytes: number) => void,
  room: BatchRoom | undefined,
): Promise<FetchRead> {
  const { timers, isSession, budget, due, readMore, isOver } = options;
  const { maxBytes } = first;
  let isBacklogged = backlogTest(options, maxBytes);
  const answer = new Map<FetchTarget, TargetRead>();
  /** Targets with nothing more to read. */
  const settled = new Set<FetchTarget>();
  /** Targets that an earlier pass has already read. */
  const tried = new Set<FetchTarget>();
  let sizeInBytes = 0;
  let mustAnswer = false;
  let awaitsTier = false;
  for (let pass = first; ;) {
    const sizes = pass.reads.map(({ result: { data } }) =>
      budget === undefined || data === undefined || isInMemory(data) ? 0 : data.sizeInBytes,
    );
    const loads = pass.reads.map((read, index) =>
      sizes[index]! > 0 && isBacklogged(read.target) ? undefined : loadTarget(read, options, room),
    );
    hold(sizes.reduce((sum, size, index) => sum + (loads[index] instanceof Promise ? size : 0), sizeInBytes));
    const mayBeLate = isSession && pass.isCold;
    const loaded = mayBeLate ? await inTime(loads, timers) : await Promise.all(loads);
    const isFirst = sizeInBytes === 0;
    mustAnswer ||= pass.mustAnswer;
    awaitsTier ||= pass.awaitsTier;
    for (const [index, read] of loaded.entries()) {
      if (read === undefined) {
        const { target } = pass.reads[index]!;
        answer.set(target, withoutRecords(pass.reads[index]!));
        settled.add(target);
        void Promise.resolve(loads[index]).then(late => late && releaseRead(late));
        keepLate(target, sizes[index]!, options);
        continue;
      }
      const { target, result } = read;
      target.setPendingLoad(undefined);
      answer.set(target, read);
      sizeInBytes += result.data?.sizeInBytes ?? 0;
      mustAnswer ||= result.errorCode !== Errors.NONE;
      if (!mayHaveMore(result)) settled.add(target);
    }
    const planned = pass.reads.filter(({ result }) => (result.data?.sizeInBytes ?? 0) > 0);
    if (isFirst && sizeInBytes === 0 && planned.length > 0) {
      // The first target may exceed the limit, yet gave nothing. Try it twice: its log may just have changed.
      const { target } = planned[0]!;
      if (tried.has(target)) settled.add(target);
    }
    for (const { target } of planned) tried.add(target);
    if (planned.length === 0 || sizeInBytes * 2 > maxBytes || isOver()) break;
    const isEmpty = sizeInBytes === 0;
    if (isEmpty && budget?.hasRoomForBatch === false) break;
    isBacklogged = backlogTest(options, maxBytes);
    const rest = due().filter(
      target => !settled.has(target) && (isEmpty || !tried.has(target)) && !isBacklogged(target),
    );
    if (rest.length === 0) break;
    hold(sizeInBytes);
    pass = readMore(rest, sizeInBytes);
  }
  const reads = [...answer.values()];
  return { reads, sizeInBytes, maxBytes, isEnough: sizeInBytes > 0, mustAnswer, isCold: false, awaitsTier };
}

/**
 * Returns a test of whether a target's disk still owes the session half a response, or is slow while reads hold most of
 * the budget. No further read starts there, or a slow disk would take the whole budget.
 */
function backlogTest(
  { isSession, due, budget }: FetchLoaderOptions,
  maxBytes: number,
): (target: FetchTarget) => boolean {
  const owed = new Map<string | undefined, number>();
  for (const { pendingLoad, partition } of isSession ? due() : []) {
    if (pendingLoad?.late?.isRunning !== true) continue;
    const directory = partition?.log?.logDirectory;
    owed.set(directory, (owed.get(directory) ?? 0) + pendingLoad.late.bytes);
  }
  return ({ pendingLoad, partition }) =>
    pendingLoad?.late?.isRunning !== false &&
    ((owed.get(partition?.log?.logDirectory) ?? 0) * 2 > maxBytes ||
      (budget?.isHeldByReads === true && partition?.log?.disk.isDiskSlow === true));
}

function mayHaveMore({ data, isAtEnd }: FetchPartitionResult): boolean {
  return data !== undefined && data.sizeInBytes === 0 && !isAtEnd;
}

/** The results of `loads`, undefined for those that are not there within {@link PATIENCE_MS}. */
function inTime(
  loads: readonly (TargetRead | Promise<TargetRead> | undefined)[],
  timers: Timers,
): Promise<(TargetRead | undefined)[]> {
  return new Promise(resolve => {
    const results: (TargetRead | undefined)[] = loads.map(() => undefined);
    let waiting = loads.length;
    const timer = timers.after(PATIENCE_MS, () => resolve(results.slice()));
    for (const [index, load] of loads.entries()) {
      void Promise.resolve(load).then(read => {
        results[index] = read;
        if (--waiting > 0) return;
        timer.cancel();
        resolve(results);
      });
    }
  });
}

/** Keeps a late read for a while, and wakes the waiting fetch when the read finishes. */
function keepLate(target: FetchTarget, bytes: number, { timers, budget }: FetchLoaderOptions): void {
  const load = target.pendingLoad;
  if (load === undefined || load.late !== undefined) return;
  budget?.take(bytes);
  const late = { bytes, isRunning: true, release: () => budget?.release(bytes) };
  load.late = late;
  void load.read.then(() => {
    late.isRunning = false;
    if (target.pendingLoad !== load) return;
    load.timer = timers.after(KEEP_LATE_MS, () => target.setPendingLoad(undefined));
    // A target without a partition has left the session.
    if (target.partition !== undefined) target.onPartitionProgress('logEnd');
  });
}

/** Returns `read` with its records as a range of a file, or in memory, in slices that belong to the caller alone. */
function loadTarget(
  read: TargetRead,
  options: FetchLoaderOptions,
  roomOfFetch: BatchRoom | undefined,
): TargetRead | Promise<TargetRead> {
  const { isSession, isolation, sendsFiles, budget } = options;
  const { target, result } = read;
  const { data } = result;
  const { partition } = target;
  if (data === undefined || isInMemory(data)) return read;
  if (!isSession || partition === undefined) return loadFrom(read, data, options, roomOfFetch);
  const fetchOffset = data.fetchOffset.offset;
  const { leaderEpoch } = partition;
  let load = target.pendingLoad;
  if (
    load?.fetchOffset !== fetchOffset ||
    load.leaderEpoch !== leaderEpoch ||
    load.isolation !== isolation ||
    load.sendsFiles !== sendsFiles
  ) {
    // The load may outlive this fetch.
    const room = budget && new BatchRoom(budget);
    load = {
      fetchOffset,
      leaderEpoch,
      isolation,
      sendsFiles,
      room,
      read: loadFrom(read, data, options, room),
    };
    target.setPendingLoad(load);
  }
  const { highWatermark, lastStableOffset, logStartOffset } = result;
  return load.read.then(({ result: loaded }) => {
    const { data } = loaded;
    const own =
      data &&
      withRecords(data, data.inFile ? [data.inFile] : data.slices.map(slice => slice.load() as Buffer));
    return { target, result: { ...loaded, data: own, highWatermark, lastStableOffset, logStartOffset } };
  });
}

/** Returns `read` with its records checked, and releases `read`. */
async function loadFrom(
  read: TargetRead,
  data: FetchDataInfo,
  { sendsFiles, userOf }: FetchLoaderOptions,
  room: BatchRoom | undefined,
): Promise<TargetRead> {
  const { target, result } = read;
  const removals = target.partition?.log?.removals;
  const count = removals?.count;
  const user = userOf(target);
  try {
    const records = await Promise.all(
      data.slices.map(
        slice => (sendsFiles ? slice.loadForSocket?.(user, room) : undefined) ?? slice.load(user, room),
      ),
    );
    // After a removal the records may come from the new segment, and `result.removals` would not describe them.
    const isOutdated = target.owner.isFollower && removals?.count !== count;
    return { target, result: { ...result, data: withRecords(data, isOutdated ? [] : records) } };
  } catch (error) {
    return { target, result: { ...result, errorCode: errorCodeOf(error), data: undefined } };
  } finally {
    releaseRead(read);
  }
}

/** Returns `data` with one range of a file, or with new slices that have their own references to `records`. */
function withRecords(data: FetchDataInfo, records: readonly (Buffer | FileRange)[]): FetchDataInfo {
  const [inFile] = records;
  if (inFile !== undefined && !Buffer.isBuffer(inFile))
    return { ...data, inFile, slices: [], sizeInBytes: inFile.length };
  const slices = (records as Buffer[]).filter(each => each.length > 0).map(each => new LoadedSlice(each));
  return { ...data, slices, sizeInBytes: slices.reduce((size, slice) => size + slice.sizeInBytes, 0) };
}

/** A read is served from memory as a whole, or from disk. */
export function isInMemory({ slices }: FetchDataInfo): boolean {
  return slices.length === 0 || slices[0]!.isLoaded;
}
