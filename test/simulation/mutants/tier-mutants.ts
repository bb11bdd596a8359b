import { ReplicaRemoteLog } from '../../../src/tiered/read/replica-remote-log.ts';
import { type Mutant, patch } from './mutant.ts';

/** Defects of tiered storage. Only seeds with `--tiered` can find them. */
export const tierMutants: readonly Mutant[] = [
  {
    name: 'uncopied-segments-deleted',
    description: 'Local retention does not ask whether a segment is in the tier.',
    caughtBy: ['S13'],
    needsTier: true,
    apply: () => patch(ReplicaRemoteLog, 'isCopied', () => () => true),
  },
];
