import type { DiskFile } from '../../../common/runtime/runtime.ts';

/** Stands for a file that another program has removed. It reads as empty, and every change throws `error`. */
export function lostFile(path: string, error: unknown): DiskFile {
  const fail = (): never => {
    throw error;
  };
  const reject = (): Promise<never> => Promise.reject(error);
  return {
    path,
    readSync: () => 0,
    read: async () => 0,
    sizeSync: () => 0,
    writeSync: fail,
    write: reject,
    truncateSync: fail,
    truncate: reject,
    syncSync: fail,
    sync: reject,
    closeSync() {},
    async close() {},
  };
}
