import { expect, test } from 'vitest';
import { stallReport } from './stall-report.ts';

const node = (id: number, functionName: string, ...children: number[]) => ({
  id,
  children,
  callFrame: { functionName, scriptId: '', url: '', lineNumber: 0, columnNumber: 0 },
});

test('each stall gets the samples of its time, and waits for a core do not count for the order', () => {
  const profile = {
    nodes: [node(1, '(root)', 2, 4), node(2, 'roll', 3), node(3, 'renameSync'), node(4, '(idle)')],
    startTime: 1_000_000,
    endTime: 2_000_000,
    samples: [4, 4, 2, 3, 3, 4],
    timeDeltas: [10_000, 100_000, 395_000, 5_000, 5_000, 100_000],
  };
  const stalls = [
    { fromUs: 1_000_000, toUs: 1_050_000, cpuMs: 1, queuedMs: 49 },
    { fromUs: 1_500_000, toUs: 1_520_000, cpuMs: 4, queuedMs: 1 },
  ];
  expect(stallReport({ stalls, profile }).split('\n')).toEqual([
    '2 stalls in 1.00 s, together 70 ms (5 running, 50 waiting for a core, 15 blocked or idle)',
    '  at 0.50 s: 20 ms (4 running, 1 waiting for a core, 15 blocked or idle)',
    '    2 of 3 samples: renameSync < roll',
    '    1 of 3 samples: roll',
    '  at 0.00 s: 50 ms (1 running, 49 waiting for a core, 0 blocked or idle)',
    '    1 of 1 samples: (idle)',
  ]);
});
