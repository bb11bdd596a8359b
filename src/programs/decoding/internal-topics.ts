import { ByteReader, MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import { codecOf } from '../../common/protocol/codec.ts';
import * as groupRecords from '../../common/protocol/records/group-records.ts';
import * as remoteRecords from '../../common/protocol/records/remote-storage-records.ts';
import * as shareRecords from '../../common/protocol/records/share-records.ts';
import * as transactionRecords from '../../common/protocol/records/transaction-records.ts';
import type { Message } from '../../common/protocol/schema.ts';
import { CoordinatorJson, type CoordinatorPart, expandedJson } from './coordinator-json.ts';
import { messageJson } from './message-json.ts';

/** Decodes a key or a value of one of Kafka's own topics to JSON. Throws `MalformedError`. */
export type InternalDecoder = (bytes: Buffer, key: Buffer | null) => string;

const COORDINATOR_RECORDS = new Map<string, Readonly<Record<string, unknown>>>([
  [InternalTopic.CONSUMER_OFFSETS, groupRecords],
  [InternalTopic.TRANSACTION_STATE, transactionRecords],
  [InternalTopic.SHARE_GROUP_STATE, shareRecords],
]);

/** `undefined` if the keys or values of the topic are not Kafka's own. */
export function internalDecoder(topic: string, part: 'key' | 'value'): InternalDecoder | undefined {
  if (topic === '__remote_log_metadata') return part === 'value' ? remoteMetadataJson : undefined;
  const module = COORDINATOR_RECORDS.get(topic);
  if (module === undefined) return undefined;
  const records = new CoordinatorJson(module);
  const keyOf = (bytes: Buffer | null): CoordinatorPart => {
    const key = bytes === null ? undefined : records.key(bytes);
    if (key === undefined) throw new MalformedError('the type of its key is not known');
    return key;
  };
  if (part === 'key') {
    return bytes => {
      const { message, json } = keyOf(bytes);
      return `{"type":"${message.name}","data":${json}}`;
    };
  }
  return (bytes, key) => {
    const value = records.value(keyOf(key), bytes);
    return `{"version":${value.number},"data":${expandedJson(value)}}`;
  };
}

/** `frame version | type | version | fields`, the first three as unsigned varints. */
function remoteMetadataJson(bytes: Buffer): string {
  const reader = new ByteReader(bytes);
  const [frame, type, version] = [reader.uvarint(), reader.uvarint(), reader.uvarint()];
  const messages = Object.values(remoteRecords) as Message[];
  const message = messages.find(({ kind, apiKey }) => kind === 'metadata' && apiKey === type);
  if (frame !== 1 || message === undefined || version > message.maxVersion) {
    throw new MalformedError(`version ${version} of the record type ${type} is not known`);
  }
  const json = messageJson(message, version, codecOf(message, version).decode(reader));
  return `{"type":"${message.name}","version":${version},"data":${json}}`;
}
