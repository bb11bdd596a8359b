import { canonical, inputText, isList, type JsonInput, JsonNumber, type JsonObject } from './json-input.ts';
import { clipped } from './limits.ts';

/**
 * A rule that compares values. ajv compares doubles, so 19.99 is no multiple of 0.01 and long ids can be equal. Its
 * check of unique objects also takes quadratic time.
 */
export interface ExactRule {
  /** The words after "must be". */
  readonly wanted: string;
  holds(value: JsonInput): boolean;
}

const OF_NUMBERS = new Map<string, [words: string, holds: (own: bigint, limit: bigint) => boolean]>([
  ['minimum', ['at least', (own, limit) => own >= limit]],
  ['maximum', ['at most', (own, limit) => own <= limit]],
  ['exclusiveMinimum', ['above', (own, limit) => own > limit]],
  ['exclusiveMaximum', ['below', (own, limit) => own < limit]],
  ['multipleOf', ['a multiple of', (own, limit) => limit !== 0n && own % limit === 0n]],
]);

export function exactRuleOf(keyword: string, given: JsonInput, schema: JsonObject): ExactRule | undefined {
  const allowed = keyword === 'const' ? [given] : keyword === 'enum' && given;
  if (isList(allowed)) {
    const [values, texts] = [new Set(allowed), new Set(allowed.map(canonical))];
    const wanted = `one of ${clipped(allowed.slice(0, 20).map(inputText).join(', '), 300)}`;
    return { wanted, holds: value => values.has(value) || texts.has(canonical(value)) };
  }
  if (keyword === 'uniqueItems' && given === true) {
    const holds = (value: JsonInput) => !isList(value) || new Set(value.map(canonical)).size === value.length;
    return { wanted: 'a list that has no item twice', holds };
  }
  // In draft 4, the exclusive keywords are flags.
  const flag = keyword.replace(/^m(?=..imum)/, 'exclusiveM');
  const rule = OF_NUMBERS.get(schema.get(flag) === true ? flag : keyword);
  if (rule === undefined || !(given instanceof JsonNumber)) return undefined;
  const holds = (value: JsonInput): boolean => {
    if (!(value instanceof JsonNumber)) return true;
    const scale = Math.max(value.scale, given.scale);
    return rule[1](value.scaled(scale)!, given.scaled(scale)!);
  };
  return { wanted: `${rule[0]} ${given.text}`, holds };
}
