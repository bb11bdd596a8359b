import { expect, test } from 'vitest';
import { workerCountsOf } from '../../../../../src/common/runtime/node/workers/worker-counts.ts';

const MIB = 1024 * 1024;

test.for([
  { cores: 64, totalMib: 64, urgent: 1, background: 1 },
  { cores: 64, totalMib: 200, urgent: 2, background: 1 },
  { cores: 64, totalMib: 341, urgent: 4, background: 1 },
  { cores: 64, totalMib: 1365, urgent: 4, background: 9 },
  { cores: 4, totalMib: 4096, urgent: 3, background: 3 },
  { cores: 1, totalMib: 4096, urgent: 0, background: 1 },
])(
  '$cores cores and $totalMib MiB allow $urgent and $background workers',
  ({ cores, totalMib, ...counts }) => {
    expect(workerCountsOf(cores, totalMib * MIB)).toEqual(counts);
  },
);
