import type { HostAndPort } from '../../../common/config/listeners.ts';
import type { Runtime, ServerSocket, Socket } from '../../../common/runtime/runtime.ts';
import { within } from '../../../common/runtime/waits.ts';

/*
 * A controller with an empty volume cannot run yet, and must not be mistaken for a controller that is down. So it
 * answers one question at its controller port, without TLS and without a login:
 *
 *   question: an ApiVersions request v0 with the client id `odradek-empty-voter`, which a running controller can read too
 *   answer:   `odradek-empty-voter`, then a token of the process, then the end of the connection
 *
 * All other connections are closed without a byte, because a node would take any answer for the size of a frame.
 */

const NAME = 'odradek-empty-voter';
const QUESTION = Buffer.concat([
  // Size, API key 18, version 0, correlation id 0, and the length of the client id.
  Buffer.from([0, 0, 0, 10 + NAME.length, 0, 18, 0, 0, 0, 0, 0, 0, 0, NAME.length]),
  Buffer.from(NAME),
]);
const TOKEN_BYTES = 16;
const TIMEOUT_MS = 1_000;

/** Answers the question at `address` until the result is closed. `token` tells this process from the others. */
export async function announceEmptyVoter(
  runtime: Runtime,
  { host, port }: HostAndPort,
): Promise<{ readonly token: string; close(): Promise<void> }> {
  const token = runtime.random.bytes(TOKEN_BYTES).toString('hex');
  const open = new Set<Socket>();
  const server: ServerSocket = await runtime.network.listen({ host, port, backlog: 50 }, async socket => {
    open.add(socket);
    const question = await readStart(runtime, socket, QUESTION);
    open.delete(socket);
    if (question?.equals(QUESTION) !== true) return socket.destroy();
    socket.write([Buffer.from(NAME + token)]);
    socket.end();
  });
  return {
    token,
    close: () => {
      for (const socket of open) socket.destroy();
      return server.close();
    },
  };
}

/** Resolves to the token of the empty voter at `address`; `undefined` if anything else or nothing is there. */
export async function askEmptyVoter(
  runtime: Runtime,
  { host, port }: HostAndPort,
): Promise<string | undefined> {
  const socket = await runtime.network.connect({ host, port, timeoutMs: TIMEOUT_MS }).catch(() => undefined);
  if (socket === undefined) return undefined;
  const reading = readStart(runtime, socket, Buffer.from(NAME), 2 * TOKEN_BYTES);
  socket.write([QUESTION]);
  const answer = await reading;
  socket.destroy();
  return answer?.toString('latin1', NAME.length);
}

/** Reads `expected` and `moreBytes` after it. Resolves to `undefined` at a different byte, the end or a timeout. */
function readStart(
  runtime: Runtime,
  socket: Socket,
  expected: Buffer,
  moreBytes = 0,
): Promise<Buffer | undefined> {
  const length = expected.length + moreBytes;
  let bytes = Buffer.alloc(0);
  const reading = new Promise<Buffer | undefined>(resolve =>
    socket.setHandlers({
      onData: chunk => {
        bytes = Buffer.concat([bytes, chunk], Math.min(length, bytes.length + chunk.length));
        const common = Math.min(bytes.length, expected.length);
        if (bytes.compare(expected, 0, common, 0, common) !== 0) resolve(undefined);
        else if (bytes.length === length) resolve(bytes);
      },
      onDrain: () => {},
      onClose: () => resolve(undefined),
    }),
  );
  return within(runtime.timers, TIMEOUT_MS, reading);
}
