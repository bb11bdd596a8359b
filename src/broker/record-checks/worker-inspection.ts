import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { withDecompressed } from '../../common/compression/codecs.ts';
import { legacyRecords, messagesOf } from '../../common/record/message-set.ts';
import { MAGIC_POSITION, MAGIC_V2, RecordBatch } from '../../common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../common/record/record-batch-builder.ts';
import { RecordCursor } from '../../common/record/record-cursor.ts';
import { createRunWithin } from '../../common/runtime/node/run-within.ts';
import {
  CompiledSchemas,
  type RecordNames,
  type SchemaTexts,
} from '../../common/schemas/check/compiled-schemas.ts';
import { type Answers, type Finding, inspectRecords, mapAnswers, unreadable } from './inspect-records.ts';
import { loadJsonLibraries } from '../../common/schemas/json-schema.ts';
import { Symbols } from '../../common/schemas/protobuf-symbols.ts';

export interface InspectionInput {
  readonly records: Uint8Array;
  readonly maxDecompressedBytes: number;
  /** Without compiled checks. */
  readonly answers: Answers;
  readonly limitMs: number;
}

/** The least time for compiling, which a batch needs only once, and the schemas remembered as too slow for it. */
const COMPILE_MS = 1_000;
const SLOW_MAX = 1_000;

/** The only state of these tasks. It saves time, and changes no result. */
const thread = { schemas: new CompiledSchemas(), slow: new Set<string>(), runWithin: createRunWithin() };

/** Returns `undefined` if the time is over. */
export async function inspect(input: InspectionInput): Promise<Finding | undefined> {
  const { records, maxDecompressedBytes, answers, limitMs } = input;
  const used = [...(answers.key?.values() ?? []), ...(answers.value?.values() ?? [])].flatMap(
    each => each.texts ?? [],
  );
  if (!compileWithin(limitMs, used)) return undefined;
  try {
    const bytes = Buffer.from(records.buffer, records.byteOffset, records.byteLength);
    const batch = RecordBatch.at(
      bytes[MAGIC_POSITION] === MAGIC_V2 ? bytes : converted(bytes, maxDecompressedBytes),
      0,
    );
    if (batch === undefined) throw new MalformedError('the batch is not whole');
    const finding = withDecompressed(batch.compressionType, batch.payload, maxDecompressedBytes, plain =>
      withinTime(limitMs, () => {
        const compiled = mapAnswers(answers, each => ({
          ...each,
          check: each.texts && thread.schemas.get(each.texts).check,
        }));
        return inspectRecords(new RecordCursor(plain), compiled, Number.POSITIVE_INFINITY);
      }),
    );
    // The abort may have come in the middle of a change to the state of a pattern.
    if (finding === undefined) for (const each of used) thread.schemas.delete(each);
    return finding;
  } catch (error) {
    if (error instanceof MalformedError) return unreadable(error);
    throw error;
  }
}

/** Returns `undefined` if the time is over. */
export function recordNames(texts: SchemaTexts, limitMs: number): RecordNames | undefined {
  loadLibrary(texts);
  return withinTime(limitMs, () => thread.schemas.namesOf(texts));
}

/** Why valid records of a schema would be refused; `undefined` if it can be checked. */
export function whyUncheckable(texts: SchemaTexts, limitMs: number): string | undefined {
  if (compileWithin(limitMs, [texts])) return thread.schemas.get(texts).uncheckable;
  return `compiling it takes more than ${limitMs / 1000} s`;
}

function compileWithin(limitMs: number, used: readonly SchemaTexts[]): boolean {
  const { schemas, slow } = thread;
  const missing = used.filter(each => !schemas.has(each));
  if (missing.length === 0) return true;
  if (limitMs <= COMPILE_MS && missing.some(each => slow.has(each.digest))) return false;
  missing.forEach(loadLibrary);
  if (withinTime(Math.max(limitMs, COMPILE_MS), () => missing.map(each => schemas.get(each)))) return true;
  if (slow.size >= SLOW_MAX) slow.clear();
  for (const { digest } of missing) slow.add(digest);
  return false;
}

/** A library must not be loaded under the time limit, which could leave it half loaded. */
function loadLibrary({ schemaType }: SchemaTexts): void {
  if (schemaType === 'JSON') loadJsonLibraries();
  if (schemaType === 'PROTOBUF') Symbols.builtIn();
}

function withinTime<T>(limitMs: number, run: () => T): T | undefined {
  let result: T | undefined;
  thread.runWithin(limitMs, () => {
    result = run();
  });
  return result;
}

/** The messages of an old format as one batch. */
function converted(messages: Buffer, maxBytes: number): Buffer {
  const builder = new RecordBatchBuilder();
  for (const message of messagesOf(messages)) {
    for (const { key, value } of legacyRecords(message, maxBytes))
      builder.append({ timestamp: 0, key, value });
    // The validator refuses a set that has more than its compressed message.
    if (message.isCompressed) break;
  }
  if (builder.count === 0) throw new MalformedError('the set has no whole message');
  return builder.build();
}
