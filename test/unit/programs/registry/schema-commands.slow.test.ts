import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { SCHEMA_CONTEXT_KEY } from '../../../../src/common/config/keys/topic-keys.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import { snippetWith } from '../../../support/manual/document-snippets.ts';
import { freePorts } from '../../../support/processes/free-ports.ts';
import { CHECKS_BYTES, CHECKS_IDS, SchemaClient } from '../../../support/schemas/schema-records.ts';
import { addressesOf, askRegistry, recordSchema } from '../../../support/schemas/test-registry.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';

const folder = temporaryFolder('schemas');
let cluster: Cluster;

function write(name: string, text: string | Buffer): void {
  writeFileSync(join(folder.path, name), text);
}

function run(line: string, url = cluster.registryUrl!) {
  return runTool([...line.split(' ').slice(1), '--schema-registry', url], { workingDirectory: folder.path });
}

async function printed(line: string, exitCode = 0): Promise<string> {
  const result = await run(line);
  expect(result.exitCode, result.stdout + result.stderr).toBe(exitCode);
  return result.stdout + result.stderr;
}

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1, registry: true });
});

afterAll(async () => {
  await cluster.close();
  folder.remove();
});

test("the manual's commands register, check, list, show and compare", async () => {
  const [register, check, list, show, diff] = snippetWith('odradek schema register').trim().split('\n') as [
    string,
    string,
    string,
    string,
    string,
  ];
  write('order.avsc', recordSchema('Order', 'id'));
  expect(await printed(check)).toContain('nothing was compared');
  expect(await printed(register)).toContain('has the id 1, and is version 1');
  expect(await printed(check)).toContain('is version 1 of orders-value');
  write('order.avsc', recordSchema('Order', 'id', 'note').replace(/,"default":""}]/, '}]'));
  expect(await printed(check, 3)).toMatch(/not compatible.*version 1, at Order\.note: .*default/s);
  expect(await printed(register, 1)).toContain('Order.note');
  write('order.avsc', Buffer.from(`\ufeff${recordSchema('Order', 'id', 'note')}\r\n`, 'utf16le'));
  expect(JSON.parse(await printed(`${check} --json`))).toMatchObject({
    isCompatible: true,
    isNewSubject: false,
  });
  await printed(register);
  expect(await printed(list)).toMatch(/orders-value +AVRO +2 +2/);
  expect(await printed(show)).toContain('version 2 (of 1, 2): id 2, AVRO\n\n{\n  "type": "record",\n');
  const changed = (await printed(diff)).split('\n').filter(line => /^[-+] /.test(line));
  expect(changed.join('').replace(/[+ ]/g, '')).toMatch(/^[^-]*"name":"note"[^-]*$/);
});

test('a schema can refer to others', async () => {
  write('money.proto', 'syntax = "proto3"; message Money { int64 cents = 1; }');
  write('bill.txt', 'syntax = "proto3"; import "money.proto"; message Bill { Money sum = 1; }');
  await printed('odradek schema register money money.proto');
  const listed = await runTool(['schema', 'list', 'mon'], {
    environment: { SCHEMA_REGISTRY_URL: cluster.registryUrl },
  });
  expect(listed.stdout).toMatch(/money +PROTOBUF/);
  expect(await printed('odradek schema register bills bill.txt', 1)).toContain('--format');
  expect(await printed('odradek schema check bills bill.txt --format protobuf', 1)).toContain('Money');
  await printed('odradek schema register bills bill.txt --format protobuf --reference money.proto=money');
  expect(await printed('odradek schema show bills 1')).toContain('Reference: money.proto=money@1');
  expect(await printed('odradek schema diff bills', 1)).toContain('only version 1');
});

test('a check warns of a changed tuple that the registry does not see', async () => {
  const point = (type: string) => JSON.stringify({ type: 'array', prefixItems: [{ type }] });
  write('point.json', point('integer'));
  await printed('odradek schema register points point.json');
  write('point.json', point('number'));
  expect(await printed('odradek schema check points point.json')).not.toContain('Warning');
  write('point.json', point('string'));
  expect(await printed('odradek schema check points point.json')).toMatch(
    /Warning: .*value\[0\].*"\$schema"/,
  );
});

test('a schema that brokers cannot check fails the check, and keeps validation off until it is deleted', async () => {
  write('code.json', '{"pattern":"a++"}');
  expect(await printed('odradek schema check codes-value code.json', 1)).toContain('the pattern a++');
  await printed('odradek schema register codes-value code.json');
  const admin = new SchemaClient(addressesOf(cluster.bootstrapServers));
  onTestFinished(() => admin.close());
  const refusal = 'version 1 of codes-value: the schema has the pattern a++';
  await expect(admin.createTopic('codes', CHECKS_BYTES)).rejects.toThrow(refusal);
  await admin.createTopic('codes', CHECKS_IDS);
  await expect(admin.configure('codes', CHECKS_BYTES)).rejects.toThrow(refusal);
  await askRegistry(cluster.registryUrl!, 'DELETE', '/subjects/codes-value/versions/1');
  await admin.configure('codes', CHECKS_BYTES);
  await printed('odradek schema register :.next:codes-value code.json');
  await expect(admin.configure('codes', { [SCHEMA_CONTEXT_KEY]: '.next' })).rejects.toThrow(
    'the pattern a++',
  );
});

test('other spellings of a schema are the same version', async () => {
  write('tagged.avsc', '{"type":"string","b":1,"a":{"y":1,"x":2}}');
  const first = await printed('odradek schema register tagged tagged.avsc');
  write('tagged.avsc', '{"type":"string","a":{"x":2,"y":1},"b":1}');
  expect(await printed('odradek schema register tagged tagged.avsc')).toBe(first);
  write('tagged.avsc', '{"type":"string","a":{"x":2,"y":1},"b":2}');
  expect(await printed('odradek schema register tagged tagged.avsc')).toContain('version 2');
  const entry = 'repeated E m = 1; message E { option map_entry = true; string key = 1; bool value = 2; }';
  for (const map of ['map<string, bool> m = 1;', entry]) {
    write('map.proto', `syntax = "proto3"; message M { ${map} message N {} }`);
    expect(await printed('odradek schema register maps map.proto --normalize')).toContain('version 1');
  }
});

test('a registry that is away or needs a login is no verdict', async () => {
  write('a.avsc', '"int"');
  const [port] = await freePorts(1);
  const away = await run('odradek schema check a a.avsc', `http://127.0.0.1:${port}`);
  expect([away.exitCode, away.stderr]).toEqual([1, expect.stringContaining("'odradek registry'")]);
  const secured = await createCluster({ brokers: 1, registry: true, security: true });
  onTestFinished(() => secured.close());
  const refused = await run('odradek schema check a a.avsc', secured.registryUrl);
  expect([refused.exitCode, refused.stderr]).toEqual([1, expect.stringContaining('--decoder-config')]);
  write('login.properties', 'basic.auth.user.info=admin:admin-secret');
  expect(
    await run('odradek schema register a a.avsc --decoder-config login.properties', secured.registryUrl),
  ).toMatchObject({ exitCode: 0 });
});
