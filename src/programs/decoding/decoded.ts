/** The format in which a key or a value was read. `kafka` is a record of one of Kafka's own topics. */
export type DecodedFormat =
  | 'null'
  | 'text'
  | 'json'
  | 'hex'
  | 'int16'
  | 'int32'
  | 'int64'
  | 'float'
  | 'double'
  | 'uuid'
  | 'avro'
  | 'protobuf'
  | 'kafka';

/** A key or a value, ready to be shown. */
export interface Decoded {
  readonly format: DecodedFormat;
  /**
   * Valid JSON text on one line. Numbers have all their digits, so `JSON.parse` may round them. For the formats `text`,
   * `hex` and `uuid` it is a JSON string.
   */
  readonly json: string;
  /** The schema that was used, as `shop.Order (id 7)`. */
  readonly schema?: string | undefined;
  /** Why the bytes could not be read in the wanted format. They are then shown as `text` or `hex`. */
  readonly problem?: string | undefined;
}

export interface DecodedParts {
  readonly key: Decoded;
  readonly value: Decoded;
}

/**
 * The formats to read a topic in, each one of `Decoders.formats`. A format that is left out comes from the settings of
 * the topic, or else is `auto`. A format never names a file or an address, so it may come from a browser.
 */
export interface FormatChoice {
  readonly keyFormat?: string | undefined;
  readonly valueFormat?: string | undefined;
}

/** The text that a person reads: a string without its quotes, and anything else as JSON. */
export function shownText({ format, json }: Decoded): string {
  return format !== 'json' && json.startsWith('"') ? (JSON.parse(json) as string) : json;
}
