import { KafkaError } from '../../common/protocol/errors.ts';

/** Resolves to the `KafkaError` in place of rejecting with it. */
export async function orRefusal<T>(work: Promise<T>): Promise<T | KafkaError> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof KafkaError) return error;
    throw error;
  }
}

/** For an optional part of an answer: resolves to `undefined` if the cluster does not give it. */
export async function ifGiven<T>(work: Promise<T>): Promise<T | undefined> {
  const result = await orRefusal(work);
  return result instanceof KafkaError ? undefined : result;
}
