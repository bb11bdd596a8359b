import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parseProtobufSchemas } from '../../src/common/schemas/protobuf-schema.ts';
import type { SchemaSource } from '../../src/common/schemas/schema-source.ts';
import { builtInFiles } from '../../src/programs/registry/formats/protobuf/built-in-files.ts';
import { parseProtobuf } from '../../src/programs/registry/formats/protobuf/protobuf-format.ts';
import type { ParsedSchema } from '../../src/programs/registry/formats/schema-format.ts';
import { fetchProtoc } from '../support/client-tools.ts';
import { projectRoot } from '../support/project.ts';
import { PROTOBUF_SAMPLES } from '../support/protobuf-samples.ts';
import { runCommand } from '../support/run-command.ts';

/* Google's protoc and its protobuf for Python judge our texts and descriptors: python/protobuf_judge.py. */

/** Texts or descriptors by the names of their files. */
type Files = Record<string, string>;

/** Files of Google that are installed with the judge, each after its imports. */
const INSTALLED = [
  ...['protobuf/descriptor', 'protobuf/struct', 'api/http', 'api/annotations', 'api/field_behavior'],
  ...['api/resource', 'api/launch_stage', 'api/client', 'rpc/status', 'cloud/location/locations'],
].map(name => `google/${name}.proto`);

const folder = mkdtempSync(join(tmpdir(), 'protobuf-judge-'));
let sources: Files;
let compiled: Files;
let expected: Record<string, unknown>;

async function judge<T>(command: string, request: unknown): Promise<T> {
  const file = join(folder, 'request.json');
  writeFileSync(file, JSON.stringify(request));
  const script = join(projectRoot, 'test/registry/python/protobuf_judge.py');
  return JSON.parse((await runCommand(await fetchProtoc(), [script, command, file])).stdout);
}

async function compile(files: Files): Promise<Files> {
  const made = await judge<Files>('compile', files);
  return Object.fromEntries(Object.keys(files).map(name => [name, made[name]!]));
}

function meaningOf(descriptors: Files): Promise<Record<string, unknown>> {
  return judge('describe', descriptors);
}

/** Registers each file with those before it as its references, and returns one form of each. */
function registered(files: Files, form: (schema: ParsedSchema) => string): Files {
  const references: SchemaSource[] = [];
  const forms: Files = {};
  for (const [name, text] of Object.entries(files)) {
    const schema = parseProtobuf(text, { references, isNew: true });
    forms[name] = form(schema);
    references.push({ name, text: schema.text });
  }
  return forms;
}

beforeAll(async () => {
  const samples = Object.fromEntries(PROTOBUF_SAMPLES.map(({ name, text }) => [name, text]));
  sources = { ...(await judge<Files>('read', INSTALLED)), ...samples };
  compiled = await compile(sources);
  expected = await meaningOf(compiled);
  expect(JSON.stringify(expected)).toContain('"[opts.weight]":"-9223372036854775808"');
});

afterAll(() => rmSync(folder, { recursive: true }));

test('a descriptor pool loads the serialized forms, and they mean what the texts mean to protoc', async () => {
  expect(await meaningOf(registered(sources, schema => schema.formatted('serialized')))).toEqual(expected);
});

test.each([
  ['stored', (schema: ParsedSchema) => schema.text],
  ['normalised', (schema: ParsedSchema) => schema.normalized()],
])('protoc reads the %s texts with the same meaning', async (_, form) => {
  expect(await meaningOf(await compile(registered(sources, form)))).toEqual(expected);
});

test('the descriptors of protoc come back through the stored text with the same meaning', async () => {
  const texts = registered(compiled, schema => schema.text);
  expect(await meaningOf(registered(texts, schema => schema.formatted('serialized')))).toEqual(expected);
  const readable = Object.entries(texts).map(([name, text]) => ({ name, text }));
  expect(parseProtobufSchemas(readable)).toHaveLength(readable.length);
});

test('protoc reads the normalised texts of its own descriptors with the same meaning', async () => {
  expect(await meaningOf(await compile(registered(compiled, schema => schema.normalized())))).toEqual(
    expected,
  );
});

test("each built-in type of Google is in the file in which Google's packages have it", async () => {
  const users = builtInFiles()
    .filter(([path]) => path.startsWith('google/'))
    .map(([path, file], index) => {
      const fields = [...file.messages, ...file.enums].map(
        ({ name }, at) => `optional ${file.package}.${name} f${at} = ${at + 1};`,
      );
      return [`user${index}.proto`, `import "${path}"; message User${index} { ${fields.join(' ')} }`];
    });
  const files = Object.fromEntries(users);
  const ours = registered(files, schema => schema.formatted('serialized'));
  expect(await meaningOf(ours)).toEqual(await meaningOf(await compile(files)));
});
