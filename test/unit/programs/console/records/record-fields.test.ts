import { expect, test } from 'vitest';
import { fieldsOf } from '../../../../../src/programs/console/records/record-fields.ts';
import type { SearchHit } from '../../../../../src/programs/search/search-events.ts';

function fieldsIn(value: string, key = 'null', headers: { key: string; value: Buffer | null }[] = []) {
  return fieldsOf({
    key: { json: key },
    value: { json: value },
    record: { headers },
  } as unknown as SearchHit);
}

test('fields have the paths of an expression, and numbers keep their digits', () => {
  const value = `{"a.b":1,"a":{"b":9223372036854775807,"c":[1.50,{}]},"long":"${'x'.repeat(5000)}","last":null}`;
  expect(fieldsIn(value, '{"id":"k"}', [{ key: 'trace-id', value: Buffer.from('7') }])).toEqual({
    isWhole: true,
    texts: {
      'value["a.b"]': '1',
      'value.a.b': '9223372036854775807',
      'value.a.c': '[1.50,{}]',
      'value.long': `${'x'.repeat(200)}…`,
      'value.last': 'null',
      'key.id': 'k',
      'headers["trace-id"]': '7',
    },
  });
});

test('a record that passes a limit says that fields are missing', () => {
  const many = fieldsIn(
    JSON.stringify(Object.fromEntries(Array.from({ length: 201 }, (_, n) => [`f${n}`, n]))),
  );
  expect([Object.keys(many.texts).length, many.isWhole]).toEqual([200, false]);
  expect(fieldsIn(`{"a":"${'x'.repeat(200_000)}"}`)).toEqual({ texts: {}, isWhole: false });
});
