import type { Offset } from '../../common/base/int64.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { MetadataRecord } from '../metadata/records/metadata-record.ts';

/** What a control manager decided: the records to append, and the answer once they are committed. */
export interface ControllerResult<T> {
  readonly records: readonly MetadataRecord[];
  readonly response: T;
  /** The records take effect together. Others may be split over several batches. */
  readonly atomic: boolean;
}

/** One step of a non-atomic operation that is too large for one event loop turn, or that has to wait. */
export interface ControllerStep<T> {
  readonly records: readonly MetadataRecord[];
  /** Computes the next step later, on the newest image. `nextOffset` is the offset of the next record. */
  readonly rest: (image: MetadataImage, nextOffset: Offset) => ControllerDecision<T>;
  /** The pause before the next step, in ms. An operation whose timeout has passed does not go on after a pause. */
  readonly pauseMs?: number;
}

export type ControllerDecision<T> = ControllerResult<T> | ControllerStep<T>;

/** Partitions that are changed, or looked at, in one turn of the event loop: some 10 ms of work. */
export const PARTITIONS_PER_STEP = 500;

export function atomicResult<T>(records: readonly MetadataRecord[], response: T): ControllerResult<T> {
  return { records, response, atomic: true };
}

export function splittableResult<T>(records: readonly MetadataRecord[], response: T): ControllerResult<T> {
  return { records, response, atomic: false };
}

/** Processes `items`, one per partition, in steps. `response` is complete after the last step. */
export function inSteps<I, T>(
  image: MetadataImage,
  items: readonly I[],
  decide: (image: MetadataImage, items: readonly I[]) => readonly MetadataRecord[],
  response: T,
): ControllerDecision<T> {
  const records = decide(image, items.slice(0, PARTITIONS_PER_STEP));
  if (items.length <= PARTITIONS_PER_STEP) return splittableResult(records, response);
  const others = items.slice(PARTITIONS_PER_STEP);
  return { records, rest: next => inSteps(next, others, decide, response) };
}

/** Runs all steps of `decision`, and lets `next` replace the last one. */
export function andThen<T>(
  decision: ControllerDecision<T>,
  next: (result: ControllerResult<T>) => ControllerDecision<T>,
): ControllerDecision<T> {
  if (!('rest' in decision)) return next(decision);
  return { ...decision, rest: (image, nextOffset) => andThen(decision.rest(image, nextOffset), next) };
}

/** Decides one entry of a request, which fails independently of the others. Returns the `KafkaError` if it is refused. */
export function attempt<T>(decide: () => T): T | KafkaError {
  try {
    return decide();
  } catch (error) {
    if (error instanceof KafkaError) return error;
    throw error;
  }
}

/** The error fields of a response for the outcome of {@link attempt}. */
export function errorFields(outcome: unknown): { errorCode: number; errorMessage: string | null } {
  return outcome instanceof KafkaError
    ? { errorCode: outcome.code, errorMessage: outcome.message }
    : { errorCode: Errors.NONE, errorMessage: null };
}
