import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { requiredModule } from '../../../common/base/optional-module.ts';
import { prepareCodecs, withDecompressed } from '../../../common/compression/codecs.ts';
import { legacyRecords, messagesOf } from '../../../common/record/message-set.ts';
import { MAGIC_POSITION, MAGIC_V2, RecordBatch } from '../../../common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../common/record/record-batch-builder.ts';
import { RecordCursor } from '../../../common/record/record-cursor.ts';
import { createRunWithin } from '../../../common/runtime/node/run-within.ts';
import {
  CompiledSchemas,
  type RecordNames,
  type SchemaTexts,
} from '../../../common/schemas/check/compiled-schemas.ts';
import { type Answers, type Finding, inspectRecords, mapAnswers, unreadable } from './inspect-records.ts';

export interface InspectionInput {
  readonly records: Uint8Array;
  readonly maxDecompressedBytes: number;
  /** Without compiled checks. */
  readonly answers: Answers;
  readonly limitMs: number;
}

/** The only state of these tasks. It saves time, and changes no result. */
const thread = { schemas: new CompiledSchemas(), runWithin: createRunWithin() };

/** Returns `undefined` if the time is over. */
export async function inspect(input: InspectionInput): Promise<Finding | undefined> {
  await prepareCodecs();
  const { records, maxDecompressedBytes, answers, limitMs } = input;
  for (const { texts } of [...(answers.key?.values() ?? []), ...(answers.value?.values() ?? [])])
    loadLibrary(texts);
  try {
    const bytes = Buffer.from(records.buffer, records.byteOffset, records.byteLength);
    const batch = RecordBatch.at(
      bytes[MAGIC_POSITION] === MAGIC_V2 ? bytes : converted(bytes, maxDecompressedBytes),
      0,
    );
    if (batch === undefined) throw new MalformedError('the batch is not whole');
    return withDecompressed(batch.compressionType, batch.payload, maxDecompressedBytes, plain =>
      withinTime(limitMs, () => {
        const compiled = mapAnswers(answers, each => ({
          ...each,
          check: each.texts && thread.schemas.get(each.texts).check,
        }));
        return inspectRecords(new RecordCursor(plain), compiled, Number.POSITIVE_INFINITY);
      }),
    );
  } catch (error) {
    if (error instanceof MalformedError) return unreadable(error);
    throw error;
  }
}

/** Returns `undefined` if the time is over. */
export function recordNames(texts: SchemaTexts, limitMs: number): RecordNames | undefined {
  loadLibrary(texts);
  return withinTime(limitMs, () => {
    const { check: _, ...names } = thread.schemas.get(texts);
    return names;
  });
}

/** A library must not be loaded under the time limit, which could leave it half loaded. */
function loadLibrary(texts: SchemaTexts | undefined): void {
  if (texts?.schemaType === 'JSON') requiredModule('re2js');
  if (texts?.schemaType === 'PROTOBUF') requiredModule('protobufjs');
}

function withinTime<T>(limitMs: number, run: () => T): T | undefined {
  let result: T | undefined;
  const isDone = thread.runWithin(limitMs, () => {
    result = run();
  });
  // The abort may have come in the middle of a change.
  if (!isDone) thread.schemas = new CompiledSchemas();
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
