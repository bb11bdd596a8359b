/**
 * | severity | meaning |
 * |---|---|
 * | `critical` | clients are refused, or data is at risk |
 * | `warning` | clients are served, but the cluster is degraded, or cannot lose a node |
 * | `unknown` | a part of the cluster could not be checked |
 */
export type Severity = 'critical' | 'warning' | 'unknown';

/**
 * The kinds of problems, with the alert of `config/prometheus-rules.yml` that fires if the problem lasts. A kind and its
 * alert have the same severity. The worst severity comes first, and within it a cause stands before its effects.
 */
export const PROBLEM_KINDS = {
  'certificate-expired': ['critical', 'KafkaCertificateExpired'],
  unreachable: ['critical', 'KafkaAllNodesDown'],
  'no-quorum': ['critical', 'KafkaNoActiveController'],
  'disk-full': ['critical', 'KafkaDiskRefusesWrites'],
  'disk-failed': ['critical', 'KafkaLogDirectoryFailed'],
  'memory-full': ['critical', 'KafkaMemoryFull'],
  'broker-silent': ['critical', null],
  'broker-down': ['critical', 'KafkaRedundancyLost'],
  corruption: ['critical', 'KafkaRecordsDamaged'],
  'no-leader': ['critical', 'KafkaPartitionsWithoutLeader'],
  'below-min-isr': ['critical', 'KafkaUnderMinIsr'],
  'unclean-election': ['critical', 'KafkaUncleanElection'],
  'lost-records': ['critical', 'KafkaBackupKeepsLostRecords'],
  'voter-down': ['critical', 'KafkaRedundancyLost'],
  'store-failing': ['critical', 'KafkaTierStoreFailing'],
  'store-fenced': ['critical', 'KafkaTierFenced'],
  'store-read-only': ['critical', 'KafkaTierReadOnly'],
  'catalog-late': ['critical', 'KafkaTierCatalogLate'],
  'tier-reads-failing': ['critical', 'KafkaTierReadsFailing'],
  'backup-old': ['critical', 'KafkaBackupTooOld'],
  'duplicate-id': ['warning', 'KafkaHealingBlocked'],
  'spare-node-down': ['warning', 'KafkaNodeDown'],
  drained: ['warning', 'KafkaNodeDrainedForLong'],
  'under-replicated': ['warning', 'KafkaUnderReplicated'],
  'not-voting': ['warning', null],
  'voter-behind': ['warning', null],
  'healing-blocked': ['warning', 'KafkaHealingBlocked'],
  healing: ['warning', null],
  'transaction-hangs': ['warning', null],
  'tier-partitions-failing': ['warning', 'KafkaTierPartitionsFailing'],
  'disk-nearly-full': ['warning', 'KafkaDiskNearlyFull'],
  'memory-nearly-full': ['warning', 'KafkaMemoryNearlyFull'],
  'connections-nearly-full': ['warning', 'KafkaConnectionsNearlyFull'],
  'certificate-expires': ['warning', 'KafkaCertificateExpires'],
  'clock-wrong': ['warning', null],
  'mirror-blocked': ['warning', 'KafkaMirrorBlocked'],
  'mirror-behind': ['warning', 'KafkaMirrorBehind'],
  'backup-degraded': ['warning', null],
  'tier-starting': ['warning', null],
  'no-redundancy': ['warning', null],
  'not-checked': ['unknown', null],
} as const satisfies Readonly<Record<string, readonly [Severity, alert: string | null]>>;

export type ProblemKind = keyof typeof PROBLEM_KINDS;

/** One entry of the verdict on a cluster's health. Its texts are whole sentences. */
export interface Problem {
  readonly kind: ProblemKind;
  readonly severity: Severity;
  /** The name of the alert, which is also the heading of its entry in TROUBLESHOOTING.md. */
  readonly alert: string | null;
  readonly message: string;
  /** The effect on clients and their data. */
  readonly effect: string;
  /** The next step. A command comes last, after a colon. */
  readonly next: string;
  /** One of the topics that are affected, if the problem is one of partitions. */
  readonly topic?: string;
  /** The partition of `topic`, if the problem is a transaction. */
  readonly partition?: number;
  /** The entries that the message only counts, as in "and 14 more". Left out if there are none. */
  readonly rest?: readonly string[];
}

export function problem(
  kind: ProblemKind,
  message: string,
  effect: string,
  next: string,
  rest: readonly string[] = [],
): Problem {
  const [severity, alert] = PROBLEM_KINDS[kind];
  const sentence = message.replace(/[^.]$/, '$&.');
  return { kind, severity, alert, message: sentence, effect, next, ...(rest.length > 0 && { rest }) };
}

/** A part of the cluster that could not be checked. */
export function notChecked(message: string, next: string, rest?: readonly string[]): Problem {
  return problem('not-checked', message, 'A problem there would not be in this list.', next, rest);
}

export function worstFirst(problems: Iterable<Problem>): Problem[] {
  const kinds = Object.keys(PROBLEM_KINDS);
  const sorted = [...problems].sort((a, b) => kinds.indexOf(a.kind) - kinds.indexOf(b.kind));
  if (!sorted.some(({ kind }) => kind === 'no-quorum')) return sorted;
  // Without a quorum the state of the partitions is out of date, so nothing shows that clients are served.
  const doubtful = (effect: string): string =>
    effect.replace(/^Clients are served/, 'With a quorum, clients are served');
  return sorted.map(each => ({ ...each, effect: doubtful(each.effect) }));
}
