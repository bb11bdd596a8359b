import { createSocket } from 'node:dgram';
import { once } from 'node:events';

const HEADER_BYTES = 12;
const TYPE_A = 1;
/** A response to a recursive query, and its code for a name that does not exist (RFC 1035, section 4.1.1). */
const RESPONSE = 0x8180;
const NO_SUCH_NAME = 3;
/** A record up to its address: a pointer to the name in the question, type A, class IN, 30 s to live, four bytes. */
const RECORD_START = Buffer.from('c00c000100010000001e0004', 'hex');

/** The IPv4 addresses of each name. */
export type Zone = Map<string, readonly string[]>;

/** A name server in this process. It follows the changes of its zone. */
export class NameServer {
  /** Whether queries get no answer. */
  isSilent = false;
  /** The number of queries that got no answer. */
  ignored = 0;

  static async start(address: string, zone: Zone): Promise<NameServer> {
    const server = new NameServer();
    const socket = createSocket('udp4');
    socket.on('message', (query, from) => {
      if (server.isSilent) server.ignored++;
      else socket.send(answerTo(query, zone), from.port, from.address);
    });
    await once(socket.bind(53, address), 'listening');
    return server;
  }
}

function answerTo(query: Buffer, zone: Zone): Buffer {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (; query[at] !== 0; at += query[at]! + 1)
    labels.push(query.toString('latin1', at + 1, at + 1 + query[at]!));
  const known = zone.get(labels.join('.').toLowerCase());
  const addresses = query.readUInt16BE(at + 1) === TYPE_A ? (known ?? []) : [];
  const head = Buffer.from(query.subarray(0, at + 5));
  head.writeUInt16BE(RESPONSE | (known === undefined ? NO_SUCH_NAME : 0), 2);
  head.fill(0, 6, HEADER_BYTES).writeUInt16BE(addresses.length, 6);
  const records = addresses.flatMap(each => [RECORD_START, Buffer.from(each.split('.').map(Number))]);
  return Buffer.concat([head, ...records]);
}
