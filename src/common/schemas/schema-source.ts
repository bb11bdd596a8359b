import { MalformedError } from '../base/bytes/byte-reader.ts';

/** The text of a schema, and the name of its file or reference. */
export interface SchemaSource {
  readonly name: string;
  readonly text: string;
}

/** Puts `lead`, such as the name of a source, before the message of a `MalformedError` of `run`. */
export function explained<T>(lead: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw error instanceof MalformedError ? new MalformedError(`${lead} ${error.message}`) : error;
  }
}
