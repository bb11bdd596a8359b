import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import type { ElasticPart } from '../../../common/runtime/memory-part.ts';

/** One kind never waits for another: a Produce needs the fetches of followers, and must not hold up commands. */
export type RequestKind = 'produce' | 'fetch' | 'other';

/** Larger frames all take the lane of Produce, so that only one of them at a time exceeds the limit. */
const SIDE_FRAME_BYTES_MAX = 8 * 1024 * 1024;

/** A connection that waits for room for the rest of its frame. */
export interface WaitingFrame {
  readonly frameBytes: number;
  /** Lets it read the whole frame. It adds the frame to the bytes of its lane, and leaves the queue. */
  admit(): void;
  /** Lets it read a further part of the frame. It adds that to `openBytes`, and leaves the queue. */
  advance(): void;
}

/** The room for the requests of one {@link RequestKind}. */
export class Lane {
  /** The part of the limit for frames. */
  readonly share: number;
  /** The size of the admitted frames, from their admission until their requests end. */
  admittedBytes = 0;
  /** The oldest first. */
  readonly waiting = new Set<WaitingFrame>();
  /** The estimated memory of the decoded requests. */
  decodedBytes = 0;
  /** Wakes each connection that has a complete frame, and waits for room to decode it. */
  readonly undecoded = new Set<() => void>();

  constructor(share: number) {
    this.share = share;
  }
}

export function kindOf(apiKey: number | undefined): RequestKind {
  if (apiKey === ApiKeys.PRODUCE) return 'produce';
  return apiKey === ApiKeys.FETCH || apiKey === ApiKeys.OFFSET_FOR_LEADER_EPOCH ? 'fetch' : 'other';
}

/**
 * The memory of the requests that the clients of one socket server have sent, and that are not answered yet. Each
 * connection has a `RequestAccount`. The limit for frames is `queued.max.request.bytes`, or less if the node lacks the
 * memory.
 *
 * | share of that limit | for                                                                                   |
 * |---------------------|---------------------------------------------------------------------------------------|
 * | 3/8, the open part  | bytes as they arrive. While it has room, nobody waits                                 |
 * | 3/8, 1/16 and 1/16  | the lanes, which admit whole frames in the order of their arrival when that is full   |
 * | 1/8                 | large reads from sockets, which may bring frames that nobody has announced            |
 *
 * Half-received frames can fill the open part, but an admitted frame always has the room to end. An empty lane admits
 * a frame of any size.
 *
 * A decoded request can be fifty times as large as its frame, so complete frames wait again while the decoded requests
 * of their lane hold too much. Requests that may wait for minutes cannot hold up others; they have a limit of their
 * own, above which they are answered at once.
 */
export class RequestBudget {
  readonly lanes: Readonly<Record<RequestKind, Lane>> = {
    produce: new Lane(3 / 8),
    fetch: new Lane(1 / 16),
    other: new Lane(1 / 16),
  };
  /** All bytes that have arrived or may arrive without a further decision, until their requests end. */
  frameBytes = 0;
  /** The bytes in the open part. */
  openBytes = 0;
  /** The sum of the sizes that connections may read at once, beyond the smallest size. */
  readAheadBytes = 0;
  /** The estimated memory of the requests that wait for records, or for other clients. */
  longPollBytes = 0;
  private readonly allLanes = Object.values(this.lanes);
  private readonly memory: Pick<ElasticPart, 'limitBytes'>;
  private readonly configuredBytes: number;
  private memoryBytes = 0;
  private limitBytes = 0;
  private isAdmitting = false;

  /** `configuredBytes` is `queued.max.request.bytes`, which is no limit unless it is positive. */
  constructor(memory: Pick<ElasticPart, 'limitBytes'>, configuredBytes: number) {
    this.memory = memory;
    this.configuredBytes = configuredBytes > 0 ? configuredBytes : Number.POSITIVE_INFINITY;
    this.followMemory();
  }

  /** Takes over the present limit of the node's memory for requests. */
  followMemory(): void {
    this.memoryBytes = this.memory.limitBytes;
    this.limitBytes = Math.min(this.configuredBytes, this.memoryBytes / 2);
    this.admitWaiting();
    for (const lane of this.allLanes) this.addDecoded(lane, 0);
  }

  get usedBytes(): number {
    return this.allLanes.reduce((sum, lane) => sum + lane.decodedBytes, this.frameBytes + this.longPollBytes);
  }

  /** Whether connections may read without being admitted. */
  get isOpen(): boolean {
    return this.openBytes < (this.limitBytes * 3) / 8;
  }

  /** The bytes by which connections may still enlarge their reads. A frame's buffer has up to twice the bytes read. */
  get readAheadRoomBytes(): number {
    return this.limitBytes / 16 - this.readAheadBytes;
  }

  get hasRoomForLongPolls(): boolean {
    return this.longPollBytes < this.memoryBytes / 4;
  }

  get hasWaiting(): boolean {
    return this.allLanes.some(lane => lane.waiting.size + lane.undecoded.size > 0);
  }

  laneOfFrame(apiKey: number | undefined, frameBytes: number): Lane {
    return this.lanes[frameBytes > SIDE_FRAME_BYTES_MAX ? 'produce' : kindOf(apiKey)];
  }

  hasRoomToDecode(lane: Lane): boolean {
    return lane.decodedBytes < this.memoryBytes / 12;
  }

  /** `bytes` is negative when a request has ended. */
  addDecoded(lane: Lane, bytes: number): void {
    lane.decodedBytes += bytes;
    if (lane.undecoded.size === 0 || !this.hasRoomToDecode(lane)) return;
    for (const wake of lane.undecoded) wake();
    lane.undecoded.clear();
  }

  /** Lets the waiting connections read for which there is room. */
  admitWaiting(): void {
    const { produce, fetch, other } = this.lanes;
    if (this.isAdmitting || produce.waiting.size + fetch.waiting.size + other.waiting.size === 0) return;
    this.isAdmitting = true;
    try {
      for (const lane of this.allLanes) this.admitTo(lane);
      for (const { waiting } of this.allLanes) {
        for (const frame of waiting) {
          if (!this.isOpen) return;
          frame.advance();
        }
      }
    } finally {
      this.isAdmitting = false;
    }
  }

  private admitTo(lane: Lane): void {
    for (const frame of lane.waiting) {
      const { admittedBytes, share } = lane;
      if (admittedBytes > 0 && admittedBytes + frame.frameBytes > this.limitBytes * share) return;
      frame.admit();
    }
  }
}
