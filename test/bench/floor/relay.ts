import { openSync, readFileSync, writeSync } from 'node:fs';
import { connect, createServer, type TLSSocket } from 'node:tls';
import {
  eachMessage,
  FETCH_WAIT_MS,
  HEADER_BYTES,
  Kind,
  kindOf,
  messageOf,
  partitionOf,
  RELAY_NODES,
} from './relay-messages.ts';

/*
 * One of the three nodes of the floor for everyday traffic. It makes the reads and writes on TLS sockets and files that
 * a replicated record needs, with Node's ordinary sockets, and nothing else: no Kafka protocol, checksums, indexes,
 * metadata or metrics. Records are delivered from memory.
 *
 * Arguments: the folder for the files, a file with the key and the certificate, its port, the ports of the other nodes.
 */

const [folder, pemFile, port, ...otherPorts] = process.argv.slice(2);

/** A connection of a producer, a consumer or a follower. */
class Peer {
  /** The records of its next answer. */
  unsent: Buffer[] = [];
  /** The records of its last answer. */
  sent: Buffer[] = [];
  isWaiting = false;
  private readonly socket: TLSSocket;
  private timer: NodeJS.Timeout | undefined;

  constructor(socket: TLSSocket) {
    this.socket = socket;
  }

  add(record: Buffer): void {
    this.unsent.push(record);
    if (this.isWaiting) ready.add(this);
  }

  wait(): void {
    this.isWaiting = true;
    if (this.unsent.length > 0) ready.add(this);
    else (this.timer ??= setTimeout(() => this.isWaiting && this.answer(), FETCH_WAIT_MS)).refresh();
  }

  answer(): void {
    this.socket.write(messageOf(Kind.answer, 0, 0, this.unsent));
    [this.sent, this.unsent, this.isWaiting] = [this.unsent, [], false];
  }
}

/** The peers to answer when all messages of a read are handled. */
const ready = new Set<Peer>();
const followers = new Set<Peer>();
const consumers = new Map<number, Set<Peer>>();
const uncommitted = new Map<Buffer, { readonly producer: Peer; copies: number }>();
const files = new Map<number, number>();

function append(record: Buffer): void {
  const partition = partitionOf(record);
  if (!files.has(partition)) files.set(partition, openSync(`${folder}/${partition}`, 'a'));
  writeSync(files.get(partition)!, record);
}

function countCopy(record: Buffer): void {
  const entry = uncommitted.get(record)!;
  if (++entry.copies < RELAY_NODES) return;
  uncommitted.delete(record);
  const header = Buffer.from(record.subarray(0, HEADER_BYTES));
  header.writeInt32BE(HEADER_BYTES - 4, 0);
  entry.producer.add(header);
  ready.add(entry.producer);
  for (const consumer of consumers.get(partitionOf(record)) ?? []) consumer.add(record);
}

function handle(peer: Peer, message: Buffer): void {
  switch (kindOf(message)) {
    case Kind.produce:
      append(message);
      uncommitted.set(message, { producer: peer, copies: 1 });
      for (const follower of followers) follower.add(message);
      break;
    case Kind.subscribe:
      consumers.set(partitionOf(message), (consumers.get(partitionOf(message)) ?? new Set<Peer>()).add(peer));
      break;
    case Kind.replicate:
      if (!followers.has(peer) && followers.add(peer).size === RELAY_NODES - 1)
        process.stdout.write('ready\n');
      for (const record of peer.sent) countCopy(record);
      peer.wait();
      break;
    case Kind.fetch:
      peer.wait();
      break;
    case Kind.heartbeat:
      ready.add(peer);
  }
}

function read(socket: TLSSocket, take: (message: Buffer) => void): void {
  let rest: Buffer = Buffer.alloc(0);
  socket.setNoDelay(true).on('data', (chunk: Buffer) => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    rest = bytes.subarray(eachMessage(bytes, 0, take));
    for (const peer of ready) peer.answer();
    ready.clear();
  });
}

function follow(leaderPort: number): void {
  const request = messageOf(Kind.replicate);
  const socket = connect({ host: '127.0.0.1', port: leaderPort, rejectUnauthorized: false });
  // The leader may not listen yet.
  socket.on('error', () => setTimeout(follow, 50, leaderPort)).write(request);
  read(socket, answer => {
    eachMessage(answer, HEADER_BYTES, append);
    socket.write(request);
  });
}

const pem = readFileSync(pemFile!);
createServer({ key: pem, cert: pem }, socket => {
  const peer = new Peer(socket);
  read(socket, message => handle(peer, message));
  socket.on('error', () => socket.destroy());
  socket.on('close', () => {
    for (const peers of consumers.values()) peers.delete(peer);
  });
}).listen(Number(port), '127.0.0.1');
for (const other of otherPorts) follow(Number(other));
