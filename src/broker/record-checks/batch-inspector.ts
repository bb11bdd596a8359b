import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { withDecompressed } from '../../common/compression/codecs.ts';
import { RecordBatch } from '../../common/record/record-batch.ts';
import { RecordCursor } from '../../common/record/record-cursor.ts';
import { type RecordScan, scanRecords } from '../../common/record/record-scan.ts';
import type { BytesCheck } from '../../common/schemas/check/byte-walk.ts';
import {
  CompiledSchemas,
  type RecordNames,
  type SchemaTexts,
} from '../../common/schemas/check/compiled-schemas.ts';
import { codecOfBatch, isLargeBatch, keepScan, LARGE_BYTES } from '../log/append/large-batches.ts';
import { type CheckingBroker, PARTS } from './checked-topic.ts';
import { type Answers, type Finding, inspectRecords, mapAnswers } from './inspect-records.ts';
import { INSPECTION_TASK, QUICK_INSPECTION_TASK, WORKER_MS } from './inspection-tasks.ts';
import type { InspectionInput } from './worker-inspection.ts';

/** The values of one batch that the event loop checks. They take some tens of ms at worst. */
const LOOP_STEPS_MAX = 600_000;
/** The longest schema, with its references, that the event loop parses. */
const LOOP_AVRO_CHARACTERS_MAX = 256 * 1024;
const LOOP_CHARACTERS_MAX = 16 * 1024;
/** A batch up to this size with its schemas gets a short time in an urgent worker, before it waits for another. */
const QUICK_BYTES_MAX = 256 * 1024;
const QUICK_MS = 200;

/** Runs the passes over batches and the parsers of schemas: on the event loop if they are short, else in a worker. */
export class BatchInspector {
  /** Counts the bytes and values that the event loop has passed. */
  work = 0;
  private readonly broker: CheckingBroker;
  private readonly schemas = new CompiledSchemas();

  constructor(broker: CheckingBroker) {
    this.broker = broker;
  }

  /** Returns `undefined` for a batch that is large, malformed or of an old format. */
  here(records: Buffer, answers: Answers): Finding | undefined {
    if (records.length > LARGE_BYTES || codecOfBatch(records) === undefined || isLargeBatch(records))
      return undefined;
    try {
      const batch = RecordBatch.at(records, 0);
      if (batch === undefined) return undefined;
      if (!batch.isCompressed) return this.pass(batch.cursor(), answers);
      return withDecompressed(batch.compressionType, batch.payload, LARGE_BYTES, (plain, isCommon) => {
        const cursor = new RecordCursor(plain);
        const scan: RecordScan = { maxTimestampDelta: 0, minTimestampDelta: 0, nullKeys: false };
        // This spares the validator a second decompression.
        if (isCommon && scanRecords(cursor, batch.count, scan))
          keepScan(records, { plainBytes: plain.length, scan });
        return this.pass(cursor, answers);
      });
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      this.work += LARGE_BYTES;
      return undefined;
    }
  }

  /** Rejects if the worker fails, or does not finish in time. */
  async inWorker(records: Buffer, compiled: Answers): Promise<Finding> {
    const answers = mapAnswers(compiled, ({ problem, texts }) => ({ problem, texts }));
    const run = (task: string, limitMs: number): Promise<unknown> => {
      const maxDecompressedBytes = this.broker.maxDecompressedBytes();
      // Copy the batch: a view would send the whole memory behind it to the worker.
      const input: InspectionInput = {
        records: new Uint8Array(records),
        maxDecompressedBytes,
        answers,
        limitMs,
      };
      return this.broker.runtime.executor.run(task, ['inspect', input]);
    };
    const size = PARTS.flatMap(part => [...(answers[part]?.values() ?? [])]).reduce(
      (sum, { texts }) => sum + (texts?.characters ?? 0),
      records.length,
    );
    const isSmall = size <= QUICK_BYTES_MAX && codecOfBatch(records) !== undefined && !isLargeBatch(records);
    const quick = isSmall ? await run(QUICK_INSPECTION_TASK, QUICK_MS) : undefined;
    return finished<Finding>(quick ?? (await run(INSPECTION_TASK, WORKER_MS)));
  }

  /** The check of a schema, if the event loop may run it. */
  checkOf(texts: SchemaTexts): BytesCheck | undefined {
    return texts.schemaType !== 'JSON' && isShort(texts) ? this.schemas.get(texts).check : undefined;
  }

  /** Rejects like {@link inWorker}. */
  async namesOf(texts: SchemaTexts): Promise<RecordNames> {
    const { turns, executor } = this.broker.runtime;
    await turns.answers.pause();
    if (isShort(texts)) return this.schemas.namesOf(texts);
    return finished<RecordNames>(await executor.run(INSPECTION_TASK, ['recordNames', texts]));
  }

  private pass(cursor: RecordCursor, answers: Answers): Finding {
    this.work += cursor.end - cursor.position;
    const finding = inspectRecords(cursor, answers, LOOP_STEPS_MAX);
    // A message costs as much time as many values.
    this.work += finding.steps + 100 * finding.faults.length;
    return finding;
  }
}

function isShort({ schemaType, characters }: SchemaTexts): boolean {
  return characters <= (schemaType === 'AVRO' ? LOOP_AVRO_CHARACTERS_MAX : LOOP_CHARACTERS_MAX);
}

function finished<Result>(result: unknown): Result {
  if (result !== undefined) return result as Result;
  throw new Error(
    `the check takes more than ${WORKER_MS / 1000} s: send smaller batches, or simplify the schema`,
  );
}
