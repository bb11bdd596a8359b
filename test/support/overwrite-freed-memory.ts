import { memoryPool } from '../../src/base/counted-memory.ts';

// Who still reads memory that was released finds nonsense.
memoryPool.overwritesFreed = true;
