import { hasCode } from '../../common/client/cluster/cluster-client.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { failureOf, isOfCertificate } from '../../common/client/connection/connection-error.ts';

const REFUSALS: ReadonlySet<number> = new Set([
  Errors.CLUSTER_AUTHORIZATION_FAILED,
  Errors.TOPIC_AUTHORIZATION_FAILED,
]);

/** Whether waiting cannot help, because a certificate, the login or a right is refused. */
export function isRefusal(error: unknown): boolean {
  const failure = failureOf(error);
  return (
    hasCode(error, REFUSALS) ||
    isOfCertificate(failure) ||
    failure === 'login-refused' ||
    failure === 'no-ticket'
  );
}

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
