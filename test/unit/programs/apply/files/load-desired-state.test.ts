import { readFileSync, symlinkSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { Ajv } from 'ajv';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { FILE_SCHEMA } from '../../../../../src/programs/apply/files/file-schema.ts';
import { loadDesiredState } from '../../../../../src/programs/apply/files/load-desired-state.ts';
import { projectRoot } from '../../../../support/checkout/project.ts';
import { StateFolder } from '../../../../support/commands/state-folder.ts';
import { toolContext } from '../../../../support/commands/tool-runner.ts';

let folder: StateFolder;

beforeEach(() => {
  folder = new StateFolder();
});
afterEach(() => folder[Symbol.dispose]());

const loadPaths = (...paths: string[]) =>
  loadDesiredState({ ...toolContext(), workingDirectory: folder.path }, paths);

function load(text: string) {
  folder.write('a.yaml', text);
  return loadPaths('a.yaml');
}

function problemsOf(text: string): string[] {
  try {
    load(text);
  } catch (error) {
    return (error as Error).message.split('\n').slice(0, -1);
  }
  return [];
}

test("the shipped schema is valid, and is the one that validates: 'npm run docs' prints it", () => {
  expect(JSON.parse(readFileSync(join(projectRoot, 'config/apply.schema.json'), 'utf8'))).toEqual(
    FILE_SCHEMA,
  );
  expect(new Ajv().validateSchema(FILE_SCHEMA)).toBe(true);
});

test('all violations of the schema are reported together, each with its line', () => {
  const text = `topics:
  - name: orders
    partitons: 3
  - name: 2024
    replicas: 0
    config:
      retention.ms:
  - partitions: 1
acls:
  - principal: shop
    topic: orders
    allow: [Read, Reed]
quotas:
  - user:
    limits: {producer_byte_rate: 0}
`;
  expect(problemsOf(text)).toEqual([
    'a.yaml:3: an entry of topics has no field partitons. Did you mean partitions?',
    'a.yaml:4: name must be a text: put it in quotes',
    'a.yaml:5: replicas must be >= 1',
    'a.yaml:7: retention.ms must be a whole number',
    'a.yaml:8: an entry of topics lacks the field name',
    'a.yaml:10: principal must be a type and a name, as User:shop',
    expect.stringMatching(/^a.yaml:12: an entry of allow must be one of All, Read, /),
    'a.yaml:14: user must be a text',
    'a.yaml:15: producer_byte_rate must be > 0',
  ]);
});

test.each([
  ['topics:\n  - name: a b', /^a.yaml:2: a topic name may hold only/],
  ['topics:\n  - name: __consumer_offsets', /^a.yaml:2: the brokers manage/],
  ['topics:\n  - name: a\n    config:\n      odradek.mirror.state: x', /^a.yaml:4: the cluster manages/],
  ['topics:\n  - name: a\n    name: b', /^a.yaml:3: name is given twice/],
  ['topics: []\n---\ntopics:\n  - name: [', /^a.yaml:4: /],
  ['acls:\n  - {principal: "User:a", topic: a, group: a, allow: [Read]}', /^a.yaml:2: .* name one resource/],
  ['acls:\n  - {principal: "User:a", topic: a}', /^a.yaml:2: .* allow or deny/],
  ['quotas:\n  - {user: a, otherUsers: true, limits: {request_percentage: 1}}', /^a.yaml:2: .* not both/],
  ['quotas:\n  - {limits: {request_percentage: 1}}', /^a.yaml:2: .* needs one of the fields/],
  ['owns:\n  topics: ["*-dev"]\ntopics: []', /^a.yaml:2: .* a prefix with \* at its end/],
  ['owns:\n  topics: [*x]\ntopics: []', /^a.yaml:2: this alias has no anchor/],
  ['owns:\n  acls: [{}]\nacls: []', /^a.yaml:2: .* must not be empty/],
  ['owns:\n  users: [a*]\ntopics: []', /^a.yaml:2: the files own users, but list none/],
  ['%YAML 1.1\n---\ntopics: !!pairs [name: a]', /^a.yaml:3: Unresolved tag/],
  ['# nothing\n', /^a.yaml:1: the file is empty/],
  ['topics: &all [*all]', /^a.yaml:1: this alias has no anchor/],
  ['__proto__: {topics: []}', /^a.yaml:1: the document has no field __proto__/],
  [`topics: ${'['.repeat(100)}${']'.repeat(100)}`, /^a.yaml:1: the values are nested/],
])('%j is refused', (text, problem) => {
  expect(problemsOf(text)).toEqual([expect.stringMatching(problem)]);
});

test.each([
  'hunter2',
  '{value: hunter2}',
  '!hunter2',
  '*hunter2',
  '|hunter2',
  '"hunter2',
  '"\\xhunter2"',
  'hunter2: x: y',
])('the error about the password %s does not repeat it', password => {
  const problems = problemsOf(`users:\n  - name: a\n    password: ${password}`);
  expect(problems).toEqual([expect.stringMatching(/^a.yaml:3: /)]);
  expect(problems[0]).not.toContain('hu');
});

test('aliases that multiply are refused, and 500 topics may share one configuration', () => {
  const levels = Array.from({ length: 12 }, (_, n) => `l${n + 1}: &l${n + 1} {<<: [${`*l${n},`.repeat(9)}]}`);
  expect(problemsOf(['l0: &l0 {a: 1}', ...levels].join('\n'))).toEqual([
    expect.stringContaining('with their aliases expanded'),
  ]);
  const sharing = Array.from(
    { length: 500 },
    (_, n) => `  - {name: t${n}, config: {segment.ms: ${n}, <<: *shared}}`,
  );
  const first = '  - {name: first, config: &shared {retention.ms: 9223372036854775807, segment.ms: 1}}';
  const { topics } = load(['topics:', first, ...sharing].join('\n'));
  expect(Object.fromEntries(topics.get('t499')!.config)).toEqual({
    'retention.ms': '9223372036854775807',
    'segment.ms': '499',
  });
});

test('a folder has YAML and JSON files in subfolders and behind links, with byte-order marks and CRLF', () => {
  folder.write('all/a.yml', '\ufefftopics:\r\n  - name: a\r\n---\r\ntopics:\r\n  - name: b\r\n');
  folder.write('all/team/c.JSON', '{\n\t"topics": [\n\t\t{"name": "__proto__"}\n\t]\n}');
  folder.write('elsewhere/d.yaml', 'users: [{name: d, password: {file: d.txt}}]');
  folder.write('all/README.md', '[');
  folder.write('all/.github/ci.yml', 'on: push');
  symlinkSync('../elsewhere', join(folder.path, 'all/linked'));
  const { topics, users } = loadPaths('all', './all/a.yml');
  expect([...topics.keys()]).toEqual(['a', 'b', '__proto__']);
  expect(topics.get('__proto__')!.place).toEqual({ file: 'all/team/c.JSON', line: 3 });
  expect(users.get('d')!.password).toEqual({ file: join(folder.path, 'all/linked/d.txt') });
});

test('an entry in two files is refused with both places', () => {
  const text =
    'topics: [{name: a}]\nusers: [{name: a}]\nquotas: [{user: a, limits: {request_percentage: 1}}]';
  folder.write('all/1.yaml', text);
  folder.write('all/2.yaml', text);
  expect(() => loadPaths('all')).toThrow(
    'all/2.yaml:1: topic a is already listed at all/1.yaml:1\n' +
      'all/2.yaml:2: user a is already listed at all/1.yaml:2\n' +
      'all/2.yaml:3: this quota is already listed at all/1.yaml:3\n',
  );
});

test('a folder without files, a broken link, a cycle of links and a huge file are errors', () => {
  for (const name of ['none', 'broken', 'cycle']) folder.write(`${name}/notes.txt`, '');
  expect(() => loadPaths('none')).toThrow('none: the folder has no .yaml, .yml or .json file');
  symlinkSync('missing', join(folder.path, 'broken/team'));
  expect(() => loadPaths('broken')).toThrow('broken/team: there is no such file');
  symlinkSync('.', join(folder.path, 'cycle/again'));
  expect(() => loadPaths('cycle')).toThrow('levels of folders');
  folder.write('huge.yaml', '');
  truncateSync(join(folder.path, 'huge.yaml'), 17 * 1024 * 1024);
  expect(() => loadPaths('huge.yaml')).toThrow('at most 16 MiB');
});
