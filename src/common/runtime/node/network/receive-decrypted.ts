import type { Socket } from 'node:net';

/** A connection switches to the shared buffer only after a chunk of at least this size. */
const BULK_BYTES = 4096;

/** The parts of a socket of Node that its option `onread` sets. */
interface OnreadFields extends Socket {
  readonly _handle?: { useUserBuffer?(buffer: Buffer): void } | null;
  [key: symbol]: unknown;
}

/**
 * Calls `receive` with the decrypted bytes of a TLS socket. A chunk is valid only during the call.
 *  Node allocates memory for each TLS record. Its option `onread` reads into a given buffer instead, but is not offered
 * for accepted connections. So once a connection carries bulk data, this function sets the same internal fields. With a
 * Node that keeps those fields elsewhere, the socket goes on with one allocation for each record.
 */
export function receiveDecrypted(socket: Socket, buffer: Buffer, receive: (chunk: Buffer) => void): void {
  let hasTried = false;
  socket.on('data', (chunk: Buffer) => {
    // Chunks that the stream still holds must come before those of the buffer.
    if (!hasTried && chunk.length >= BULK_BYTES && socket.readableLength === 0) {
      hasTried = true;
      readInto(socket as OnreadFields, buffer, receive);
    }
    receive(chunk);
  });
}

function readInto(socket: OnreadFields, buffer: Buffer, receive: (chunk: Buffer) => void): void {
  const symbols = Object.getOwnPropertySymbols(socket);
  const bufferKey = symbols.find(({ description }) => description === 'kBuffer');
  const callbackKey = symbols.find(({ description }) => description === 'kBufferCb');
  const handle = socket._handle;
  if (bufferKey === undefined || callbackKey === undefined || handle?.useUserBuffer === undefined) return;
  socket[bufferKey] = buffer;
  socket[callbackKey] = (size: number): boolean => {
    receive(buffer.subarray(0, size));
    // The stream may start to read again by itself after a pause. False stops that.
    return !socket.isPaused();
  };
  handle.useUserBuffer(buffer);
}
