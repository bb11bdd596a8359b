import { MalformedError } from '../../base/bytes/byte-reader.ts';
import { Misfit } from '../json-input.ts';
import type { JsonSchema } from '../json-schema.ts';
import { type BytesCheck, type ByteWalk, MISFIT } from './byte-walk.ts';

/** Stands for the key or value in the messages of {@link JsonSchema}. */
const ROOT = '$';
const PROBLEM_CHARACTERS_MAX = 400;

/** Checks JSON text against a JSON Schema. Its time has no useful bound, so only a worker may run it. */
export class JsonCheck implements BytesCheck {
  private readonly schema: JsonSchema;

  constructor(schema: JsonSchema) {
    this.schema = schema;
  }

  fits(walk: ByteWalk, start: number): boolean {
    if (walk.text(start, walk.end) === MISFIT) return false;
    try {
      this.schema.check(walk.buffer.toString('utf8', start, walk.end), ROOT);
      return true;
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      const message = error.message.slice(0, PROBLEM_CHARACTERS_MAX);
      const [, field, problem] = (error instanceof Misfit && /^\$(\S*) (.*)/s.exec(message)) || [];
      walk.fail(problem ?? `does not fit: ${message}`);
      walk.failIn(field ?? '');
      return false;
    }
  }
}
