import { ToolError } from '../../common/base/tool-error.ts';
import { Errors, errorName, isRetriable, KafkaError } from '../../common/protocol/errors.ts';
import { RegistryAway } from '../decoding/schema-reader.ts';
import type { Absent, Problem } from './api.ts';

export { counted } from '../diagnosis/counted.ts';
export { ifGiven, orRefusal } from '../diagnosis/refusals.ts';

type Code = Problem['code'];

export const STATUS_OF: Readonly<Record<Code, number>> = {
  'bad-request': 400,
  'no-session': 401,
  'login-failed': 401,
  denied: 403,
  'read-only': 403,
  forbidden: 403,
  'not-found': 404,
  'stale-preview': 409,
  refused: 409,
  'too-many': 429,
  internal: 500,
  unsupported: 501,
  unreachable: 503,
};

/** A failure that is an answer of the API. */
export class ProblemError extends Error {
  readonly problem: Problem;

  constructor(code: Code, message: string, advice: string | null = null) {
    super(message);
    this.problem = { code, message, advice, kafkaError: null };
  }
}

const MEANINGS: readonly (readonly [errors: readonly number[], code: Code, advice: string])[] = [
  [
    [
      Errors.TOPIC_AUTHORIZATION_FAILED,
      Errors.GROUP_AUTHORIZATION_FAILED,
      Errors.CLUSTER_AUTHORIZATION_FAILED,
      Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ],
    'denied',
    "The cluster's ACLs do not allow this for your login. An administrator can see the rule with 'odradek acl why'.",
  ],
  [
    [Errors.UNKNOWN_TOPIC_OR_PARTITION, Errors.UNKNOWN_TOPIC_ID],
    'not-found',
    'Check the name in the list of topics. The topic may have been deleted.',
  ],
  [
    [Errors.GROUP_ID_NOT_FOUND],
    'not-found',
    'Check the name in the list of groups. A group without members is deleted when its offsets have expired.',
  ],
  [
    [Errors.SECURITY_DISABLED],
    'unsupported',
    'The cluster has no authorizer, so everybody may do everything. The key authorizer.class.name turns ACLs on.',
  ],
  [[Errors.UNSUPPORTED_VERSION], 'unsupported', 'The brokers of this cluster do not have this feature.'],
  [[Errors.TOPIC_ALREADY_EXISTS], 'refused', 'Choose another name.'],
  [
    [Errors.NON_EMPTY_GROUP, Errors.UNKNOWN_MEMBER_ID, Errors.REBALANCE_IN_PROGRESS],
    'refused',
    'The group has members. Stop its consumers, and try again.',
  ],
];

/** The answer for any error. The code `internal` means a defect, whose details stay in the process. */
export function problemOf(error: unknown): Problem {
  if (error instanceof ProblemError) return error.problem;
  if (error instanceof ToolError) return new ProblemError('bad-request', error.message).problem;
  if (error instanceof RegistryAway)
    return new ProblemError('unreachable', sentence(`cannot read the schemas: ${error.message}`)).problem;
  if (!(error instanceof KafkaError)) {
    const advice = 'The details are in the output of the process that serves this page.';
    return new ProblemError('internal', 'The request has failed for an unexpected reason.', advice).problem;
  }
  const known = { message: sentence(error.message), kafkaError: errorName(error.code) };
  const meaning = MEANINGS.find(([errors]) => errors.includes(error.code));
  if (meaning !== undefined) return { ...known, code: meaning[1], advice: meaning[2] };
  if (!isRetriable(error.code)) return { ...known, code: 'refused', advice: null };
  const advice = "Check that the brokers run, and try again. 'odradek doctor' finds the cause.";
  return { ...known, code: 'unreachable', advice };
}

export function absentFor(error: KafkaError): Absent {
  const { code, message } = problemOf(error);
  return { absent: code === 'denied' ? `Your login lacks the right. ${message}` : message };
}

/** The client's messages start with "cannot", and have no full stop. */
function sentence(message: string): string {
  return message.replace(/^cannot/, 'Cannot').replace(/[^.]$/, '$&.');
}
