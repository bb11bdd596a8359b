import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { suggestFor } from '../../../../../../src/programs/diagnosis/suggest.ts';
import { chooseCluster } from '../../../../../../src/programs/tools/frame/cluster-choice.ts';
import { type LoginBroker, loginBroker, loginLines } from '../../../../../support/commands/login-broker.ts';
import { runTool, toolContext } from '../../../../../support/commands/tool-runner.ts';
import { snippetWith } from '../../../../../support/manual/document-snippets.ts';

let site: LoginBroker;
let home: string;
let login: string;

beforeAll(async () => {
  site = await loginBroker();
  mkdirSync(join(site.directory, 'secure'));
  login = site.file('secure/admin.conf', loginLines('PLAIN', 'shop', 'shop-secret'));
});

beforeEach(() => {
  home = mkdtempSync(join(site.directory, 'home-'));
});

afterAll(() => site?.close());

const odradek = (words: string, variables = {}, workingDirectory = site.directory) =>
  runTool(words.split(' '), { workingDirectory, environment: { HOME: home, ...variables } });
const addProd = () => odradek(`context add prod -b ${site.secured} --command-config secure/admin.conf`);
const choose = (given: object, variables = {}) =>
  chooseCluster({ ...toolContext(), environment: { HOME: home, ...variables } }, given);

test("the manual's commands work", async () => {
  const text = snippetWith('# Name a cluster').replace('kafka-1:9092,kafka-2:9092', site.secured);
  let output = '';
  for (const words of text.match(/(?<=^odradek ).*?(?= +#|$)/gm)!) {
    const { exitCode, stdout, stderr } = await odradek(words);
    expect([exitCode, stderr]).toEqual([0, '']);
    output += stdout;
  }
  expect(output).toMatch(/^prod +yes +127\S+ +\S+admin.conf\nThere are no topics/m);
  expect((await odradek('context list --json')).stdout).toBe('[]\n');
});

test('the current context works in any directory, and its file has no secret', async () => {
  await addProd();
  expect(await odradek('topic list', {}, home)).toMatchObject({ exitCode: 0, stderr: '' });
  expect(readFileSync(join(home, '.config/odradek/contexts.json'), 'utf8')).not.toContain('shop-secret');
});

test('exactly the commands that change something name their context', async () => {
  await addProd();
  const changing = [
    'topic create named',
    'produce named one',
    'consume named -g readers -n 1',
    'group reset readers --to beginning --execute',
    'group delete readers',
    'config set topic named retention.ms=900000000',
    'quota set producer_byte_rate=1000000 --user x',
    'user create x --generate --json',
    'topic empty named --execute',
  ];
  for (const words of changing) {
    const { exitCode, stderr } = await odradek(words);
    expect([words, exitCode, stderr.match(/^Context.*/gm)]).toEqual([
      words,
      0,
      [`Context: prod (${site.secured})`],
    ]);
  }
  for (const words of [
    'topic describe named',
    'consume named -e',
    'group list',
    'why topic named',
    'user list',
  ])
    expect([words, (await odradek(words)).stderr]).toEqual([words, '']);
  expect((await odradek('topic describe absent')).stderr).toMatch(/^Context: prod/);
});

test('the cluster and the login follow the order of precedence', async () => {
  await addProd();
  await odradek('context add test -b test:1');
  const pair = (given: object, variables = {}) => {
    const { bootstrapServer, commandConfig } = choose(given, variables);
    return [bootstrapServer, commandConfig];
  };
  const all = {
    ODRADEK_BOOTSTRAP_SERVER: 'env:1',
    ODRADEK_COMMAND_CONFIG: 'env.conf',
    ODRADEK_CONTEXT: 'test',
  };
  expect(pair({})).toEqual([site.secured, login]);
  expect(pair({ bootstrapServer: 'other:1' })).toEqual(['other:1', undefined]);
  expect(pair({}, { ODRADEK_BOOTSTRAP_SERVER: 'env:1' })).toEqual(['env:1', undefined]);
  expect(pair({ commandConfig: 'mine' })).toEqual([site.secured, 'mine']);
  expect(pair({}, { ODRADEK_CONTEXT: 'test' })).toEqual(['test:1', undefined]);
  expect(pair({}, all)).toEqual(['env:1', 'env.conf']);
  expect(pair({ context: 'prod' }, all)).toEqual([site.secured, login]);
  expect(pair({ context: 'prod', bootstrapServer: 'other:1' })).toEqual(['other:1', login]);
  await odradek('context delete prod');
  expect(pair({})).toEqual(['localhost:9092', undefined]);
});

test('a suggested command leads to the cluster that was asked, whichever context is current', async () => {
  const suggested = (given: object, name = 'odradek topic list') => suggestFor(choose(given))(name, []);
  expect(suggested({})).toBe('odradek topic list');
  await addProd();
  expect(suggested({})).toBe('odradek topic list --context prod');
  expect(suggested({ bootstrapServer: 'localhost:9092' })).toBe('odradek topic list -b localhost:9092');
  expect(suggested({ commandConfig: 'mine' })).toBe(
    `odradek topic list --command-config mine -b ${site.secured}`,
  );
  expect(suggested({}, 'kafka-acls.sh')).toContain(
    `--command-config ${login} --bootstrap-server ${site.secured}`,
  );
});

test('an unknown context, an empty name and a broken file never lead to another cluster', async () => {
  await addProd();
  expect(() => choose({ context: 'constructor' })).toThrow(
    'there is no context constructor. The contexts are: prod.',
  );
  expect(() => choose({}, { ODRADEK_CONTEXT: 'gone' })).toThrow('there is no context gone');
  expect(() => choose({ context: '' })).toThrow('the name is empty');
  for (const text of ['{', 'null', '{"contexts":{"a":{}}}']) {
    writeFileSync(join(home, '.config/odradek/contexts.json'), text);
    expect(() => choose({})).toThrow('Correct or delete this file');
    expect((await addProd()).exitCode).toBe(1);
    expect((await odradek(`topic list -b ${site.broker.bootstrap}`)).exitCode).toBe(0);
  }
});

test('adding a context again says what has changed, and warns of a file that works only here', async () => {
  await addProd();
  expect((await addProd()).stdout).toContain('is there already');
  site.file('password', 'shop-secret');
  site.file('relative', loginLines('PLAIN', 'shop', '$' + '{file:password}'));
  const { stdout, stderr } = await odradek('context add prod -b other:1 --command-config relative');
  expect(stdout).toContain(`Changed context prod, which was ${site.secured} with ${login}.`);
  expect(stderr).toContain('needs absolute paths');
  expect((await odradek('context add x -b a:1 --command-config absent')).stderr).toContain('no such file');
});

test('advice without a cluster is followed by a reminder, if it would go to another one', async () => {
  await odradek('context add other -b other:1');
  await addProd();
  const reminder =
    'Add --context prod to the commands that are named above. Without that they go to other:1.\n';
  expect((await odradek('topic describe absent --context prod')).stderr).toContain(`there are.\n${reminder}`);
  const direct = `-b ${site.broker.bootstrap}`;
  await odradek(`topic create reminded ${direct}`);
  expect((await odradek(`topic create reminded -p 9 --if-not-exists ${direct}`)).stderr).toContain(
    `Add ${direct} to`,
  );
  expect((await odradek('topic describe reminded --context prod')).stderr).toBe('');
  await odradek('context use prod');
  expect((await odradek('topic describe absent --context prod')).stderr).not.toContain('named above');
});

test('the current cluster does not get the login of a file that names other brokers', async () => {
  await addProd();
  const lines = loginLines('PLAIN', 'shop', 'shop-secret');
  site.file('elsewhere', [...lines, 'bootstrap.servers=elsewhere:9092']);
  site.file('here', [...lines, `bootstrap.servers=elsewhere:9092,${site.secured}`]);
  expect((await odradek('topic list --command-config elsewhere')).stderr).toContain(
    'elsewhere has bootstrap.servers=elsewhere:9092, but the current cluster is at',
  );
  expect((await odradek('topic list --command-config elsewhere --context prod')).exitCode).toBe(0);
  expect((await odradek('topic list --command-config here')).exitCode).toBe(0);
});
