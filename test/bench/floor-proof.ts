import { crc32c } from '../../src/common/base/bytes/crc32c.ts';
import { Errors } from '../../src/common/protocol/errors.ts';
import type { AtEnd } from './bench-case.ts';
import { Channel } from '../support/load/channel.ts';
import { Floor } from './floor.ts';
import {
  checkProduced,
  MovingFetch,
  produceErrorOf,
  produceFrame,
} from '../support/load/prebuilt-requests.ts';

/** Positions in a record batch. */
const CRC_AT = 17;
const ATTRIBUTES_AT = 21;
const COUNT_AT = 57;
const RECORDS_AT = 61;
const LZ4 = 3;
/** The bit of an lz4 frame's fifth byte which says that the frame ends with a checksum of its content. */
const LZ4_CONTENT_CHECKSUM = 4;

/**
 * Returns a floor that has done its work on this batch: it must refuse corrupt copies, store only the sound ones, and
 * return a stored batch with its offset.
 */
export async function provenFloor(batch: Buffer, atEnd: AtEnd): Promise<Floor> {
  const floor = new Floor();
  atEnd(() => floor.deleteTopics());
  await floor.withTopic({ partitions: 1 }, async topic => {
    const produce = (records: Buffer) => answerTo(floor.port, produceFrame(topic, [{ index: 0, records }]));
    for (const [corruption, copy] of corruptCopies(batch)) {
      if (produceErrorOf(await produce(copy), 0) !== Errors.CORRUPT_MESSAGE)
        throw new Error(`the floor does not refuse a batch with ${corruption}`);
    }
    checkProduced(await produce(batch), 0);
    checkProduced(await produce(batch), 0);
    floor.checkStored(2 * batch.length);

    const second = Buffer.from(batch);
    second.writeBigInt64BE(BigInt(batch.readInt32BE(COUNT_AT)), 0);
    const fetched = await answerTo(floor.port, new MovingFetch(topic, [0], 0).request);
    if (!fetched.subarray(-2 * batch.length).equals(Buffer.concat([batch, second])))
      throw new Error('the floor does not return the batches that it has stored');
  });
  return floor;
}

/** Each copy but the first has a correct CRC, so its fault shows only in the decompressed records. */
function corruptCopies(batch: Buffer): [corruption: string, copy: Buffer][] {
  const changedAt = (position: number): Buffer => {
    const copy = Buffer.from(batch);
    copy[position]! ^= 2;
    if (position !== CRC_AT) copy.writeUInt32BE(crc32c(copy, ATTRIBUTES_AT), CRC_AT);
    return copy;
  };
  const copies: [string, Buffer][] = [
    ['a wrong CRC', changedAt(CRC_AT)],
    ['a wrong count of records', changedAt(COUNT_AT + 3)],
  ];
  if ((batch.readInt16BE(ATTRIBUTES_AT) & 7) === LZ4 && batch[RECORDS_AT + 4]! & LZ4_CONTENT_CHECKSUM)
    copies.push(["a wrong checksum of lz4's content", changedAt(batch.length - 1)]);
  return copies;
}

function answerTo(port: number, request: Buffer): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const onAnswer = (bytes: Buffer, start: number): void => {
      resolve(Buffer.from(bytes.subarray(start, start + 4 + bytes.readInt32BE(start))));
      channel.end();
    };
    const channel = new Channel({ port }, { onAnswer, onFailure: reject });
    channel.write(request);
  });
}
