import { add64, type LeaderEpoch, max64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { LogSummaryInit, VoterSetAtOffset } from '../core/log-summary.ts';
import { decodeBatch, validBatches } from './raft-batch.ts';
import type { ReplicatedLog } from './replicated-log.ts';
import { readSnapshotHeader } from './snapshot-file.ts';
import type { VoterSet } from '../voter-set.ts';

const SCAN_BYTES = 4 * 1024 * 1024;

/**
 * Reads the summary of the log that the core needs at the start. `staticVoters` are the voters of the configuration,
 * which count until a record names others. Throws if the log cannot be read.
 */
export async function readLogSummary(log: ReplicatedLog, staticVoters: VoterSet): Promise<LogSummaryInit> {
  const voterSets = await readVoterSets(log, staticVoters);
  const latestSnapshotId = log.latestSnapshotId();
  const latest = latestSnapshotId && log.readSnapshot(latestSnapshotId);
  latest?.close();
  return {
    startOffset: log.startOffset,
    startEpoch: readStartEpoch(log),
    endOffset: log.endOffset,
    epochs: log.epochStarts(),
    latestSnapshotId,
    latestSnapshotBytes: latest?.sizeInBytes ?? 0,
    voterSets,
  };
}

/** The epoch of the record before the start of the log; 0 if there was none. */
function readStartEpoch(log: ReplicatedLog): LeaderEpoch {
  const first = log.epochStarts()[0];
  if (first !== undefined && first.startOffset < log.startOffset) return first.epoch;
  return log.snapshotIds().find(id => id.offset === log.startOffset)?.epoch ?? 0;
}

/** The voter sets that the newest snapshot and the log after it name, in the order of their offsets. */
async function readVoterSets(log: ReplicatedLog, staticVoters: VoterSet): Promise<VoterSetAtOffset[]> {
  let base: VoterSetAtOffset = { offset: -1, voters: staticVoters, kraftVersion: 0 };
  const id = log.latestSnapshotId();
  const raw = id === undefined ? undefined : log.readSnapshot(id);
  if (id !== undefined && raw !== undefined) {
    const { kraftVersion, voters } = readSnapshotHeader(raw);
    raw.close();
    if (voters !== undefined) base = { offset: sub64(id.offset, 1), voters, kraftVersion };
  }
  const sets = [base];
  let offset: Offset = max64(log.startOffset, id?.offset ?? 0);
  while (offset < log.endOffset) {
    const bytes = await log.read(offset, SCAN_BYTES);
    const from = offset;
    for (const batch of validBatches(bytes)) {
      offset = add64(batch.lastOffset, 1);
      if (batch.isControlBatch && batch.baseOffset >= from) addVoterSets(sets, batch);
    }
    if (offset === from) throw new Error(`the metadata log cannot be read at offset ${from}`);
  }
  return sets;
}

/** Adds the voter sets that the records of a control batch define to `sets`. */
function addVoterSets(sets: VoterSetAtOffset[], batch: RecordBatch): void {
  const { controlRecords, baseOffset } = decodeBatch(batch);
  controlRecords.forEach((control, i) => {
    const { voters, kraftVersion } = sets.at(-1)!;
    const offset = add64(baseOffset, i);
    if (control.type === 'voters') sets.push({ offset, voters: control.voters, kraftVersion });
    else if (control.type === 'kraftVersion') sets.push({ offset, voters, kraftVersion: control.level });
  });
}
