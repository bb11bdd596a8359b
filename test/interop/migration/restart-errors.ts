import type { History } from './history.ts';

/*
 * The errors that clients get from a rolling restart of Apache Kafka alone. To renew the lists, run the check with
 * ONLY_APACHE=1: it prints the errors of each scenario, and fails for one that is missing here.
 */

/** The error codes that Apache Kafka alone has sent, during restarts or at the start of the load. */
const SEEN_CODES = [
  'CONCURRENT_TRANSACTIONS',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'FENCED_LEADER_EPOCH',
  'FETCH_SESSION_ID_NOT_FOUND',
  'MEMBER_ID_REQUIRED',
  'NOT_COORDINATOR',
  'NOT_ENOUGH_REPLICAS',
  'NOT_LEADER_OR_FOLLOWER',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
  'UNKNOWN_LEADER_EPOCH',
  'UNKNOWN_TOPIC_OR_PARTITION',
];

/** Codes that need a narrow race, which no such run has met yet. Each has the case in which Apache Kafka sends it. */
const INFERRED_CODES = [
  'INVALID_SHARE_SESSION_EPOCH', // The answer to a share fetch was lost.
  'LEADER_NOT_AVAILABLE', // Metadata, between two leaders.
  'OFFSET_NOT_AVAILABLE', // ListOffsets, before a new leader knows its high watermark.
  'REBALANCE_IN_PROGRESS', // A classic member joins again after its coordinator has moved.
  'REQUEST_TIMED_OUT', // A write waits for a follower that was killed.
  'SHARE_SESSION_NOT_FOUND', // The broker of a share session has restarted.
  'UNKNOWN_TOPIC_ID', // The client has learned of a new topic before the broker.
  'UNSTABLE_OFFSET_COMMIT', // Kafka Streams asks for offsets while a transaction ends.
];

const CODES: ReadonlySet<string> = new Set([...SEEN_CODES, ...INFERRED_CODES]);

/** A client of 4.4 first asks a broker of 3.9 in a version that it lacks. In any other API this code is a fault. */
const VERSION_HANDSHAKE = 'API_VERSIONS UNSUPPORTED_VERSION';

/**
 * Only the share consumer hands errors to the application: it does not send an acknowledgement again after the leader
 * has moved. The first class was seen, and the others are inferred. UnknownServerException is the client's own
 * report of a closed connection: the code UNKNOWN_SERVER_ERROR from a broker is not allowed.
 */
const SHARE_EXCEPTIONS: ReadonlySet<string> = new Set([
  'UnknownTopicOrPartitionException',
  'FencedLeaderEpochException',
  'InvalidShareSessionEpochException',
  'NotLeaderOrFollowerException',
  'ShareSessionNotFoundException',
  'UnknownServerException',
]);

/** Lists the errors of a run that a rolling restart of Apache Kafka does not give. */
export function unusualErrors({ errorAnswers, exceptions }: History): string[] {
  return [
    ...[...errorAnswers].filter(answer => answer !== VERSION_HANDSHAKE && !CODES.has(answer.split(' ')[1]!)),
    ...exceptions
      .filter(({ client, name }) => client !== 'share' || !SHARE_EXCEPTIONS.has(name))
      .map(({ client, name, message }) => `${client} ${name}: ${message}`),
  ];
}
