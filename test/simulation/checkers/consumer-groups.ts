import { type Checker, Findings } from './checker.ts';
import type { History, PartitionKey, RecordedOf } from './history.ts';
import { recordKey, writtenRecords } from './written-records.ts';

/** The topic that a consumer group reads, and one that is created while the group runs. */
export const GROUPED_TOPIC = 'grouped';
export const LATE_TOPIC = 'grouped-late';
export const GROUPED_TOPICS: readonly string[] = [GROUPED_TOPIC, LATE_TOPIC];
/** The only client that writes to {@link GROUPED_TOPIC}. */
export const GROUP_WRITER = 'group-writer';
/** The session timeout of members of both protocols. */
export const SESSION_MS = 2_000;

/** Errors with which a commit has had no effect. After any other error it may take effect at any time. */
const FENCED: ReadonlySet<string> = new Set([
  'STALE_MEMBER_EPOCH',
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
]);

/** `sentAt` and `acknowledgedAt` are positions in the history. */
interface Commit extends RecordedOf<'groupCommit'> {
  readonly sentAt: number;
  acknowledgedAt: number;
  isFenced: boolean;
}

function commitsOf({ events }: History): ReadonlyMap<number, Commit> {
  const commits = new Map<number, Commit>();
  for (const [at, event] of events.entries()) {
    if (event.kind === 'groupCommit') {
      commits.set(event.op, { ...event, sentAt: at, acknowledgedAt: Infinity, isFenced: false });
    } else if (event.kind === 'groupCommitted') {
      const commit = commits.get(event.op)!;
      if (event.error === 'NONE') commit.acknowledgedAt = at;
      commit.isFenced = FENCED.has(event.error);
    }
  }
  return commits;
}

/** The acknowledged records of the group's topic that no member has read. */
export function unreadRecords(history: History): string[] {
  const unread = new Set(Array.from(writtenRecords(history, GROUP_WRITER), ({ record }) => record));
  for (const { partition, offsets } of history.of('groupRead')) {
    for (const offset of offsets) unread.delete(recordKey(partition, offset));
  }
  return [...unread];
}

/** The protocols of the members that have joined. */
function protocolsOf(history: History): string[] {
  const protocols = new Set<string>();
  for (const { protocol, epoch } of history.of('groupAssigned')) if (epoch > 0) protocols.add(protocol);
  return [...protocols].sort();
}

/** Interesting states of consumer groups that a run has reached. */
export function* groupStates(history: History): Generator<string> {
  const protocols = protocolsOf(history);
  if (protocols.length > 0) yield `a group had ${protocols.join(' and ')} members`;
  for (const { error } of history.of('groupCommitted')) {
    if (FENCED.has(error)) yield 'a commit of a former owner was refused';
  }
  for (const { op } of history.of('groupOffset')) {
    if (op !== undefined) yield 'a member went on from a committed offset';
  }
}

/**
 * G2: a partition has one owner in an epoch, and once the next owner has it, no commit of an earlier one is taken. Time
 * says nothing here: a member that is cut off, or talks to a deposed coordinator, does not know what it has lost.
 */
function checkOwners(history: History, commits: ReadonlyMap<number, Commit>, findings: Findings): void {
  const owners = new Map<PartitionKey, Map<number, string>>();
  for (const event of history.events) {
    const { process, atMs } = event;
    if (event.kind === 'groupAssigned') {
      for (const partition of event.partitions) {
        const byEpoch = owners.get(partition) ?? new Map<number, string>();
        const other = byEpoch.get(event.epoch) ?? process;
        if (other !== process)
          findings.add('G2', atMs, `${other} and ${process} both have ${partition} in epoch ${event.epoch}`);
        owners.set(partition, byEpoch.set(event.epoch, process));
      }
    } else if (event.kind === 'groupCommit' && commits.get(event.op)!.acknowledgedAt < Infinity) {
      for (const [epoch, other] of owners.get(event.partition) ?? []) {
        if (other === process || epoch <= event.epoch) continue;
        const what = `${process} committed ${event.partition} in epoch ${event.epoch}`;
        findings.add('G2', atMs, `${what} after ${other} got it in epoch ${epoch}`);
      }
    }
  }
}

/** G4: a member is told an offset that was committed, and none that an acknowledged commit had replaced. */
function checkOffsets(
  history: History,
  commits: ReadonlyMap<number, Commit>,
  findings: Findings,
  mayBeOutdated: boolean,
): void {
  const all = mayBeOutdated ? [] : [...commits.values()];
  for (const { process, atMs, partition, op, offset, asked } of history.of('groupOffset')) {
    const told = op === undefined ? undefined : commits.get(op);
    const what = `${process} was told offset ${offset} of ${partition}`;
    if (op !== undefined && (told?.partition !== partition || told.offset !== offset || told.isFenced)) {
      findings.add('G4', atMs, `${what}, which nobody has committed`);
      continue;
    }
    const later = all.find(
      each =>
        each.partition === partition &&
        each.sentAt > (told?.acknowledgedAt ?? -1) &&
        each.acknowledgedAt < asked,
    );
    if (later !== undefined)
      findings.add('G4', atMs, `${what}, though a later commit of ${later.offset} was acknowledged`);
  }
}

/** Holds what the members of a consumer group were told against each other. */
export const checkConsumerGroups: Checker = (
  history,
  _end,
  { lossAllowed, uncleanElections, atRest, unconfirmedReads = false },
) => {
  // The log of the coordinator may have lost epochs and commits.
  if (lossAllowed || uncleanElections) return [];
  const findings = new Findings();
  const commits = commitsOf(history);
  // An empty group that changes its type begins its epochs anew.
  if (protocolsOf(history).length === 1) checkOwners(history, commits, findings);
  checkOffsets(history, commits, findings, unconfirmedReads);
  for (const record of atRest ? unreadRecords(history) : [])
    findings.add('skipped', history.events.at(-1)!.atMs, `no member of the group has read ${record}`);
  return findings.violations;
};
