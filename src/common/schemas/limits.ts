import { MalformedError } from '../base/bytes/byte-reader.ts';

/** The largest key or value that is parsed as JSON, Avro or Protobuf. Larger ones can be read as text or hex. */
export const PARSED_BYTES_MAX = 8 * 1024 * 1024;
/** The deepest nesting of a value or a schema. */
export const DEPTH_MAX = 100;
/** The most digits after the point of a decimal. */
export const SCALE_MAX = 200;
/** The longest text of one schema. */
export const SCHEMA_BYTES_MAX = 1024 * 1024;
/** The most schemas that one schema may refer to, also indirectly. */
const REFERENCES_MAX = 500;
/** The most characters of a name, and of the full name of a type. */
export const NAME_LENGTH_MAX = 1_000;
/** The most steps of one comparison, or of checking one schema. A step is about one look at a field or a symbol. */
const STEPS_MAX = 250_000;

/** A few bytes can stand for millions of values with long names, so the output has limits of its own. */
const VALUES_MAX = 500_000;
const CHARACTERS_MAX = 32 * 1024 * 1024;

export function checkDepth(depth: number, max = DEPTH_MAX): void {
  if (depth > max) throw new MalformedError(`it is nested more than ${max} levels deep`);
}

export function checkParsedSize(bytes: number): void {
  if (bytes > PARSED_BYTES_MAX) throw new MalformedError(`it has more than ${PARSED_BYTES_MAX} bytes`);
}

export function checkReferences(count: number, characters: number): void {
  if (count > REFERENCES_MAX || characters > 4 * SCHEMA_BYTES_MAX)
    throw new MalformedError(`its references pass the limit of ${REFERENCES_MAX} schemas or 4 MiB`);
}

/** Limits the JSON that one key or value is decoded to. Its methods throw `MalformedError`. */
export class OutputLimit {
  private readonly values: Pick<WorkLimit, 'spend'>;
  private readonly characters = new WorkLimit(CHARACTERS_MAX, 'characters', 'its JSON would have more than');

  constructor(values: Pick<WorkLimit, 'spend'> = new WorkLimit(VALUES_MAX, 'values', 'it has more than')) {
    this.values = values;
  }

  countValue(weight = 1): void {
    this.values.spend(weight);
  }

  /** Counts text that comes from the schema, and returns it. */
  counted(text: string): string {
    this.characters.spend(text.length);
    return text;
  }
}

/** Counts the work for one schema with its references, and throws `MalformedError` when it passes `max`. */
export class WorkLimit {
  private left: number;
  private readonly refusal: () => string;

  constructor(max: number, unit: string, lead = 'it is too large: the limit is') {
    this.left = max;
    this.refusal = () => `${lead} ${max} ${unit}`;
  }

  /** Counts the steps of a `task`, as "comparing the schemas". */
  static steps(task: string): WorkLimit {
    return new WorkLimit(STEPS_MAX, 'steps', `${task} takes more than`);
  }

  spend(amount = 1): void {
    this.left -= amount;
    if (this.left < 0) throw new MalformedError(this.refusal());
  }
}

/** Shortens a text from a schema for a message. It keeps the start and the end. */
export function clipped(text: string, length = 100): string {
  return text.length <= length ? text : `${text.slice(0, length / 2)}...${text.slice(-length / 2)}`;
}
