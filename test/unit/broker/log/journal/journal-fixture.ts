import type { JournalLimits } from '../../../../../src/broker/log/journal/directory-journal.ts';
import type { BrokerLogManagerOptions } from '../../../../../src/broker/server/services/broker-log-manager.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { LOG_CONFIG, openManager } from '../log-fixture.ts';

export const SMALL_JOURNAL: JournalLimits = { partBytes: 2_048, parts: 4, appendBytes: 400, keepMs: 2_000 };
export const DURABLE: LogConfig = { ...LOG_CONFIG, durability: 'fsync' };

const starts = { count: 0 };

/** Starts a process with a small journal on `disk`. Each process draws other tokens. */
export async function startDurable(
  disk = new MemoryDisk(),
  options: Partial<BrokerLogManagerOptions> = {},
  config = DURABLE,
  seed = ++starts.count,
) {
  const runtime = new ManualRuntime({ disk, seed });
  const logger = new MemoryLogger();
  const manager = await openManager(runtime, config, { journalLimits: SMALL_JOURNAL, ...options }, logger);
  /** The messages of all warnings and errors. */
  const complaints = () =>
    logger.entries.flatMap(({ level, message }) => (level === 'warn' || level === 'error' ? message : []));
  return { runtime, disk, manager, complaints };
}

export const partsOn = (disk: MemoryDisk): string[] =>
  disk.paths().filter(path => /\/journal-[^/]*\d$/.test(path));
export const setAsideOn = (disk: MemoryDisk): string[] =>
  disk.paths().filter(path => path.endsWith('.bytes'));
