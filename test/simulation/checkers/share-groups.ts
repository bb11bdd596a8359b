import { add64, type Offset } from '../../../src/common/base/int64.ts';
import { type Checker, Findings } from './checker.ts';
import type { History, RecordedOf } from './history.ts';
import { recordKey, writtenRecords } from './written-records.ts';

/** The topic whose records are divided among the members of a share group. */
export const SHARED_TOPIC = 'shared';
/** The only client that writes to {@link SHARED_TOPIC}. */
export const SHARE_WRITER = 'share-writer';
/** `share.record.lock.duration.ms` of the group: so long may a member keep a record. */
export const LOCK_MS = 1_000;
/** `share.delivery.count.limit` of the group: a record that comes back so many times is given up. */
export const DELIVERY_LIMIT = 10;

type Acquired = RecordedOf<'shareAcquired'>;
type Ending = RecordedOf<'shareEnding'>;

/** Errors with which nothing of an acknowledgement has taken effect. */
const WITHOUT_EFFECT: ReadonlySet<string> = new Set([
  'INVALID_RECORD_STATE',
  'SHARE_SESSION_NOT_FOUND',
  'INVALID_SHARE_SESSION_EPOCH',
]);

/** The operations that were refused as a whole. */
function withoutEffect(history: History): ReadonlySet<number> {
  const refused = new Set<number>();
  for (const { op, error } of history.of('shareEnded')) if (WITHOUT_EFFECT.has(error)) refused.add(op);
  return refused;
}

/** The records that a member got corrupt: their keys were not known to the leader either. */
function corruptRecords(history: History): ReadonlySet<string> {
  const corrupt = new Set<string>();
  for (const { partition, firstOffset, lastOffset } of history.of('shareCorrupt')) {
    for (let offset = firstOffset; offset <= lastOffset; offset = add64(offset, 1))
      corrupt.add(recordKey(partition, offset));
  }
  return corrupt;
}

/** Interesting states of share groups that a run has reached. */
export function* shareStates(history: History): Generator<string> {
  for (const { deliveryCount } of history.of('shareAcquired')) {
    if (deliveryCount > 1) yield 'a record of a share group came back';
  }
  for (const { error } of history.of('shareEnded')) {
    if (error === 'INVALID_RECORD_STATE') yield 'a member of a share group was too late';
  }
}

/** The acknowledged records of the shared topic that no member has accepted or rejected, and that are not given up. */
export function unfinishedRecords(history: History): string[] {
  const refused = withoutEffect(history);
  const finished = new Set(corruptRecords(history));
  for (const { op, partition, offset, isFinal } of history.of('shareEnding')) {
    if (isFinal && !refused.has(op)) finished.add(recordKey(partition, offset));
  }
  for (const { partition, offset, deliveryCount } of history.of('shareAcquired')) {
    if (deliveryCount >= DELIVERY_LIMIT) finished.add(recordKey(partition, offset));
  }
  return Array.from(writtenRecords(history, SHARE_WRITER), ({ record }) => record).filter(
    record => !finished.has(record),
  );
}

/**
 * G8: a record is with one member at a time, as long as its lock lasts, whatever becomes of leaders and coordinators; it
 * is never handed out again after a member was told that its acceptance is stored; and each acknowledged record is
 * handed out until some member accepts it.
 *
 * `key-order`: in a group that keeps the order of keys, a record is handed out only after a member has begun to accept
 * all records of its key that stand before it.
 *
 * A new leader does not know which records were with members: it hands them out again, as in Kafka. What the former
 * holders then say of these records must not be taken.
 */
export const checkShareGroups: Checker = (history, _end, { lossAllowed, uncleanElections, atRest }) => {
  const findings = new Findings();
  if (lossAllowed || uncleanElections) return findings.violations;
  const check = new ShareGroupCheck(history, findings);
  for (const [index, event] of history.events.entries()) {
    if (event.kind === 'shareAcquired') check.acquired(event, index);
    else if (event.kind === 'shareEnding') check.ending(event, index);
    else if (event.kind === 'shareEnded') check.ended(event, index);
  }
  const unfinished = atRest ? unfinishedRecords(history) : [];
  if (unfinished.length > 0) {
    const text = `${unfinished.length} records were never accepted by any member, the first is ${unfinished[0]}`;
    findings.add('G8', history.events.at(-1)?.atMs ?? 0, text);
  }
  return findings.violations;
};

/** Goes through the events of members in their order. */
class ShareGroupCheck {
  private readonly findings: Findings;
  private readonly refused: ReadonlySet<number>;
  private readonly ordersKeys: boolean;
  private readonly endings = new Map<number, { readonly event: Ending; readonly index: number }>();
  /** The deliveries of each record, in the order in which they arrived. */
  private readonly deliveries = new Map<string, { readonly event: Acquired; readonly index: number }[]>();
  /** The place in the history at which a record was known to be finished. */
  private readonly finishedAt = new Map<string, number>();
  /** Records that a member has begun to accept, records that are given up, and those that were corrupted. */
  private readonly mayBeFinished: Set<string>;
  /** The members that have begun to accept a record, or the group that may have given it up. */
  private readonly finishers = new Map<string, readonly string[]>();
  /** The offsets of each key, ascending. */
  private readonly chains = new Map<string, Offset[]>();

  constructor(history: History, findings: Findings) {
    this.findings = findings;
    this.refused = withoutEffect(history);
    this.mayBeFinished = new Set(corruptRecords(history));
    const [group] = history.of('shareGroup');
    this.ordersKeys = group?.ordersKeys === true;
    const chains = new Map<string, Set<Offset>>();
    const note = (chain: string, offset: Offset): void => {
      const offsets = chains.get(chain);
      if (offsets === undefined) chains.set(chain, new Set([offset]));
      else offsets.add(offset);
    };
    for (const { chain, offset } of writtenRecords(history, SHARE_WRITER)) note(chain, offset);
    // Writes without an answer may be in the log, too.
    for (const { partition, key, offset } of history.of('shareAcquired')) note(`${partition} ${key}`, offset);
    for (const [chain, offsets] of chains)
      this.chains.set(
        chain,
        [...offsets].sort((a, b) => (a < b ? -1 : 1)),
      );
  }

  acquired(event: Acquired, index: number): void {
    const { partition, offset, asked, atMs, process, deliveryCount } = event;
    const record = recordKey(partition, offset);
    if ((this.finishedAt.get(record) ?? asked) < asked)
      this.findings.add('G8', atMs, `${process} got ${record} again after it was accepted`);
    const deliveries = this.deliveries.get(record);
    if (deliveries === undefined) this.deliveries.set(record, [{ event, index }]);
    else deliveries.push({ event, index });
    if (this.ordersKeys) this.checkOrder(event);
    // If it comes back now, nobody gets it any more.
    if (deliveryCount >= DELIVERY_LIMIT) this.finish(record, 'the group');
  }

  private checkOrder({ partition, offset, key, atMs, process }: Acquired): void {
    const record = recordKey(partition, offset);
    for (const earlier of this.chains.get(`${partition} ${key}`) ?? []) {
      if (earlier >= offset) return;
      if (this.mayBeFinished.has(recordKey(partition, earlier))) continue;
      const text = `${process} got ${record} of key ${key} before ${earlier} was accepted`;
      this.findings.add('key-order', atMs, text);
    }
  }

  ending(event: Ending, index: number): void {
    this.endings.set(event.op, { event, index });
    if (event.isFinal && !this.refused.has(event.op))
      this.finish(recordKey(event.partition, event.offset), event.process);
  }

  private finish(record: string, by: string): void {
    this.mayBeFinished.add(record);
    this.finishers.set(record, [...(this.finishers.get(record) ?? []), by]);
  }

  ended({ op, error, isLocked, atMs, process }: RecordedOf<'shareEnded'>, index: number): void {
    const { event, index: endingAt } = this.endings.get(op)!;
    const record = recordKey(event.partition, event.offset);
    if (error === 'INVALID_RECORD_STATE' && isLocked)
      this.findings.add('G8', atMs, `${record} was taken from ${process} before its lock was over`);
    if (error !== 'NONE') return;
    const deliveries = this.deliveries.get(record) ?? [];
    const own = deliveries.findLast(each => each.index < endingAt && each.event.process === process);
    const other = deliveries.find(
      each =>
        own !== undefined &&
        each.event.process !== process &&
        each.event.asked > own.index &&
        each.index < endingAt,
    );
    // What is said of a record that has been finished by another member is passed over without an error.
    if (!isLocked && this.finishers.get(record)?.some(each => each !== process) === true) return;
    if (other !== undefined)
      this.findings.add('G8', atMs, `${process} and ${other.event.process} had ${record} at the same time`);
    if (event.isFinal) this.finishedAt.set(record, index);
  }
}
