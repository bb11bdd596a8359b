import { readInt32BE } from '../../common/base/bytes/big-endian.ts';
import type { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { uuidText } from '../../common/base/uuid.ts';
import type { RecordCursor } from '../../common/record/record-cursor.ts';
import { type BytesCheck, ByteWalk } from '../../common/schemas/check/byte-walk.ts';
import type { SchemaTexts } from '../../common/schemas/check/compiled-schemas.ts';
import { FRAME_BYTES, GUID_HEADER_BYTES, isFramed } from '../../common/schemas/frame.ts';
import { RECORD_ERRORS_MAX, type RecordError } from '../log/append/record-errors.ts';
import type { Part } from './checked-topic.ts';

/** The most schemas that the keys, or the values, of one batch may name. */
export const SCHEMAS_OF_BATCH_MAX = 1000;
/** The values that a key or value may have: some for each of its bytes, and some that are empty. */
const STEPS_PER_BYTE = 100;
const STEPS_OF_EMPTY_VALUES = 100_000;

const HEADER_NAMES = { key: Buffer.from('__key_schema_id'), value: Buffer.from('__value_schema_id') };
const NO_PATH = Buffer.alloc(0);

/** An id, or a GUID. */
export type SchemaId = number | string;

/** A topic's rule for the keys, or the values, that name one schema. An answer without fields takes them all. */
export interface Answer {
  /** It refuses them. The text follows the word `key` or `value`. */
  readonly problem?: string | undefined;
  /** Their bytes must fit this schema. */
  readonly texts?: SchemaTexts | undefined;
  /** The compiled {@link texts}, if this thread may run them. */
  readonly check?: BytesCheck | undefined;
}

/** `undefined` for a part that is not checked. */
export type Answers = Readonly<Record<Part, ReadonlyMap<SchemaId, Answer> | undefined>>;

/** The result of one pass over the records of a batch. */
export interface Finding {
  readonly faults: readonly RecordError[];
  /** Why the records cannot be read at all. */
  readonly problem?: string;
  /** False if an answer or a check was missing, or the pass had too much work. */
  readonly isComplete: boolean;
  /** Whether newer contents of `_schemas` could undo a fault. */
  readonly dependsOnSchemas: boolean;
  /** The schemas that the records name. Left empty if the quick pass has found no fault. */
  readonly ids: Readonly<Record<Part, readonly SchemaId[]>>;
  /** The values that the checks of bytes have passed. */
  readonly steps: number;
}

const CLEAN: Finding = {
  faults: [],
  isComplete: true,
  dependsOnSchemas: false,
  ids: { key: [], value: [] },
  steps: 0,
};

export function unreadable({ message }: MalformedError): Finding {
  return { ...CLEAN, problem: message };
}

export function mapAnswers(answers: Answers, change: (answer: Answer) => Answer): Answers {
  const changed = (part: Part) =>
    answers[part] && new Map(Array.from(answers[part], ([id, answer]) => [id, change(answer)]));
  return { key: changed('key'), value: changed('value') };
}

/**
 * Checks the records from the cursor's position on. The checks of bytes end after `stepsMax`. Throws `MalformedError`
 * for records that the validator refuses too.
 */
export function inspectRecords(cursor: RecordCursor, answers: Answers, stepsMax: number): Finding {
  const pass = new Pass(cursor, stepsMax);
  if (isPlainlyValid(pass, answers)) return pass.steps === 0 ? CLEAN : { ...CLEAN, steps: pass.steps };
  const key = answers.key && new PartPass('key', answers.key, pass);
  const value = answers.value && new PartPass('value', answers.value, pass);
  const faults: RecordError[] = [];
  for (let batchIndex = 0; !cursor.done && faults.length < RECORD_ERRORS_MAX; batchIndex++) {
    cursor.next();
    const message =
      key?.faultOf(cursor.keyStart, cursor.keyLength) ??
      value?.faultOf(cursor.valueStart, cursor.valueLength);
    if (message !== undefined) faults.push({ batchIndex, message });
  }
  const { isComplete, dependsOnSchemas, steps } = pass;
  const ids = { key: [...(key?.ids ?? [])], value: [...(value?.ids ?? [])] };
  return { faults, isComplete, dependsOnSchemas, ids, steps };
}

/**
 * The quick pass. It returns false for every fault and for all that is rare, such as headers and lengths from 8 KiB on.
 * It does not move the cursor, and leaves malformed records to the validator. It reads the varints in place, like
 * `scanRecords`.
 */
function isPlainlyValid(pass: Pass, { key, value }: Answers): boolean {
  const { buffer, position, end } = pass.cursor;
  let keyCheck: BytesCheck | undefined;
  let valueCheck: BytesCheck | undefined;
  let keyId: number | undefined;
  let valueId: number | undefined;
  let at = position;
  while (at < end) {
    // The length, the attributes, and the deltas of timestamp and offset.
    while (buffer[at++]! >= 0x80);
    at++;
    while (buffer[at++]! >= 0x80);
    while (buffer[at++]! >= 0x80);
    let raw = buffer[at++]!;
    if (raw >= 0x80) raw = (raw & 0x7f) | (buffer[at++]! << 7);
    if (raw !== 1) {
      if ((raw & ~0x3ffe) !== 0) return false;
      if (key !== undefined) {
        const partEnd = at + (raw >> 1);
        if (partEnd > end || partEnd - at < FRAME_BYTES || buffer[at] !== 0) return false;
        const id = readInt32BE(buffer, at + 1);
        if (id !== keyId) {
          const answer = key.get(id);
          if (!isUsable(answer)) return false;
          keyId = id;
          keyCheck = answer.check;
        }
        if (keyCheck !== undefined && !pass.fits(keyCheck, at + FRAME_BYTES, partEnd, undefined))
          return false;
      }
      at += raw >> 1;
    }
    raw = buffer[at++]!;
    if (raw >= 0x80) raw = (raw & 0x7f) | (buffer[at++]! << 7);
    if (raw !== 1) {
      if ((raw & ~0x3ffe) !== 0) return false;
      if (value !== undefined) {
        const partEnd = at + (raw >> 1);
        if (partEnd > end || partEnd - at < FRAME_BYTES || buffer[at] !== 0) return false;
        const id = readInt32BE(buffer, at + 1);
        if (id !== valueId) {
          const answer = value.get(id);
          if (!isUsable(answer)) return false;
          valueId = id;
          valueCheck = answer.check;
        }
        if (valueCheck !== undefined && !pass.fits(valueCheck, at + FRAME_BYTES, partEnd, undefined))
          return false;
      }
      at += raw >> 1;
    }
    if (buffer[at++] !== 0) return false;
  }
  return at === end;
}

function isUsable(answer: Answer | undefined): answer is Answer {
  return (
    answer !== undefined &&
    answer.problem === undefined &&
    (answer.texts === undefined || answer.check !== undefined)
  );
}

/** The state that the checks of one batch's keys and values share. */
class Pass {
  readonly cursor: RecordCursor;
  readonly stepsMax: number;
  isComplete = true;
  dependsOnSchemas = false;
  private ownWalk: ByteWalk | undefined;

  constructor(cursor: RecordCursor, stepsMax: number) {
    this.cursor = cursor;
    this.stepsMax = stepsMax;
  }

  /** It is made at its first use: most checks of ids need none. */
  get walk(): ByteWalk {
    return (this.ownWalk ??= new ByteWalk(this.cursor.buffer));
  }

  get steps(): number {
    return this.ownWalk?.steps ?? 0;
  }

  fits(check: BytesCheck, start: number, end: number, path: Buffer | undefined): boolean {
    const { walk } = this;
    walk.end = end;
    walk.stepsMax = Math.min(
      this.stepsMax,
      walk.steps + STEPS_OF_EMPTY_VALUES + STEPS_PER_BYTE * (end - start),
    );
    return check.fits(walk, start, path);
  }
}

/** Checks the keys, or the values, of one batch. */
class PartPass {
  readonly ids = new Set<SchemaId>();
  private readonly part: Part;
  private readonly answers: ReadonlyMap<SchemaId, Answer>;
  private readonly pass: Pass;
  /** The schema of the last record, since most records name the same. */
  private id: SchemaId = 0;
  private answer: Answer | undefined;
  private guid = '';
  private guidStart = -1;
  /** The bytes of the header that {@link findHeader} has found. */
  private headerStart = 0;
  private headerEnd = 0;

  constructor(part: Part, answers: ReadonlyMap<SchemaId, Answer>, pass: Pass) {
    this.part = part;
    this.answers = answers;
    this.pass = pass;
  }

  /** The fault of the current record's key or value. A header counts before a frame, as in Confluent's deserializers. */
  faultOf(start: number, length: number): string | undefined {
    if (length < 0) return undefined;
    const { buffer, headerCount } = this.pass.cursor;
    const end = start + length;
    if (headerCount === 0 || !this.findHeader()) {
      if (isFramed(buffer, start, end))
        return this.faultWith(readInt32BE(buffer, start + 1), start + FRAME_BYTES, end);
      return `${this.part} names no schema: it does not begin with byte 0 and a schema id`;
    }
    const { headerStart, headerEnd } = this;
    const hasGuid = headerEnd - headerStart >= GUID_HEADER_BYTES && buffer[headerStart] === 1;
    if (!hasGuid && !isFramed(buffer, headerStart, headerEnd))
      return `${this.part} names no schema: the header ${HEADER_NAMES[this.part]} has no GUID and no id`;
    const id = hasGuid ? this.guidAt(headerStart + 1) : readInt32BE(buffer, headerStart + 1);
    const pathStart = headerStart + (hasGuid ? GUID_HEADER_BYTES : FRAME_BYTES);
    const isFirstMessage = pathStart === headerEnd || buffer[pathStart] === 0;
    return this.faultWith(id, start, end, isFirstMessage ? NO_PATH : buffer.subarray(pathStart, headerEnd));
  }

  private faultWith(id: SchemaId, start: number, end: number, path?: Buffer): string | undefined {
    const { pass, part } = this;
    if (id !== this.id) {
      if (this.ids.size === SCHEMAS_OF_BATCH_MAX && !this.ids.has(id))
        return `${part} names a further schema after ${SCHEMAS_OF_BATCH_MAX} others in its batch`;
      this.ids.add(id);
      this.id = id;
      this.answer = this.answers.get(id);
    }
    const { answer } = this;
    if (answer?.problem !== undefined) {
      pass.dependsOnSchemas = true;
      return `${part} ${answer.problem}`;
    }
    if (answer !== undefined && answer.texts === undefined) return undefined;
    if (answer?.check === undefined || !pass.isComplete) {
      pass.isComplete = false;
      return undefined;
    }
    if (pass.fits(answer.check, start, end, path)) return undefined;
    const { walk } = pass;
    if (walk.steps > pass.stepsMax) {
      pass.isComplete = false;
      return undefined;
    }
    pass.dependsOnSchemas = true;
    return `with schema ${id}, ${part}${walk.field} ${walk.problem}`;
  }

  /** Whether the last header with this part's name has a value. The cursor has checked the lengths. */
  private findHeader(): boolean {
    const { cursor, walk } = this.pass;
    const name = HEADER_NAMES[this.part];
    let isFound = false;
    for (let at = cursor.headersStart, left = cursor.headerCount; left > 0; left--) {
      at = walk.varint(at, cursor.position);
      const nameLength = walk.value >>> 1;
      const isOwn = nameLength === name.length && isSame(cursor.buffer, at, name, 0, nameLength);
      const start = walk.varint(at + nameLength, cursor.position);
      const isNull = (walk.value & 1) === 1;
      at = isNull ? start : start + (walk.value >>> 1);
      if (!isOwn) continue;
      isFound = !isNull;
      this.headerStart = start;
      this.headerEnd = at;
    }
    return isFound;
  }

  private guidAt(start: number): string {
    const { buffer } = this.pass.cursor;
    const length = GUID_HEADER_BYTES - 1;
    if (this.guidStart < 0 || !isSame(buffer, start, buffer, this.guidStart, length)) {
      this.guid = uuidText(buffer.subarray(start, start + length));
      this.guidStart = start;
    }
    return this.guid;
  }
}

/** For a few bytes, a loop is faster than `Buffer.compare`. */
function isSame(a: Buffer, aStart: number, b: Buffer, bStart: number, length: number): boolean {
  for (let index = 0; index < length; index++) if (a[aStart + index] !== b[bStart + index]) return false;
  return true;
}
