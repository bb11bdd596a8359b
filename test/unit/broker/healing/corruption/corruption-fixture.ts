import type { BrokerLogManagerOptions } from '../../../../../src/broker/server/services/broker-log-manager.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type { UnifiedLog } from '../../../../../src/broker/log/unified-log.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, DIRECTORY, type OpenedLog, openLog, TP } from '../../log/log-fixture.ts';

export const FIRST_FILE = `${DIRECTORY}/00000000000000000000.log`;
export const RECORDS = 2;
export const REPLICATED = { hasCopies: () => true };

export interface FilledLog extends OpenedLog {
  readonly logger: MemoryLogger;
  /** The size of each batch. */
  readonly size: number;
}

/** A log of batches with two records each. The leader epoch is 1 for the first four batches, and then 4. */
export async function filledLog(
  batches: number,
  valueBytes = 10,
  config: Partial<LogConfig> = {},
  options: Partial<BrokerLogManagerOptions> = {},
): Promise<FilledLog> {
  const logger = new MemoryLogger();
  const opened = await openLog(config, new ManualRuntime(), { ...REPLICATED, ...options }, logger);
  const { log, runtime } = opened;
  log.assignTopicId('4sYNNVlkRVWWN2t2xZ0lpg' as never);
  for (let count = 0; count < batches; count++)
    log.appendAsLeader(batchOf({ count: RECORDS, valueBytes, timestamp: 1000 + count }), count < 4 ? 1 : 4);
  await runtime.settle();
  log.updateHighWatermark(log.logEndOffset);
  return { ...opened, logger, size: batchOf({ count: RECORDS, valueBytes }).length };
}

export function flip(runtime: ManualRuntime, position: number, bit = 0, path = FIRST_FILE): void {
  runtime.disk.corrupt(path, position, Buffer.of(runtime.disk.contentOf(path)[position]! ^ (1 << bit)));
}

/** Lets `ms` pass in steps, so that work which sleeps again goes on. */
export async function pass(runtime: ManualRuntime, ms: number, stepMs = 50): Promise<void> {
  for (let passed = 0; passed < ms; passed += stepMs) await runtime.pass(stepMs);
}

export async function finished<Value>(runtime: ManualRuntime, work: Promise<Value>): Promise<Value> {
  let isDone = false;
  const result = work.finally(() => {
    isDone = true;
  });
  result.catch(() => {});
  while (!isDone) await runtime.pass(50);
  return result;
}

export function rangesOf(log: UnifiedLog): string[] {
  return log.corruption.all.map(({ kind, firstOffset, endOffset }) => `${kind} ${firstOffset}..${endOffset}`);
}

/** Kills the process and starts again, without a tail cache. */
export async function afterKill(
  { runtime, manager, log }: OpenedLog,
  options: Partial<BrokerLogManagerOptions> = {},
): Promise<OpenedLog & { logger: MemoryLogger }> {
  await finished(runtime, manager.checkpointHighWatermarks());
  runtime.die();
  runtime.disk.crash('keep');
  const logger = new MemoryLogger();
  const opened = await openLog(log.config, runtime, { ...REPLICATED, ...options }, logger);
  return { ...opened, log: opened.manager.getOrCreateLog(TP), logger };
}
