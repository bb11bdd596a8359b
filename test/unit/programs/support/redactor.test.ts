import { expect, test } from 'vitest';
import { REFUSED_RECORDS_CAUSE } from '../../../../src/common/schemas/check/causes.ts';
import { Redactor } from '../../../../src/programs/support/redactor.ts';

test('a short secret is hidden where it stands alone, and not inside a name', () => {
  const redactor = new Redactor();
  redactor.learn('kafka');
  expect(redactor.text("'kafka' at kafka-1, kafka.example and /opt/kafka is kafka.")).toBe(
    "'(hidden)' at kafka-1, kafka.example and /opt/kafka is (hidden).",
  );
});

test('a decision about a refused record loses the path of the bad field', () => {
  const cause = {
    message: REFUSED_RECORDS_CAUSE,
    details: { record: '3', problem: '.accounts.alice is wrong' },
  };
  expect(JSON.parse(new Redactor().json([cause]))[0].details).toEqual({ record: '3', problem: '(hidden)' });
});

test('ordinary lines stay as they are', () => {
  const line =
    'tls: the token has expired tokenId=abc directory=/var/lib/odradek/orders-0 voters=1@kafka-1:9093';
  expect(new Redactor().text(line)).toBe(line);
});
