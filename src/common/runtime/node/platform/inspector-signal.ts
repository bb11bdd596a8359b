import { setTimeout } from '../real-time.ts';

/** Node opens the port from another thread, so a signal may take effect a moment after it has arrived. */
const EARLY_SIGNAL_MS = 100;

/**
 * Keeps SIGUSR1 from opening Node's inspector, through which every local user could run code in this process. Scripts
 * that start Node also give it `--disable-sigusr1`, which covers the time before this call; `#!` can pass no flag. An
 * inspector that `--inspect` has asked for stays open.
 */
export function ignoreInspectorSignal(): void {
  if (process.platform === 'win32') return;
  process.on('SIGUSR1', () => {});
  const flags = `${process.execArgv.join(' ')} ${process.env['NODE_OPTIONS'] ?? ''}`;
  if (!process.features.inspector || /--inspect(-brk|-wait)?(=|\s|$)|--disable-sigusr1/.test(flags)) return;
  setTimeout(() => process.getBuiltinModule('node:inspector').close(), EARLY_SIGNAL_MS).unref?.();
}
