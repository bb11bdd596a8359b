import { Errors, KafkaError } from '../../common/protocol/errors.ts';

/**
 * A reason not to stop a node now.
 * - `wait`: it passes when a node has caught up or a reassignment has ended.
 * - `pause`: any stop of the node interrupts some clients, so waiting does not help.
 * - `unknown`: the tool could not find out, for example because it lacks a right.
 */
export interface Obstacle {
  readonly kind: 'wait' | 'pause' | 'unknown';
  readonly reason: string;
  /** All partitions or topics concerned. `reason` names only the first few. */
  readonly names: readonly string[];
}

/** Refusals that a later attempt would get too, with what to do about them. */
const LASTING: ReadonlyMap<number, string> = new Map([
  [Errors.CLUSTER_AUTHORIZATION_FAILED, 'log in as a user with Describe and DescribeConfigs on the cluster'],
  [Errors.TOPIC_AUTHORIZATION_FAILED, 'log in as a user with Describe and DescribeConfigs on all topics'],
  [Errors.SASL_AUTHENTICATION_FAILED, 'check the login in the file of --command-config'],
  [Errors.UNSUPPORTED_VERSION, 'the cluster must run Apache Kafka 3.3 or later in KRaft mode'],
]);

export function isLasting({ code }: KafkaError): boolean {
  return LASTING.has(code);
}

/** Turns a failed request into an obstacle. Rethrows any other error. */
export function obstacleOf(error: unknown): Obstacle {
  if (!(error instanceof KafkaError)) throw error;
  const advice = LASTING.get(error.code);
  return advice === undefined
    ? { kind: 'wait', reason: error.message, names: [] }
    : { kind: 'unknown', reason: `${error.message}; ${advice}`, names: [] };
}
