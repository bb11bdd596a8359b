import { memoryPool } from '../../../src/common/base/bytes/counted-memory.ts';

// Code that reads memory after its release then finds nonsense.
memoryPool.overwritesFreed = true;
// Each test file begins with an empty pool. The first call only notes which buffers are spare.
memoryPool.trim();
memoryPool.trim();
// A server of an earlier file may have changed it.
memoryPool.freeBytesMax = 16 * 1024 * 1024;
