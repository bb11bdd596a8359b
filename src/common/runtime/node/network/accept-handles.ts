import * as net from 'node:net';
import { READ_BYTES_MIN } from '../../read-sizes.ts';
import { FileSendingSocket } from './file-sending-socket.ts';
import { keepAliveMs } from './keep-alive.ts';
import type { NodeSocket } from './node-socket.ts';

/** The part of a listening server that Node does not document. `status` is 0, or an error of `accept`. */
interface ListeningHandle {
  onconnection?(status: number, accepted: unknown): void;
}

/**
 * Makes a listening server wrap each accepted connection in a socket that reads into `buffer`, and pass it to
 * `onSocket` in place of the event `connection`. `net.connect` offers such reads as `onread`, but a server does not. By
 * default Node allocates 64 KiB per read, and collecting that garbage costs more than the broker's own work.
 *
 * A server of a Node without this hook is left as it is. So is a server of Bun or Deno: they have the hook, but a
 * socket that is made of their handle never reads.
 */
export function acceptHandles(
  server: net.Server,
  buffer: Buffer,
  onSocket: (socket: NodeSocket) => void,
): void {
  if ('bun' in process.versions || 'deno' in process.versions) return;
  const { _handle: listening } = server as unknown as { _handle?: ListeningHandle };
  const original = listening?.onconnection;
  if (listening === undefined || original === undefined) return;
  listening.onconnection = (status, accepted) => {
    if (status) original.call(listening, status, accepted);
    else onSocket(socketOf(accepted, buffer));
  };
}

function socketOf(handle: unknown, buffer: Buffer): NodeSocket {
  let readBytes = READ_BYTES_MIN;
  const callback = (size: number): boolean => {
    accepted.receive(buffer.subarray(0, size));
    readBytes = accepted.nextReadBytes;
    return true;
  };
  // Node asks for a buffer at the start, and after each read.
  const nextBuffer = (): Buffer => (readBytes < buffer.length ? buffer.subarray(0, readBytes) : buffer);
  const options = { handle, onread: { buffer: nextBuffer, callback } };
  const accepted = new FileSendingSocket(
    new net.Socket(options as net.SocketConstructorOpts).setNoDelay(true).setKeepAlive(true, keepAliveMs()),
  );
  return accepted;
}
