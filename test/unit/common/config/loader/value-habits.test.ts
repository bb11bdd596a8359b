import { expect, test } from 'vitest';
import { MINIMAL_LINES, readConfig } from '../../../../support/config/config-of-text.ts';

test.each([
  ['log.dirs=~/kafka', "log.dirs: '~' is the name of a directory here, not your home directory"],
  ['log.dirs=/a,~/b', "log.dirs: '~' is the name of a directory here, not your home directory"],
  ['log.dirs="/a b"', 'log.dirs: the quotes are part of the value "/a b": leave them out'],
  ['log.dirs=/a   # disk', "log.dirs: '# disk' is part of the value: a comment stands on a line of its own"],
  ['log.dirs=C:\\kafka', 'log.dirs: \\k is read without its backslash: write \\\\ or /'],
  [
    'sasl.oauthbearer.jwks.endpoint.url=http://login.example.com/keys',
    'sasl.oauthbearer.jwks.endpoint.url: is not encrypted: between this node and the server, others can replace the ' +
      'keys, and then log in as any user. Use https:',
  ],
  [
    'listener.name.controller.oauthbearer.sasl.oauthbearer.token.endpoint.url=http://login.example.com/token',
    'listener.name.controller.oauthbearer.sasl.oauthbearer.token.endpoint.url: is not encrypted: between this node and the ' +
      'server, others can read the credentials and the tokens of this node. Use https:',
  ],
  ['log.dirs=C:\\temp', 'log.dirs: \\t is a control character in the path: write \\\\ or /'],
])('a value that is seldom meant gets a warning with its line: %s', (line, message) => {
  const { errorLines, warningLines } = readConfig(`${MINIMAL_LINES}${line}\n`);
  expect(errorLines).toEqual([]);
  expect(warningLines).toEqual([`f.properties:6: ${message}`]);
});

test('a comment or quotes in a number are named in its error', () => {
  expect(readConfig(`${MINIMAL_LINES}num.partitions=3 # three\n`).errorLines).toEqual([
    "f.properties:6: num.partitions: '3 # three' must be a whole number; '# three' is part of the value: " +
      'a comment stands on a line of its own',
  ]);
  expect(readConfig(`${MINIMAL_LINES}num.partitions="3"\n`).errorLines.join()).toContain('leave them out');
});

test('addresses of keys and tokens with TLS, or in files, are in order', () => {
  const lines = ['jwks.endpoint.url=https://login.example.com/keys', 'token.endpoint.url=file:///etc/token'];
  const text = lines.map(line => `sasl.oauthbearer.${line}\n`).join('');
  expect(readConfig(`${MINIMAL_LINES}${text}`).warningLines).toEqual([]);
});

test('a password may hold what it likes, and paths with \\\\ or / are in order', () => {
  const { warningLines } = readConfig(
    `${MINIMAL_LINES}log.dirs=C:\\\\kafka\\\\temp,/a#b\nssl.key.password=a # b\n`,
  );
  expect(warningLines.filter(line => !line.includes('no TLS'))).toEqual([]);
});
