import { ByteWriter } from '../../../src/common/base/bytes/byte-writer.ts';
import { codecOf } from '../../../src/common/protocol/codec.ts';
import { ConsumerProtocolSubscription } from '../../../src/common/protocol/records/data.ts';

/** The metadata with which a consumer joins a classic group, in version 0. */
export function subscriptionTo(...topics: string[]): Buffer {
  const writer = new ByteWriter();
  writer.int16(0);
  codecOf(ConsumerProtocolSubscription, 0).encode(writer, { topics });
  return writer.concat();
}
