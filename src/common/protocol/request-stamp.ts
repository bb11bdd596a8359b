import { ByteReader } from '../base/bytes/byte-reader.ts';
import { ByteWriter } from '../base/bytes/byte-writer.ts';
import { codecOf } from './codec.ts';
import { RequestHeader } from './records/data.ts';
import { array, f, type Infer, type Input, message, struct } from './schema.ts';

/**
 * A node that checks stamps lists the pseudo feature `odradek` up to this level in its answer to ApiVersions. No other
 * peer is sent a stamp.
 */
export const STAMPS_LEVEL = 1;

/**
 * Kafka's request header, with one tagged field of our own. Kafka numbers its tags from 0. The stamp stays undecoded
 * until its sender is known to be a node.
 */
export const StampedRequestHeader = message(
  'RequestHeader',
  { kind: 'header', versions: '0-2', flexible: '2+' },
  {
    ...RequestHeader.fields,
    stamp: f('bytes', '2+', { tag: 30_000, tagged: '2+', nullable: '2+', default: null, ignorable: true }),
  },
);

/** The conditions under which a request between two nodes may take effect. `RequestFence` checks them. */
const RequestStamp = message(
  'RequestStamp',
  { kind: 'data', versions: '0', flexible: '0+' },
  {
    /** A random id of the `NetworkClient` that sends the request. */
    sender: f('uuid', '0+'),
    /** The number of the sender's connection. A later connection has a higher number. */
    connection: f('int64', '0+'),
    leaderships: f(
      array(
        struct('Leadership', {
          topicId: f('uuid', '0+'),
          partition: f('int32', '0+'),
          leaderEpoch: f('int32', '0+'),
        }),
      ),
      '0+',
    ),
  },
);
export type RequestStamp = Infer<typeof RequestStamp>;

/** One leader epoch of a partition. The quorum is partition 0 of the metadata topic. */
export type Leadership = Readonly<RequestStamp['leaderships'][number]>;

export function encodeStamp(stamp: Input<typeof RequestStamp>): Buffer {
  const writer = new ByteWriter();
  codecOf(RequestStamp, 0).encode(writer, stamp);
  return writer.concat();
}

/** Throws `MalformedError`. */
export function decodeStamp(bytes: Buffer): RequestStamp {
  return codecOf(RequestStamp, 0).decode(new ByteReader(bytes));
}
