import { failureOf, isOfCertificate } from '../../../common/client/connection/connection-error.ts';
import type { KafkaError } from '../../../common/protocol/errors.ts';
import type { ToolContext } from './tool-context.ts';

/** The default of `default.api.timeout.ms` in Apache Kafka's clients. */
const API_TIMEOUT_MS = 60_000;

/**
 * The options of `ClusterClient` for a `kafka-*.sh` tool. Automation runs these tools right after it has started a
 * broker, and relies on their wait.
 */
export function scriptPatience(
  { runtime: { clock }, complain, kafkaScript }: ToolContext,
  properties: ReadonlyMap<string, string> | undefined,
): { retryTimeoutMs: number; keepsWaiting: (error: KafkaError) => boolean } {
  const given = properties?.get('default.api.timeout.ms') ?? '';
  const retryTimeoutMs = /^\d+$/.test(given) ? Number(given) : API_TIMEOUT_MS;
  let deadlineMs: number | undefined;
  const keepsWaiting = (error: KafkaError): boolean => {
    const failure = failureOf(error);
    // Apache Kafka's tools do not retry these failures either.
    if (failure === 'unresolved' || isOfCertificate(failure) || kafkaScript?.isInterrupted) return false;
    if (deadlineMs === undefined) {
      deadlineMs = clock.monotonicMs() + retryTimeoutMs;
      complain(`WARN ${error.message}. Trying again for ${Math.ceil(retryTimeoutMs / 1_000)} s.`);
    }
    return clock.monotonicMs() < deadlineMs;
  };
  return { retryTimeoutMs, keepsWaiting };
}
