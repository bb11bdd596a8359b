import { isUtf8 } from 'node:buffer';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseExactJson } from '../../../../src/common/schemas/exact-json.ts';
import { JsonPicker } from '../../../../src/programs/decoding/json-picker.ts';

const picker = new JsonPicker([['a'], ['ä', 'b'], ['ä', '__proto__'], ['a', 'x']]);

/** The bytes around the JSON could continue it, as those of a batch may. */
function pick(json: string | Buffer): unknown {
  const bytes = Buffer.concat([Buffer.from('{'), Buffer.from(json), Buffer.from('1"]}}')]);
  return picker.pick(bytes, 1, bytes.length - 5);
}

/** Objects as maps, with only the wanted fields of the two upper levels. */
function normal(value: unknown, path = ''): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(each => normal(each, '*'));
  const names = { '': ['a', 'ä'], '.ä': ['b', '__proto__'] }[path];
  const entries: [string, unknown][] = value instanceof Map ? [...value] : Object.entries(value);
  const kept = entries.filter(([name]) => names?.includes(name) ?? true);
  return new Map(kept.map(([name, each]) => [name, normal(each, `${path}.${name}`)]));
}

const SAMPLES = [
  '{"a":12,"z":[1,-0.5e+3,true,null,{"q":"\\u00e4\\n"}],"ä":{"b":"x y","c":false,"__proto__":[]}}',
  '{ "ä" : [ {} ] ,\n "a" : 1 , "a" : { "x" : -9223372036854775808 , "y" : "😀\\"" } }\r\n',
  '{"a":"\\\\","ä":{"b":9007199254740993},"n":0}',
];

test.each(SAMPLES)('the wanted fields are those of the parser: %s', json => {
  expect(pick(json)).toEqual(expect.any(Map));
  expect(normal(pick(json))).toEqual(normal(parseExactJson(json)));
});

test('only the wanted fields are built', () => {
  expect(pick('{"z":1,"ä":{"b":2,"c":3}}')).toEqual(new Map([['ä', new Map([['b', 2]])]]));
});

test('corrupt JSON is accepted exactly if the parser accepts it, and has its fields', async () => {
  const byte = fc.constantFrom(...Buffer.from('{}[]",:\\ 01-.eEu+tn\n\0'), 0xff, 0xc3);
  const corruptions = fc.tuple(
    fc.constantFrom(...SAMPLES),
    fc.nat(),
    fc.nat(2),
    fc.array(byte, { maxLength: 2 }),
    fc.nat(9),
  );
  await fc.assert(
    fc.property(corruptions, ([json, place, removed, added, cut]) => {
      const whole = Buffer.from(json);
      const at = 1 + (place % whole.length);
      const rest = cut === 0 ? [] : [whole.subarray(at + removed)];
      const bytes = Buffer.concat([whole.subarray(0, at), Buffer.from(added), ...rest]);
      let expected: unknown;
      try {
        expected = isUtf8(bytes) ? normal(parseExactJson(bytes.toString())) : undefined;
      } catch {}
      const picked = pick(bytes);
      if (picked !== undefined || !added.includes(0x5c)) expect(normal(picked)).toEqual(expected);
    }),
    { numRuns: 3_000 },
  );
});

test('a name with an escape and deep nesting are left to the parser', () => {
  expect(pick('{"\\u0061":1}')).toBeUndefined();
  expect(pick(`{"a":${'['.repeat(99)}${']'.repeat(99)}}`)).toBeDefined();
  expect(pick(`{"a":${'['.repeat(100)}${']'.repeat(100)}}`)).toBeUndefined();
});
