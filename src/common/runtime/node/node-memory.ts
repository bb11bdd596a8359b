import { MemoryBudget, memoryTotalOf, NODES_VARIABLE } from '../memory-budget.ts';
import { machineLimits } from './machine-limits.ts';

/** The budget of this process, from the limits of its machine, its cgroup and its heap. */
export function processMemoryBudget(): MemoryBudget {
  const nodes = Math.max(1, Number(process.env[NODES_VARIABLE]) || 1);
  const heapLimitBytes = process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit;
  return new MemoryBudget(memoryTotalOf(machineLimits().memoryBytes / nodes, heapLimitBytes));
}
