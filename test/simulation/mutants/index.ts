import { backupMutants } from './backup-mutants.ts';
import { controllerMutants } from './controller-mutants.ts';
import { corruptionMutants } from './corruption-mutants.ts';
import { groupMutants } from './group-mutants.ts';
import { handoverMutants } from './handover-mutants.ts';
import { journalMutants } from '../../support/faults/journal-mutants.ts';
import { logMutants } from './log-mutants.ts';
import { mirrorMutants } from './mirror-mutants.ts';
import type { Mutant } from '../../support/faults/mutant.ts';
import { raftMutants } from './raft-mutants.ts';
import { repairMutants } from './repair-mutants.ts';
import { replacementMutants } from './replacement-mutants.ts';
import { replicationMutants } from './replication-mutants.ts';
import { resyncMutants } from './resync-mutants.ts';
import { serverMutants } from './server-mutants.ts';
import { shareMutants } from './share-mutants.ts';
import { tierMutants } from './tier-mutants.ts';
import { transactionMutants } from './transaction-mutants.ts';

/*
 * One defect has no mutant, because no seed could show it: an append is acknowledged though the ISR became too small. The
 * high watermark stands still then, so its records are on enough replicas. The defects that need two processes with one
 * id are in `copied-machines.slow.test.ts`.
 */
const list: readonly Mutant[] = [
  ...replicationMutants,
  ...resyncMutants,
  ...raftMutants,
  ...controllerMutants,
  ...handoverMutants,
  ...replacementMutants,
  ...logMutants,
  ...journalMutants,
  ...repairMutants,
  ...transactionMutants,
  ...groupMutants,
  ...corruptionMutants,
  ...shareMutants,
  ...tierMutants,
  ...backupMutants,
  ...mirrorMutants,
  ...serverMutants,
];

/** All mutants by name. `canary` is the one that must be found in every run of the tests. */
export const mutants: ReadonlyMap<string, Mutant> = new Map(list.map(mutant => [mutant.name, mutant]));
