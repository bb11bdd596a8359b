import * as data from '../../../src/common/protocol/records/data.ts';
import * as group from '../../../src/common/protocol/records/group-records.ts';
import * as metadata from '../../../src/common/protocol/records/metadata-records.ts';
import * as raft from '../../../src/common/protocol/records/raft-records.ts';
import * as remote from '../../../src/common/protocol/records/remote-storage-records.ts';
import * as share from '../../../src/common/protocol/records/share-records.ts';
import * as transaction from '../../../src/common/protocol/records/transaction-records.ts';
import { KAFKA_APIS } from '../../../src/common/protocol/kafka-apis.ts';
import type { Fields, Message, TypeRef } from '../../../src/common/protocol/schema.ts';

/** Every message and record of Apache Kafka, as the project defines it. */
export const ALL_MESSAGES: readonly Message[] = [
  ...KAFKA_APIS.flatMap(api => [api.request, api.response]),
  ...[data, group, metadata, raft, remote, share, transaction].flatMap(
    file => Object.values(file) as Message[],
  ),
];

/** The fields of a struct, or of the structs in an array. */
export function innerFields(type: TypeRef): Fields | undefined {
  if (typeof type === 'string') return undefined;
  return 'fields' in type ? type.fields : innerFields(type.element);
}
