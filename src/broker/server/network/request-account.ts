import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { type FrameDecoder, LENGTH_BYTES } from '../../../common/protocol/frame-decoder.ts';
import { READ_BYTES_MAX, READ_BYTES_MIN } from '../../../common/runtime/read-sizes.ts';
import { kindOf, type Lane, type RequestBudget, type WaitingFrame } from './request-budget.ts';

/** A connection that holds less than this always reads and decodes, so that heartbeats and logins never wait. */
const SMALL_BYTES = READ_BYTES_MIN;
/** The bytes that belong to the memory of a connection, and not to the open part: the buffer of one smallest read. */
const OWN_BYTES = 2 * READ_BYTES_MIN;
/** A connection may read this many times the bytes that it has just sent, so that a length alone reserves little. */
const GROWTH = 4;
/** The memory of a running request without its frame and its lists. */
const REQUEST_BYTES = 1_500;
/** The memory of an entry of a list: its decoded form, the handler's state for it, and its part of the answer. */
const ENTRY_BYTES = 500;
/** A long poll with no more than this belongs to the memory of its connection, and may always wait. */
const SMALL_POLL_BYTES = 6_000;
/** While others wait, a connection with an incomplete request may be silent for this many sweeps of a second. */
const SILENT_SWEEPS_MAX = 3;
/** While others wait, a connection must start its next request within this many sweeps, and one more for each MiB. */
const HOLDING_SWEEPS_MAX = 20;

/** These requests wait as long as their client wishes, or for other clients. */
const LONG_POLLS: ReadonlySet<number> = new Set([
  ApiKeys.FETCH,
  ApiKeys.SHARE_FETCH,
  ApiKeys.JOIN_GROUP,
  ApiKeys.SYNC_GROUP,
]);

/** The memory that a started request holds until it is passed to {@link RequestAccount.onEnded}. */
export interface RequestCharge {
  /** Undefined for a long poll. */
  readonly lane: Lane | undefined;
  readonly frameBytes: number;
  readonly decodedBytes: number;
  /** False for a long poll for which there is no room. */
  readonly mayWait: boolean;
}

export interface AccountHolder {
  /** Called when the connection may read again. */
  onAdmitted(): void;
  /** Called when the connection may decode again. It must only schedule work. */
  readonly wake: () => void;
}

/** The part of the {@link RequestBudget} that one connection holds. Positions count the bytes of its stream. */
export class RequestAccount implements WaitingFrame {
  private readonly budget: RequestBudget;
  private readonly decoder: FrameDecoder;
  private readonly holder: AccountHolder;
  private receivedTo = 0;
  /** The end of the last request that has started. */
  private startedTo = 0;
  /** The connection may read up to here, whatever others hold. */
  private reservedTo = 0;
  /** The frames of the running requests, without long polls. */
  private runningBytes = 0;
  /** The one admitted frame, until its request ends. */
  private admission: { readonly lane: Lane; readonly end: number; readonly bytes: number } | undefined;
  /** The lane that counts the request which is decoded and has not started. */
  private parkedLane: Lane | undefined;
  private parkedBytes = 0;
  private chargedBytes = 0;
  private openBytes = 0;
  private readAheadBytes = 0;
  private admissionQueue: Lane | undefined;
  private decodingQueue: Lane | undefined;
  private isHeldBack = false;
  private isClosed = false;
  private silentSweeps = 0;
  private holdingSweeps = 0;

  constructor(budget: RequestBudget, decoder: FrameDecoder, holder: AccountHolder) {
    this.budget = budget;
    this.decoder = decoder;
    this.holder = holder;
  }

  /** Whether the connection waits for room. */
  get isWaiting(): boolean {
    return this.isHeldBack || this.waitsToDecode;
  }

  get waitsToDecode(): boolean {
    return this.decodingQueue?.undecoded.has(this.holder.wake) === true;
  }

  get frameBytes(): number {
    return this.decoder.partialFrameBytes;
  }

  /** Call it after the decoder has got the bytes. */
  onReceived(bytes: number): void {
    const { budget } = this;
    this.receivedTo += bytes;
    this.silentSweeps = 0;
    // Only a read can change the size of the next one, so an idle connection keeps its size.
    const roomBytes = budget.isOpen ? budget.readAheadRoomBytes + this.readAheadBytes : 0;
    const earnedBytes = Math.min(READ_BYTES_MAX, GROWTH * bytes);
    const wantedBytes = Math.max(earnedBytes - READ_BYTES_MIN, this.readAheadBytes - READ_BYTES_MIN, 0);
    this.setReadAhead(wantedBytes <= roomBytes ? wantedBytes : 0);
    if (wantedBytes > roomBytes && budget.isOpen) this.reserve(earnedBytes);
  }

  /** The most bytes that the next read may bring. */
  get nextReadBytes(): number {
    return READ_BYTES_MIN + Math.max(this.readAheadBytes, this.reservedTo - this.receivedTo);
  }

  /**
   * Whether the connection reads now. `wantsTo` is false if it has another reason not to, and `isIdle` is true if it has
   * no complete request. The connection calls this after all changes of its requests.
   */
  mayRead(wantsTo: boolean, isIdle: boolean): boolean {
    const { budget, decoder } = this;
    this.charge();
    this.isHeldBack = wantsTo && !budget.isOpen && this.needsRoom;
    let lane: Lane | undefined;
    // Between two frames, or behind an admitted one, a connection waits for its own answers instead.
    if (this.isHeldBack && decoder.missingBytes > 0 && this.admission === undefined) {
      lane = budget.laneOfFrame(decoder.partialApiKey, this.frameBytes);
      // Only a Produce starts beside earlier requests. Another frame would block its lane until they end.
      if (!isIdle && decoder.partialApiKey !== ApiKeys.PRODUCE) lane = undefined;
    }
    this.queueIn(lane);
    budget.admitWaiting();
    return wantsTo && !this.isHeldBack;
  }

  admit(): void {
    const { frameBytes: bytes } = this;
    const lane = this.admissionQueue!;
    lane.admittedBytes += bytes;
    this.admission = { lane, end: this.receivedTo + this.decoder.missingBytes, bytes };
    this.goOn(bytes);
  }

  advance(): void {
    this.goOn(
      Math.min(READ_BYTES_MAX, GROWTH * (LENGTH_BYTES + this.frameBytes - this.decoder.missingBytes)),
    );
  }

  /** Whether the next complete frame may be decoded now. If not, the connection is woken when there is room. */
  mayDecode(): boolean {
    this.decodingQueue = undefined;
    const frame = this.decoder.peek();
    if (frame === undefined || frame.length < 2) return true;
    if (frame.length < SMALL_BYTES && this.runningBytes === 0) return true;
    const lane = this.budget.lanes[kindOf((frame[0]! << 8) | frame[1]!)];
    if (this.budget.hasRoomToDecode(lane)) return true;
    this.decodingQueue = lane;
    lane.undecoded.add(this.holder.wake);
    return false;
  }

  /** `entries` is the number of entries in all lists of the request. */
  onDecoded(apiKey: number, entries: number): void {
    this.parkedLane = this.budget.lanes[kindOf(apiKey)];
    this.parkedBytes = REQUEST_BYTES + Math.ceil(entries * ENTRY_BYTES);
    this.parkedLane.decodedBytes += this.parkedBytes;
  }

  /** Starts the request that was decoded last. */
  onStarted(apiKey: number, frameBytes: number): RequestCharge {
    const { budget, parkedLane: lane, parkedBytes: decodedBytes } = this;
    this.startedTo += LENGTH_BYTES + frameBytes;
    this.holdingSweeps = 0;
    if (LONG_POLLS.has(apiKey)) {
      const mayWait = frameBytes + decodedBytes <= SMALL_POLL_BYTES || budget.hasRoomForLongPolls;
      budget.longPollBytes += frameBytes + decodedBytes;
      this.unpark();
      return { lane: undefined, frameBytes, decodedBytes, mayWait };
    }
    this.parkedLane = undefined;
    this.parkedBytes = 0;
    this.runningBytes += frameBytes;
    return { lane, frameBytes, decodedBytes, mayWait: true };
  }

  onEnded({ lane, frameBytes, decodedBytes }: RequestCharge): void {
    if (lane === undefined) {
      this.budget.longPollBytes -= frameBytes + decodedBytes;
      return;
    }
    this.runningBytes -= frameBytes;
    this.budget.addDecoded(lane, -decodedBytes);
    // An open connection calls `mayRead` next.
    if (this.isClosed) this.settle();
  }

  /** Called at each sweep. Returns whether the connection keeps others waiting with a request that does not start. */
  isStalling(isReading: boolean): boolean {
    const isInTheWay =
      this.unstartedBytes + this.parkedBytes > OWN_BYTES &&
      this.admissionQueue === undefined &&
      !this.waitsToDecode &&
      (isReading || this.runningBytes === 0) &&
      this.budget.hasWaiting;
    this.holdingSweeps = isInTheWay ? this.holdingSweeps + 1 : 0;
    this.silentSweeps = isInTheWay && isReading ? this.silentSweeps + 1 : 0;
    const receivedMib = Math.floor((this.receivedTo - this.startedTo) / 2 ** 20);
    return this.silentSweeps > SILENT_SWEEPS_MAX || this.holdingSweeps > HOLDING_SWEEPS_MAX + receivedMib;
  }

  /** Frees all but the running requests. */
  close(): void {
    this.isClosed = true;
    this.isHeldBack = false;
    this.queueIn(undefined);
    this.decodingQueue?.undecoded.delete(this.holder.wake);
    this.decodingQueue = undefined;
    this.setReadAhead(0);
    this.unpark();
    this.settle();
  }

  private get needsRoom(): boolean {
    const heldBytes = this.receivedTo - this.startedTo + this.runningBytes;
    return heldBytes >= SMALL_BYTES && this.receivedTo >= this.reservedTo;
  }

  private reserve(bytes: number): void {
    this.reservedTo = Math.max(this.reservedTo, this.receivedTo + Math.min(bytes, this.decoder.missingBytes));
  }

  private goOn(bytes: number): void {
    this.queueIn(undefined);
    this.isHeldBack = false;
    this.reserve(bytes);
    this.charge();
    this.holder.onAdmitted();
  }

  private setReadAhead(bytes: number): void {
    this.budget.readAheadBytes += bytes - this.readAheadBytes;
    this.readAheadBytes = bytes;
  }

  private unpark(): void {
    const { parkedLane, parkedBytes } = this;
    this.parkedLane = undefined;
    this.parkedBytes = 0;
    if (parkedLane !== undefined) this.budget.addDecoded(parkedLane, -parkedBytes);
  }

  private queueIn(lane: Lane | undefined): void {
    if (lane === this.admissionQueue) return;
    this.admissionQueue?.waiting.delete(this);
    this.admissionQueue = lane;
    lane?.waiting.add(this);
  }

  private settle(): void {
    this.charge();
    this.budget.admitWaiting();
  }

  /** Includes the bytes that may still arrive, or else the unused part of the last frame's buffer. */
  private get unstartedBytes(): number {
    if (this.isClosed) return 0;
    return Math.max(this.receivedTo + this.decoder.spareBytes, this.reservedTo) - this.startedTo;
  }

  private charge(): void {
    const { budget, admission, runningBytes } = this;
    if (admission && (this.isClosed ? runningBytes === 0 : this.startedTo - runningBytes >= admission.end)) {
      admission.lane.admittedBytes -= admission.bytes;
      this.admission = undefined;
    }
    const bytes = this.unstartedBytes + runningBytes;
    const openBytes = Math.max(0, bytes - OWN_BYTES - (this.admission?.bytes ?? 0));
    budget.frameBytes += bytes - this.chargedBytes;
    budget.openBytes += openBytes - this.openBytes;
    this.chargedBytes = bytes;
    this.openBytes = openBytes;
  }
}
