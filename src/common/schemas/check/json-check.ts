import { Misfit } from '../json-input.ts';
import type { JsonSchema } from '../json-schema.ts';
import { orMalformed } from '../malformed.ts';
import { type BytesCheck, MISFIT } from './byte-walk.ts';

/** Stands for the key or value in the messages of {@link JsonSchema}. */
const ROOT = '$';
const PROBLEM_CHARACTERS_MAX = 400;

/** Checks JSON text against a JSON Schema. Its time has no useful bound, so only a worker may run it. */
export function jsonCheck(schema: JsonSchema): BytesCheck {
  return {
    fits(walk, start) {
      if (walk.text(start, walk.end) === MISFIT) return false;
      const error = orMalformed(() => schema.check(walk.buffer.toString('utf8', start, walk.end), ROOT));
      if (error === undefined) return true;
      const message = error.message.slice(0, PROBLEM_CHARACTERS_MAX);
      const [, field, problem] = (error instanceof Misfit && /^\$(\S*) (.*)/s.exec(message)) || [];
      return walk.refuse(problem ?? `does not fit: ${message}`, field);
    },
  };
}
