import type * as Protobuf from 'protobufjs';
import { requiredModule } from '../../../../common/base/optional-module.ts';
import { wellKnownTypes } from '../../../../common/schemas/protobuf-built-in.ts';

/** The numbers of the types that are not scalars. */
export const TYPE = { group: 10, message: 11, enum: 14 } as const;
/** The index is the number. */
export const LABELS = ['', 'optional', 'required', 'repeated'] as const;
export const VISIBILITIES = ['', 'local', 'export'] as const;
/** The number of the edition 2023. Later editions count on from it. */
export const FIRST_EDITION = 1000;

const shared: { type?: Protobuf.Type } = {};

/** The codec of `FileDescriptorProto`. Options stay bytes, because each schema can declare its own. */
export function descriptorType(): Protobuf.Type {
  if (shared.type !== undefined) return shared.type;
  const nested = JSON.parse(JSON.stringify(wellKnownTypes('descriptor')), (name, field) => {
    if (field?.id === undefined) return field;
    if (/^(options|defaultValue|jsonName|sourceCodeInfo)$/.test(name)) return { id: field.id, type: 'bytes' };
    // An enum would hide a later edition, and take a missing type for `double`.
    return name === 'edition' || name === 'type' ? { id: field.id, type: 'int32' } : field;
  });
  shared.type = requiredModule<typeof Protobuf>('protobufjs')
    .Root.fromJSON({ nested })
    .lookupType('FileDescriptorProto');
  return shared.type;
}
