/* The numbers of the fields and values of google/protobuf/descriptor.proto. */

export const FILE = {
  name: 1,
  package: 2,
  dependency: 3,
  message: 4,
  enum: 5,
  service: 6,
  extension: 7,
  options: 8,
  publicDependency: 10,
  weakDependency: 11,
  syntax: 12,
  edition: 14,
  optionDependency: 15,
} as const;

export const MESSAGE = {
  name: 1,
  field: 2,
  message: 3,
  enum: 4,
  extensionRange: 5,
  extension: 6,
  options: 7,
  oneof: 8,
  reservedRange: 9,
  reservedName: 10,
  visibility: 11,
} as const;

export const FIELD = {
  name: 1,
  extendee: 2,
  number: 3,
  label: 4,
  type: 5,
  typeName: 6,
  default: 7,
  options: 8,
  oneofIndex: 9,
  jsonName: 10,
  proto3Optional: 17,
} as const;

export const ENUM = {
  name: 1,
  value: 2,
  options: 3,
  reservedRange: 4,
  reservedName: 5,
  visibility: 6,
} as const;
export const ENUM_VALUE = { name: 1, number: 2, options: 3 } as const;
export const ONEOF = { name: 1, options: 2 } as const;
/** The end belongs to the range in an enum, but not in a message. */
export const RANGE = { start: 1, end: 2, options: 3 } as const;
export const SERVICE = { name: 1, method: 2, options: 3 } as const;
export const METHOD = { name: 1, input: 2, output: 3, options: 4, inputStream: 5, outputStream: 6 } as const;

/** The types that are not scalars. */
export const TYPE = { group: 10, message: 11, enum: 14 } as const;
/** The index is the number. */
export const LABELS = ['', 'optional', 'required', 'repeated'] as const;
export const VISIBILITIES = ['', 'local', 'export'] as const;
/** The number of the edition 2023. Later editions count on from it. */
export const FIRST_EDITION = 1000;
