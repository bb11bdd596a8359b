import type { RecordHeader } from '../../common/record/record.ts';

/** Spring Kafka writes these headers as big-endian integers, the times of its retries in as few bytes as possible. */
const NAMES =
  /^(kafka_(dlt-)?original-(partition|offset|timestamp)|retry_topic-(attempts|(original|backoff)-timestamp))$/;

/** The digits of a header that is known to hold a binary integer; `undefined` for any other header. */
export function headerNumber({ key, value }: RecordHeader): string | undefined {
  if (value === null || value.length < 4 || value.length > 8 || !NAMES.test(key)) return undefined;
  // Other programs write these headers as text. No real partition, offset or time has only the bytes of digits.
  if (/^\d+$/.test(value.toString('latin1'))) return undefined;
  return String(BigInt.asIntN(8 * value.length, BigInt(`0x${value.toString('hex')}`)));
}

/** The hex of the last bytes of a header for which {@link headerNumber} gives `text`; `undefined` if there is none. */
export function hexOfNumber(text: string): string | undefined {
  if (!/^-?\d{1,19}$/.test(text)) return undefined;
  return BigInt.asUintN(32, BigInt(text)).toString(16).padStart(8, '0');
}
