import { describe, expect, test } from 'vitest';
import { parseJaasEntry } from '../../../../../src/common/config/login/jaas-config.ts';
import { parsePropertiesFile } from '../../../../../src/common/config/properties/properties-file.ts';

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule';

function optionsOf(text: string): Record<string, string> {
  const parsed = parseJaasEntry(text);
  if (!parsed.ok) throw new Error(parsed.problem);
  return Object.fromEntries(parsed.value.options);
}

function problemOf(text: string): string | undefined {
  const parsed = parseJaasEntry(text);
  return parsed.ok ? undefined : parsed.problem;
}

describe('a JAAS entry', () => {
  test('has a login module and options', () => {
    const parsed = parseJaasEntry(
      `${PLAIN} required username="admin" password="secret" user_admin="secret";`,
    );
    expect(parsed).toEqual({
      ok: true,
      value: {
        loginModule: 'PlainLoginModule',
        options: new Map([
          ['username', 'admin'],
          ['password', 'secret'],
          ['user_admin', 'secret'],
        ]),
      },
    });
  });

  test('is read from a properties file with continuation lines, blanks around signs and a comment', () => {
    const text = `listener.name.a.plain.sasl.jaas.config=${PLAIN} required \\\n  username = "u" \\\n  user_a-b.c='x y' ;`;
    const [entry] = parsePropertiesFile('f', Buffer.from(text)).entries;
    expect(optionsOf(entry!.value)).toEqual({ username: 'u', 'user_a-b.c': 'x y' });
    expect(optionsOf(`${PLAIN} /* users */ REQUIRED a=b // the last\n;`)).toEqual({ a: 'b' });
  });

  test('keeps every sign of a quoted value and takes escapes', () => {
    expect(optionsOf(String.raw`m required a="x;=/'ü" b='"' c="\"\\\101\n\q" d=plain;`)).toEqual({
      a: "x;=/'ü",
      b: '"',
      c: '"\\A\nq',
      d: 'plain',
    });
  });

  test.each([
    ['', 'at its end: the class of a login module is expected, then required, then its options'],
    [
      `${PLAIN} username="u";`,
      "at character 57: the word 'required' is expected after the class of the login module",
    ],
    ['m required password="hunter2"', 'at its end: a semicolon is missing'],
    ['m required password="hunter2;', 'at character 21: the quote that opens here is not closed'],
    [
      'm required password=hunter two;',
      /^at character 28: an option of the form name="value" or a semicolon/,
    ],
    ['m required password=hun/ter2;', 'at its end: a semicolon is missing'],
    ['m required password=;', 'at character 21: the value of an option is expected, in double quotes'],
    ['m required; n required;', /^at character 13: nothing may follow the semicolon/],
  ])('that is wrong tells where, and never the text: %s', (text, problem) => {
    expect(problemOf(text)).toMatch(problem);
    expect(problemOf(text)).not.toMatch(/hunter|two/);
  });
});
