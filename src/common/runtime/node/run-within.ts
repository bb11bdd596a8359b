import { createContext, Script } from 'node:vm';

/**
 * Returns a function that calls the synchronous `run`, which may never end. After `limitMs`, `run` is aborted without
 * running its `catch` and `finally` blocks, and the function returns `false`. Exceptions of `run` propagate. A call
 * costs about 0.1 ms, for the watchdog thread.
 */
export function createRunWithin(): (limitMs: number, run: () => void) => boolean {
  // Making the context is what costs most, so it is made once.
  const globals: { run: () => void } = { run: () => {} };
  const context = createContext(globals);
  const call = new Script('run()');
  return (limitMs, run) => {
    globals.run = run;
    try {
      call.runInContext(context, { timeout: limitMs });
      return true;
    } catch (error) {
      if ((error as { code?: unknown } | null)?.code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return false;
      throw error;
    }
  };
}
