import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type DeclaredMessage, parseProtobufSchemas } from '../../../src/common/schemas/protobuf-schema.ts';
import { WireType } from '../../../src/common/schemas/protobuf-wire.ts';
import type { SchemaSource } from '../../../src/common/schemas/schema-source.ts';
import { builtInFiles } from '../../../src/common/schemas/protobuf-built-in.ts';
import { parseProtobuf } from '../../../src/programs/registry/formats/protobuf/protobuf-format.ts';
import type { ParsedSchema } from '../../../src/programs/registry/formats/schema-format.ts';
import { fetchProtoc } from '../../support/clients/client-tools.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { PROTOBUF_SAMPLES } from '../../support/schemas/protobuf-samples.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { messagesAt } from '../../../src/common/schemas/frame.ts';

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
  const script = join(projectRoot, 'test/programs/registry/python/protobuf_judge.py');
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

/** A file with maps, groups and messages in any order. `choices` are random numbers. */
function generatedFile(name: string, choices: readonly number[]): string {
  let count = 0;
  const pick = <T>(...items: T[]): T => items[choices[count++ % choices.length]! % items.length]!;
  const syntax = pick('proto2', 'proto3', '2023', '2024');
  const isEdition = syntax.startsWith('2');
  const member = (depth: number, number: number): string => {
    const type = pick('int32', 'double', 'string', 'Kind', 'Top');
    const field = `f${number} = ${number}`;
    const kind = pick(
      'map',
      'oneof',
      'single',
      'repeated',
      ...(depth < 3 ? ['message', 'message', 'group'] : []),
    );
    if (kind === 'map') return `map<string, ${type}> ${field};`;
    if (kind === 'oneof') return `oneof o${number} { ${type} ${field}; }`;
    if (kind === 'message') return `message ${number === 2 ? 'Top' : `M${number}`} ${body(depth + 1)}`;
    if (kind === 'group' && syntax === 'proto2')
      return `optional group G${number} = ${number} ${body(depth + 1)}`;
    if (kind === 'repeated') {
      const option = isEdition
        ? `features.repeated_field_encoding = ${pick('PACKED', 'EXPANDED')}`
        : `packed = ${pick(true, false)}`;
      return `repeated ${type} ${field} ${type === 'int32' ? `[${option}]` : ''};`;
    }
    if (!isEdition) return `${pick('optional', syntax === 'proto2' ? 'required' : '')} ${type} ${field};`;
    return `${type} ${field} ${pick('', `[features.field_presence = ${pick('EXPLICIT', 'LEGACY_REQUIRED')}]`)};`;
  };
  const body = (depth: number): string => `{ ${[1, 2, 3, 4, 5].map(each => member(depth, each)).join(' ')} }`;
  const feature = pick(
    'field_presence = IMPLICIT',
    'message_encoding = DELIMITED',
    'repeated_field_encoding = EXPANDED',
  );
  const head = isEdition ? `edition = "${syntax}"; option features.${feature};` : `syntax = "${syntax}";`;
  return `${head} package ${name}; enum Kind { ZERO = 0; } message Top ${body(0)}`;
}

type Layout = '' | [name: string, fields: unknown[], nested: Layout[]];

function layoutOf({ message, nested }: DeclaredMessage): Layout {
  const fields = Array.from(message.fields.values(), ({ name, type, ...field }) => {
    const inner = typeof type === 'object' && 'fields' in type ? type : null;
    const isPacked = field.isPacked && field.isRepeated && inner === null && type !== 'string';
    return [
      name,
      field.hasPresence,
      field.isRequired,
      isPacked,
      field.wireType === WireType.GROUP,
      inner && (inner.isMapEntry ? '' : inner.name),
    ];
  });
  return message.isMapEntry ? '' : [message.name, fields, nested.map(layoutOf)];
}

test('generated files have the indexes and encodings of protoc, and their stored texts keep each message in reach', async () => {
  const draws = await fc.sample(fc.noBias(fc.array(fc.nat(), { minLength: 200, maxLength: 200 })), {
    numRuns: 200,
  });
  const files = Object.fromEntries(draws.map((each, at) => [`p${at}.proto`, generatedFile(`p${at}`, each)]));
  const layouts = await judge<Record<string, Layout[]>>('layout', files);
  for (const [name, text] of Object.entries(files)) {
    expect(parseProtobufSchemas([{ name, text }])[0]!.map(layoutOf), text).toEqual(layouts[name]);
    const [stored] = parseProtobufSchemas([{ name, text: registered({ text }, each => each.text)['text']! }]);
    const visit = (layout: Layout, path: number[]): void => {
      // Neither the entry of a map nor a group is written as a record.
      if (layout === '' || /G\d$/.test(layout[0])) return;
      expect(
        messagesAt(stored!, path).map(each => each.name),
        text,
      ).toContain(layout[0]);
      for (const [index, each] of layout[2].entries()) visit(each, [...path, index]);
    };
    visit(layouts[name]![0]!, [0]);
  }
});
