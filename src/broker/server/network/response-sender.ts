import { ALLOCATION_BYTES, VIEW_BYTES } from '../../../common/base/bytes/buffer-overhead.ts';
import { type ResponseBudget, SMALL_RESPONSE_BYTES } from '../../../common/runtime/response-budget.ts';
import type { FileRange, Socket } from '../../../common/runtime/runtime.ts';
import { withOwnMemory } from './request-codec.ts';

/** The most bytes in one write to a client. */
const PIECE_BYTES_MAX = 2 * 1024 * 1024;
/** The memory of an unsent chunk beside its contents: its view, and its place in a queue. */
const CHUNK_BYTES = VIEW_BYTES + 70;

type Chunk = Buffer | FileRange;

/** Responses that the socket has not been given completely. */
interface Queued {
  readonly chunks: Chunk[];
  readonly onWritten: (() => void) | undefined;
}

/**
 * Writes the responses of one connection, and counts their memory until the socket has taken them.
 *
 * A large response leaves in pieces. Node encrypts a whole write at once into a second copy, and reports no progress
 * within a write, so that a slow reader would look like one that has stopped.
 */
export class ResponseSender {
  /** The memory that unsent responses keep alive. It is released when the last of them is sent. */
  heldBytes = 0;
  /** The size of the responses that were sent last. */
  lastBytes = 0;
  private readonly socket: Socket;
  private readonly budget: ResponseBudget;
  private readonly queue: Queued[] = [];
  private queuedBytes = 0;
  /** This connection's part of {@link ResponseBudget.encryptionRoomBytes}. */
  private encryptionBytes = 0;

  constructor(socket: Socket, budget: ResponseBudget) {
    this.socket = socket;
    this.budget = budget;
  }

  get unsentBytes(): number {
    return this.queuedBytes + this.socket.bufferedBytes;
  }

  /** Whether the socket has been given all bytes. */
  get isFlushed(): boolean {
    return this.queue.length === 0;
  }

  /** A response to a node leaves in one write, and does not count. */
  send(answers: Chunk[], onWritten: (() => void) | undefined, isToNode: boolean): void {
    // A peer that does not read must not keep the memory alive that its answers share with those of others.
    const chunks = this.unsentBytes > 0 ? answers.map(withOwnMemory) : answers;
    let bytes = 0;
    for (const chunk of chunks) bytes += chunk.length;
    this.lastBytes = bytes;
    if (this.isEncrypted && !isToNode) this.growEncryptionBuffer(bytes);
    const { pieceBytes } = this;
    if (this.isFlushed && (isToNode || bytes <= pieceBytes)) {
      this.write(chunks, onWritten);
    } else {
      this.queue.push({ chunks: [...chunks], onWritten });
      this.queuedBytes += bytes;
      this.writePieces();
    }
    if (isToNode || this.unsentBytes === 0) return;
    const encryptedBytes = this.isEncrypted ? Math.min(bytes, pieceBytes) : 0;
    // A callback refers to the original records, even if they were copied.
    const heldBytes = memoryOf(onWritten === undefined ? chunks : answers) + encryptedBytes;
    this.heldBytes += heldBytes;
    this.budget.unsentBytes += heldBytes;
    this.budget.take(heldBytes);
  }

  onDrain(): void {
    this.writePieces();
    if (this.unsentBytes === 0) this.clear();
  }

  /** Drops the unsent responses, and releases their part of the budget. */
  close(): void {
    this.clear();
    this.budget.encryptionRoomBytes += this.encryptionBytes;
    this.encryptionBytes = 0;
  }

  private get isEncrypted(): boolean {
    return this.socket.handshake !== undefined;
  }

  /** Node keeps a buffer as large as the largest write until a TLS connection closes, so not all get large pieces. */
  private growEncryptionBuffer(responseBytes: number): void {
    const wanted = Math.min(responseBytes, PIECE_BYTES_MAX) - SMALL_RESPONSE_BYTES - this.encryptionBytes;
    if (wanted <= 0) return;
    const granted = Math.min(wanted, this.budget.encryptionRoomBytes);
    this.budget.encryptionRoomBytes -= granted;
    this.encryptionBytes += granted;
  }

  private clear(): void {
    this.queue.length = 0;
    this.queuedBytes = 0;
    this.budget.unsentBytes -= this.heldBytes;
    this.budget.release(this.heldBytes);
    this.heldBytes = 0;
  }

  /** Pieces shrink with the room, because progress decides which connections stay when memory is scarce. */
  private get pieceBytes(): number {
    const maxBytes = this.isEncrypted ? SMALL_RESPONSE_BYTES + this.encryptionBytes : PIECE_BYTES_MAX;
    return this.budget.isScarce ? SMALL_RESPONSE_BYTES : Math.min(maxBytes, 2 * this.budget.roomBytes);
  }

  private writePieces(): void {
    while (!this.isFlushed && this.socket.bufferedBytes === 0) {
      const { chunks, onWritten } = this.queue[0]!;
      const piece = takePiece(chunks, this.pieceBytes);
      for (const chunk of piece) this.queuedBytes -= chunk.length;
      if (chunks.length === 0) this.queue.shift();
      this.write(piece, chunks.length === 0 ? onWritten : undefined);
    }
  }

  private write(chunks: Chunk[], onWritten: (() => void) | undefined): void {
    if (chunks.every(Buffer.isBuffer)) this.socket.write(chunks, onWritten);
    else this.socket.writeWithFiles!(chunks, onWritten);
  }
}

/** Removes the first `maxBytes` from `chunks` and returns them. A range of a file counts as no bytes. */
function takePiece(chunks: Chunk[], maxBytes: number): Chunk[] {
  let left = maxBytes;
  for (const [index, chunk] of chunks.entries()) {
    if (!Buffer.isBuffer(chunk)) continue;
    if (chunk.length > left) {
      chunks[index] = chunk.subarray(left);
      const piece = chunks.splice(0, index);
      if (left > 0) piece.push(chunk.subarray(0, left));
      return piece;
    }
    left -= chunk.length;
  }
  return chunks.splice(0);
}

/** The memory that `chunks` keep alive. Records keep the whole buffer that they were read into. */
function memoryOf(chunks: readonly Chunk[]): number {
  const first = chunks[0];
  if (chunks.length === 1 && Buffer.isBuffer(first))
    return CHUNK_BYTES + ALLOCATION_BYTES + first.buffer.byteLength;
  let bytes = chunks.length * CHUNK_BYTES;
  const buffers = new Set<ArrayBufferLike>();
  for (const chunk of chunks) if (Buffer.isBuffer(chunk)) buffers.add(chunk.buffer);
  for (const buffer of buffers) bytes += ALLOCATION_BYTES + buffer.byteLength;
  return bytes;
}
