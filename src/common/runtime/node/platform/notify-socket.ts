import { loadKoffi } from '../koffi.ts';

/* Sends messages to systemd, as sd_notify(3) describes them. Node has no Unix datagram sockets. */

const AF_UNIX = 1;
/** `SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC` */
const SOCKET_TYPE = 0x80802;

interface Koffi {
  load(library: null): { func(declaration: string): (...values: unknown[]) => number };
}

/** Sends the lines, each `KEY=value`, as one datagram. Rejects if they were not sent. */
export async function notifySystemd(address: string, lines: readonly string[]): Promise<void> {
  const library = loadKoffi<Koffi>().load(null);
  const socket = library.func('int socket(int, int, int)');
  const sendto = library.func('long sendto(int, void *, size_t, int, void *, unsigned int)');
  const close = library.func('int close(int)');
  // `struct sockaddr_un` is the family and the path. A leading @ stands for the zero byte of an abstract address.
  const family = Buffer.from(Uint16Array.of(AF_UNIX).buffer);
  const target = Buffer.concat([family, Buffer.from(address.replace(/^@/, '\0'))]);
  const message = Buffer.from(lines.join('\n'));
  const fd = socket(AF_UNIX, SOCKET_TYPE, 0);
  const sent = sendto(fd, message, message.length, 0, target, target.length);
  close(fd);
  if (sent < 0) throw new Error(`${address} does not take the message`);
}
