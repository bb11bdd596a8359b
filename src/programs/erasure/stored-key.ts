import { ToolError } from '../../common/base/tool-error.ts';
import { UUID } from '../decoding/avro-bytes.ts';

/** A key as the search shows it. */
export interface ShownKey {
  readonly key: string;
  readonly keyFormat: string | undefined;
}

/** A big-endian number. `write` throws `RangeError` or `SyntaxError` if the text is none of that size. */
function number(size: number, write: (bytes: Buffer, text: string) => unknown): (text: string) => Buffer[] {
  return text => {
    const bytes = Buffer.alloc(size);
    if (text.trim() === '' || Number.isNaN(Number(text))) return [];
    try {
      write(bytes, text);
      return [bytes];
    } catch (error) {
      if (error instanceof RangeError || error instanceof SyntaxError) return [];
      throw error;
    }
  };
}

/** The formats in which a key has no other stored forms than these. None means that the text is no such key. */
const FIXED_FORMATS: ReadonlyMap<string | undefined, (text: string) => Buffer[]> = new Map([
  ['text', (text: string) => [Buffer.from(text)]],
  ['hex', text => (/^([0-9a-f]{2})+$/.test(text) ? [Buffer.from(text, 'hex')] : [])],
  ['int16', number(2, (bytes, text) => bytes.writeInt16BE(Number(BigInt(text))))],
  ['int32', number(4, (bytes, text) => bytes.writeInt32BE(Number(BigInt(text))))],
  ['int64', number(8, (bytes, text) => bytes.writeBigInt64BE(BigInt(text)))],
  ['float', number(4, (bytes, text) => bytes.writeFloatBE(Number(text)))],
  ['double', number(8, (bytes, text) => bytes.writeDoubleBE(Number(text)))],
  [
    'uuid',
    text => (UUID.test(text) ? [Buffer.from(text), Buffer.from(text.replaceAll('-', ''), 'hex')] : []),
  ],
]);

/** All stored forms of a key, if its format fixes them. Throws {@link ToolError} if the key does not fit it. */
export function fixedFormsOf({ key, keyFormat }: ShownKey): Buffer[] | undefined {
  const forms = FIXED_FORMATS.get(keyFormat)?.(key);
  if (forms?.length === 0)
    throw new ToolError(
      `--key ${key} is no key of the format ${keyFormat}. Write it as 'odradek search' shows it`,
    );
  return forms;
}

/**
 * Says why the key may be stored as other bytes than its text. Files are searched for bytes, so records that no
 * consumer can read would be missed then.
 */
export function doubtAbout(
  shown: ShownKey,
  { hasSchemas, hasBinaryKeys }: { readonly hasSchemas: boolean; readonly hasBinaryKeys: boolean },
): string | undefined {
  if (FIXED_FORMATS.has(shown.keyFormat)) return undefined;
  if (hasSchemas || (shown.keyFormat ?? 'auto') !== 'auto')
    return 'a decoded key can be stored in several ways';
  if (/^\s*[[{]/.test(shown.key)) return 'JSON can be spelled in several ways';
  return hasBinaryKeys ? 'the topic has keys that are not text' : undefined;
}
