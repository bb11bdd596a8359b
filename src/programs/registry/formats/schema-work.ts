import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';

/* The limits of Avro and JSON Schema, besides `SCHEMA_BYTES_MAX` and `DEPTH_MAX` for each text. */

/** The most characters of a schema together with all that it refers to. */
export const SCHEMA_SET_CHARACTERS_MAX = 2 * 1024 * 1024;
/** The most JSON values of a schema together with all that it refers to. */
export const SCHEMA_SET_VALUES_MAX = 50_000;
/** The longest full name in Avro. */
export const NAME_LENGTH_MAX = 1_000;
/** The most steps of one comparison, or of checking one schema. A step is about one look at a field or a symbol. */
export const STEPS_MAX = 250_000;
/** The most reasons that one comparison gives. */
export const BREAKS_MAX = 20;

/** Counts work, and throws `MalformedError` with the `refusal` when it passes `max`. */
export class SchemaWork {
  private left: number;
  private readonly refusal: string;

  constructor(max: number, refusal: string) {
    this.left = max;
    this.refusal = refusal;
  }

  /** Counts the steps of a `task`, as "comparing the schemas". */
  static steps(task: string): SchemaWork {
    return new SchemaWork(STEPS_MAX, `${task} takes more than ${STEPS_MAX} steps`);
  }

  spend(amount = 1): void {
    this.left -= amount;
    if (this.left < 0) throw new MalformedError(this.refusal);
  }
}

/** Shortens a text from a schema for a message. It keeps the start and the end. */
export function clipped(text: string, length = 100): string {
  return text.length <= length ? text : `${text.slice(0, length / 2)}...${text.slice(-length / 2)}`;
}
