import type { Socket } from 'node:net';

/** The parts of a socket of Node that its option `onread` sets. */
interface OnreadFields extends Socket {
  readonly _handle?: { useUserBuffer?(buffer: Buffer): void } | null;
  [key: symbol]: unknown;
}

/**
 * Calls `receive` with the decrypted bytes of a TLS socket. A chunk is valid only during the call.
 *
 * Node allocates memory for each TLS record, and passes it through a stream. Its option `onread` reads into a given
 * buffer instead, but is not offered for accepted connections. So this function sets the same internal fields at the
 * first chunk. Under Bun, Deno or a Node that keeps those fields elsewhere, the socket goes on with its stream.
 */
export function receiveDecrypted(socket: Socket, buffer: Buffer, receive: (chunk: Buffer) => void): void {
  let hasTried = 'bun' in process.versions || 'deno' in process.versions;
  socket.on('data', (chunk: Buffer) => {
    // Chunks that the stream still holds must come before those of the buffer.
    if (!hasTried && socket.readableLength === 0) {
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
