import { MalformedError } from '../base/bytes/byte-reader.ts';

/** Returns the `MalformedError` of `run` in place of throwing it. `kind` narrows that to a subclass. */
export function orMalformed<T>(run: () => T, kind = MalformedError): T | MalformedError {
  try {
    return run();
  } catch (error) {
    if (error instanceof kind) return error;
    throw error;
  }
}

/** Like {@link orMalformed}, but returns `undefined` for the error. */
export function ifWellFormed<T>(run: () => T, kind = MalformedError): T | undefined {
  const result = orMalformed(run, kind);
  return result instanceof MalformedError ? undefined : result;
}

/** Puts `lead`, such as the name of a source, before the message of a `MalformedError` of `run`. */
export function explained<T>(lead: string, run: () => T): T {
  const result = orMalformed(run);
  if (result instanceof MalformedError) throw new MalformedError(`${lead} ${result.message}`);
  return result;
}
