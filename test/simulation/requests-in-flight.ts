import { ByteReader } from '../../src/common/base/bytes/byte-reader.ts';
import { codecOf } from '../../src/common/protocol/codec.ts';
import { RequestHeader } from '../../src/common/protocol/records/data.ts';
import { type Infer, inVersions, type Message } from '../../src/common/protocol/schema.ts';
import type { SimConnection } from './sim-connection.ts';
import type { ClusterNode } from './sim-node.ts';
import type { World } from './world.ts';

/** A request from one node to another, of which no byte has arrived yet. */
export interface RequestInFlight {
  readonly connection: SimConnection;
  readonly sender: ClusterNode;
  readonly receiver: ClusterNode;
  readonly apiKey: number;
  readonly frame: Buffer;
}

/** The requests on open connections between nodes. */
export function* requestsInFlight(world: World): Generator<RequestInFlight, void, undefined> {
  for (const connection of world.network.connections) {
    const { client, server } = connection;
    if (client.state !== 'open' || server.state !== 'open' || client.outgoing.queuedBytes === 0) continue;
    const sender = world.nodes.find(({ process }) => process === client.process);
    const receiver = world.nodes.find(({ process }) => process === server.process);
    if (sender === undefined || receiver === undefined) continue;
    for (const frame of client.outgoing.pieces) {
      const isWhole = frame.length > 8 && frame.readInt32BE(0) === frame.length - 4;
      if (isWhole) yield { connection, sender, receiver, apiKey: frame.readInt16BE(4), frame };
    }
  }
}

/** The body of a request; `undefined` if it is no `message`. */
export function bodyOf<Req extends Message>(
  { apiKey, frame }: RequestInFlight,
  message: Req,
): Infer<Req> | undefined {
  if (apiKey !== message.apiKey) return undefined;
  const version = frame.readInt16BE(6);
  const reader = new ByteReader(frame, 4);
  codecOf(RequestHeader, inVersions(message.flexible, version) ? 2 : 1).decode(reader);
  return codecOf(message, version).decode(reader);
}
