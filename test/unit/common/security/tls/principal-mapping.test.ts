import { describe, expect, test } from 'vitest';
import { PrincipalMapping } from '../../../../../src/common/security/tls/principal-mapping.ts';

/* What each rule gives was compared with Apache Kafka 4.3.0. */
test.each([
  ['DEFAULT', 'CN=a,O=b', 'CN=a,O=b'],
  ['', 'CN=a', undefined],
  ['RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/', 'CN=kafka,OU=ServiceUsers,O=x', 'kafka'],
  ['RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/', 'CN=kafka,OU=Other', undefined],
  ['RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/L, DEFAULT', 'CN=Adam,OU=HR,O=x', 'adam@hr'],
  ['RULE:^CN=(.*?),.*$/$1/U,DEFAULT', 'CN=Adam,O=x', 'ADAM'],
  ['RULE:^CN=(.*?),.*$/$1/L , RULE:^OU=(.*)$/$1/', 'OU=Admin', 'Admin'],
  ['RULE:^CN=([^,]+)$/$1-$2-$12/', 'CN=a', 'a-$2-a2'],
  ['RULE:^CN=([^,]+)\\/([^,]+)$/$2\\/$1/', 'CN=a/b', 'b/a'],
  ['RULE:.*/x/', 'CN=a', 'xx'],
  ['RULE:(?i)cn=(.*)/$1/', 'CN=a', 'a'],
])('%s makes of %s the name %s', (rules, distinguishedName, expected) => {
  expect(new PrincipalMapping(rules).nameOf(distinguishedName)).toBe(expected);
});

describe('rules that are none are refused', () => {
  test.each(['RULE:a', 'default', 'RULE:a/b/X', 'RULE:a/b', 'RULE:(/b/'])('%s', rules => {
    expect(() => new PrincipalMapping(rules)).toThrow(/is no rule|cannot be used/);
  });
});
