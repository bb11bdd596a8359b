import type { Offset } from '../../../src/common/base/int64.ts';
import { type Checker, Findings } from './checker.ts';
import type { BurstStep } from './history.ts';

/** The topic of the client that pipelines. It is created on demand. */
export const PIPELINED_TOPIC = 'pipelined';
/** `num.partitions` in the files of the brokers. */
export const ON_DEMAND_PARTITIONS = 2;

const isWrite = ({ api }: BurstStep): boolean => api === 'Produce' || api === 'OffsetCommit';
const isOfGroup = ({ api }: BurstStep): boolean => api === 'OffsetCommit' || api === 'OffsetFetch';

/**
 * The reads of the one client that writes to a partition and commits for a group. Its offsets only rise.
 *
 * | stale-read | a read sees each acknowledged write before it in its burst. OffsetFetch also sees the commits that earlier bursts made or read, whichever broker answers (G4, G5) |
 * | early-read | a read sees no write that follows it in its burst |
 *
 * A commit without an acknowledgement may take effect at any later time, so OffsetFetch may always return its offset.
 */
export const checkPipelinedReads: Checker = (
  history,
  _end,
  { lossAllowed, uncleanElections, unconfirmedReads },
) => {
  const findings = new Findings();
  const mayLose = lossAllowed || uncleanElections;
  const inDoubt = new Set<Offset>();
  let committed: Offset = -1;
  for (const { steps, broker, atMs } of history.of('burst')) {
    let logEnd: Offset = -1;
    if (mayLose || unconfirmedReads) committed = -1;
    for (const [index, step] of steps.entries()) {
      const { api, isOk, offset } = step;
      if (!isOk && api === 'OffsetCommit') inDoubt.add(offset);
      if (!isOk) continue;
      const least = isOfGroup(step) ? committed : logEnd;
      if (!isWrite(step)) {
        const what = `${api}, request ${index + 1} of a burst to broker ${broker}, gave ${offset}`;
        if (offset < least && !(isOfGroup(step) && inDoubt.has(offset)))
          findings.add('stale-read', atMs, `${what} after ${least} was acknowledged or read`);
        const later = steps.slice(index + 1).find(each => isWrite(each) && each.isOk);
        if (later !== undefined && offset >= later.offset && !mayLose)
          findings.add('early-read', atMs, `${what}, though ${later.offset} was written after it`);
      }
      if (offset < least) continue;
      if (isOfGroup(step)) committed = offset;
      else if (api === 'Produce') logEnd = offset;
    }
  }
  return findings.violations;
};

/** A topic that is created on demand has the partitions and replicas that the files of the brokers ask for. */
export const checkOnDemandTopic: Checker = (_history, { partitions, atMs }, { replicationFactor }) => {
  const own = partitions.filter(({ name }) => name.startsWith(`${PIPELINED_TOPIC}-`));
  const replicas = own[0]?.replicas.length;
  if (replicas === undefined || replicationFactor === undefined) return [];
  if (own.length === ON_DEMAND_PARTITIONS && replicas === replicationFactor) return [];
  const message =
    `${PIPELINED_TOPIC} has ${own.length} partitions with ${replicas} replicas; ` +
    `the brokers' files say ${ON_DEMAND_PARTITIONS} with ${replicationFactor}`;
  return [{ invariant: 'topic-defaults', atMs, message }];
};
