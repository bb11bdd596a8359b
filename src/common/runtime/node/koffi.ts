import { createRequire } from 'node:module';
import { ToolError } from '../../base/tool-error.ts';

/** Asynchronous calls run on a stack of `koffi`, whose default of 128 KiB is tight for the system's name resolution. */
const ASYNC_STACK_BYTES = 1024 * 1024;

/** Loads the package `koffi`, which calls C functions. `Koffi` is the part in use. Throws `ToolError`. */
export function loadKoffi<Koffi>(): Koffi {
  let koffi: Koffi & { config(settings: object): void };
  try {
    koffi = createRequire(import.meta.url)('koffi');
  } catch (error) {
    throw new ToolError(
      `the npm package koffi does not load (${(error as Error).message.split('\n')[0]}). Install Odradek again, ` +
        'without --omit=optional, on a file system that is not mounted noexec. The executable unpacks itself to ' +
        'XDG_CACHE_HOME or ~/.cache',
    );
  }
  try {
    koffi.config({ async_stack_size: ASYNC_STACK_BYTES });
  } catch {
    // The settings are fixed once a library is loaded.
  }
  return koffi;
}
