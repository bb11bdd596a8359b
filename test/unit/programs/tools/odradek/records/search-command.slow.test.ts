import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Snippet, snippetsOf, snippetWith } from '../../../../../support/manual/document-snippets.ts';
import { TestBroker } from '../../../../../support/in-process/test-broker.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';

const ORDER =
  '{"id":9223372036854775807,"amount":101,"coupon":null,"note":"Gift Wrap","at":"2026-01-31T08:00:00Z",' +
  '"lines":[{"sku":"A-1"}],"customer":{"name":"Zoë","country":"DE"}}';
const workingDirectory = mkdtempSync(join(tmpdir(), 'odradek-search-'));
let broker: TestBroker;

const odradek = (words: readonly string[], more: Parameters<typeof runTool>[1] = {}) =>
  runTool([...words, '-b', broker.bootstrap], { workingDirectory, ...more });

beforeAll(async () => {
  broker = await TestBroker.start();
  await odradek(['produce', 'orders', ORDER, '-k', 'customer-7', '-H', 'trace=4bf9']);
  await odradek(['produce', 'orders', 'two\nlines \u001b[31m', 'third', '-k', 'other']);
  await odradek(['produce', 'payments', '--json'], { input: '{"value":{"base64":"kAM="}}\n' });
  mkdirSync(join(workingDirectory, 'schemas'));
  const schema = { type: 'record', name: 'shop.Payment', fields: [{ name: 'cents', type: 'long' }] };
  writeFileSync(join(workingDirectory, 'schemas/payment.avsc'), JSON.stringify(schema));
  // The format of the topic is named, so the registry of the snippet is not needed.
  const settings = snippetWith('topic.payments.value.format').replace(
    'https://localhost:8081',
    `https://${broker.bootstrap}`,
  );
  writeFileSync(join(workingDirectory, 'decoders.properties'), settings);
});

afterAll(async () => {
  await broker?.close();
  rmSync(workingDirectory, { recursive: true });
});

const linesOf = (snippets: Snippet[]): string[] => snippets.flatMap(({ text }) => text.trim().split('\n'));
const COMMANDS = linesOf(snippetsOf('docs/applications/SEARCH.md', 'sh'));
const CONDITIONS = linesOf(snippetsOf('docs/applications/SEARCH.md', 'cel'));

test.each(COMMANDS)('the manual finds a record with: %s', async line => {
  const outputs: string[] = [];
  for (const command of line.replace(/ +#.*/, '').split(' | ')) {
    const words = Array.from(command.matchAll(/'([^']*)'|\S+/g), ([word, quoted]) => quoted ?? word).slice(1);
    const { exitCode, stdout, stderr } = await odradek(words, { input: outputs.at(-1) ?? '' });
    expect(exitCode, stderr).toBe(0);
    outputs.push(stdout);
  }
  expect(outputs[0]).toMatch(/9223372036854775807|\{"cents":200\}/);
});

test.each(CONDITIONS)('the manual finds the order with: %s', async where => {
  expect((await odradek(['search', 'orders', '--where', where, '--format', '%o'])).stdout).toBe('0');
});

test('a hit is one line without control characters, and the result is on the error output', async () => {
  const { exitCode, stdout, stderr } = await odradek(['search', 'orders', 'lines ']);
  expect(stdout).toMatch(/^0:1 {2}\d{4}-\S+Z {2}other {2}two\\\w+lines \\\w+\[31m\n$/);
  expect(stderr).toMatch(/^The search is complete: 1 hit in 3 offsets, \d+ s\.\n$/);
  expect(exitCode).toBe(0);
});

test('a second topic is not taken for the text, and the advice finds that text', async () => {
  await odradek(['produce', 'notes', 'see payments']);
  const { exitCode, stderr } = await odradek(['search', 'notes', 'payments']);
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining('payments is a topic')]);
  const advice = /--contains\S+/.exec(stderr)![0];
  expect((await odradek(['search', 'notes', advice, '--format', '%v'])).stdout).toBe('see payments');
  expect((await odradek(['search', 'notes', 'see', advice])).stderr).toContain('one topic and one text');
});

test('--json has the decoded value with all its digits, and the events as JSON', async () => {
  const { stdout, stderr } = await odradek(['search', 'orders', '--to', '0', '--json']);
  expect(stdout).toContain(`"key":"customer-7","keyFormat":"text","value":${ORDER},"valueFormat":"json",`);
  expect(JSON.parse(stdout).headers).toEqual([{ key: 'trace', value: '4bf9' }]);
  expect(JSON.parse(stderr.trim().split('\n').at(-1)!)).toMatchObject({
    type: 'end',
    outcome: 'complete',
    hits: 1,
  });
});

test('the cursor that a stopped search prints goes on', async () => {
  const words = ['search', 'orders', '--newest', '-n', '2', '--format', '%o,'];
  const first = await odradek(words);
  const rest = await odradek([...words, ...first.stderr.match(/--cursor \S+/)![0].split(' ')]);
  expect([first.exitCode, first.stdout, rest.stdout]).toEqual([0, '2,1,', '0,']);
  expect(rest.stderr).toContain('is complete');
});

test('a search that is interrupted, or cannot check a record, ends with 2', async () => {
  const streams = {
    input: Readable.from([]),
    isTyped: false,
    write: async () => true,
    onInterrupt: (stop: () => void) => stop(),
  };
  expect(await odradek(['search', 'orders'], { streams })).toMatchObject({
    exitCode: 2,
    stderr: expect.stringMatching(/stopped.*--cursor/s),
  });
  expect(await odradek(['search', 'payments', '--where', 'value.cents > 1'])).toMatchObject({
    exitCode: 2,
    stderr: expect.stringMatching(/incomplete.*1 record could not be checked.*name its format/s),
  });
});

test('no cursor is printed for hits that could not be written', async () => {
  const streams = {
    input: Readable.from([]),
    isTyped: false,
    write: async () => false,
    onInterrupt: () => {},
  };
  expect(await odradek(['search', 'orders', '-n', '1'], { streams })).toMatchObject({
    exitCode: 1,
    stderr: '',
  });
});

test('a misspelt field is shown', async () => {
  const { stderr } = await odradek(['search', 'orders', '--where', 'value.amout > 1']);
  expect(stderr).toMatch(/does not apply to 3 records.*No such key: amout/);
});

test('a resumed search tells of the records that an earlier run could not check', async () => {
  await odradek(['produce', 'gaps', '{"n":', '{"n":1}', '{"n":1}']);
  const words = ['search', 'gaps', '--where', 'value.n == 1', '-n', '1'];
  const [, cursor] = /--cursor (\S+)/.exec((await odradek(words)).stderr)!;
  expect(await odradek([...words, '--cursor', cursor!])).toMatchObject({
    exitCode: 2,
    stderr: expect.stringMatching(/is incomplete: 1 hit.*\nAn earlier run/),
  });
});

test('consume decodes only when it is asked to, and warns once of records that do not fit', async () => {
  expect((await odradek(['consume', 'payments', '-e', '--json'])).stdout).toContain(
    '"value":{"base64":"kAM="},"headers"',
  );
  expect((await odradek(['consume', 'payments', '-e', '--decode'])).stdout).toBe('9003\n');
  const { exitCode, stdout, stderr } = await odradek(['consume', 'orders', '-e', '--value-format', 'json']);
  expect(stdout).toMatch(/third\n$/);
  expect(stderr).toMatch(/^orders-0 at offset 1: the value cannot be read as json.*\n$/);
  expect(exitCode).toBe(2);
});
