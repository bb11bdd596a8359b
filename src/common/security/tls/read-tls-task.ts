import type { TaskEffects } from '../../runtime/runtime.ts';
import { type ListenerTls, type ListenerTlsInput, readListenerTls, TlsProblem } from './listener-tls.ts';

/** The name by which `Executor.run` knows {@link readTlsInWorker}. */
export const READ_TLS_TASK = 'read-tls';

/** The module and export from which a worker loads the task. */
export const READ_TLS_TASK_LOCATION = { module: import.meta.url, export: 'readTlsInWorker' } as const;

export type ReadTls = { readonly tls: ListenerTls } | { readonly problem: string };

/**
 * Runs {@link readListenerTls} in a worker. Deriving a key from the password of a store can take hundreds of
 * milliseconds, which would block the event loop.
 */
export function readTlsInWorker(input: ListenerTlsInput, { disk }: TaskEffects): ReadTls {
  try {
    return { tls: readListenerTls(input, path => disk.readFileSync(path)) };
  } catch (error) {
    if (!(error instanceof TlsProblem)) throw error;
    return { problem: error.message };
  }
}
