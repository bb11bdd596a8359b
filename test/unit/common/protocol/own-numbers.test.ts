import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { OWN_APIS_FROM } from '../../../../src/common/protocol/api-keys.ts';
import {
  FIRST_OWN_TAG,
  type Fields,
  type Message,
  parseVersions,
} from '../../../../src/common/protocol/schema.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { ALL_MESSAGES, innerFields } from '../../../support/protocol/all-messages.ts';
import { OWN_APIS, OWN_TAGS, RETIRED_TAGS } from './own-numbers.ts';

const LIST =
  'test/unit/common/protocol/own-numbers.ts must list each number of our own. Our tags begin at 10,000';

/** The sources that define a message. They are searched for, so that a new file needs no entry here. */
const files = readdirSync(join(projectRoot, 'src'), { recursive: true, encoding: 'utf8' })
  .filter(name => name.endsWith('.ts'))
  .map(name => join(projectRoot, 'src', name))
  .map(path => ({ path, text: readFileSync(path, 'utf8') }))
  .filter(({ text }) => /const \w+ = message\(/.test(text));

const messages = (await Promise.all(files.map(({ path }): Promise<object> => import(path))))
  .flatMap(exported => Object.values(exported))
  .filter((value): value is Message => value?.fields !== undefined && value.maxVersion !== undefined);

const KAFKA_MESSAGES = new Map(ALL_MESSAGES.map(message => [message.name, message]));

interface Place {
  readonly struct: string;
  readonly path: string;
  readonly tag: number | undefined;
  readonly field: Fields[string];
}

function placesIn(struct: string, fields: Fields): Place[] {
  return Object.entries(fields).flatMap(([name, field]) => {
    const { type, options } = field;
    const path = `${struct}.${name}`;
    return [{ struct, path, tag: options.tag, field }, ...placesIn(path, innerFields(type) ?? {})];
  });
}

const places = messages.flatMap(({ name, fields }) => placesIn(name, fields));

test('the list has each tag of our own in the messages of Apache Kafka', () => {
  const own = messages
    .filter(({ name }) => KAFKA_MESSAGES.has(name))
    .flatMap(({ name, fields }) => placesIn(name, fields))
    .filter(({ tag = 0 }) => tag >= FIRST_OWN_TAG);
  expect(Object.fromEntries(own.map(({ path, tag }) => [path, tag])), LIST).toEqual(OWN_TAGS);
});

test('the list has each API of our own, under a key that no other API has', () => {
  for (const kind of ['request', 'response']) {
    const own = messages.filter(message => message.kind === kind && !KAFKA_MESSAGES.has(message.name));
    const keys = own.map(({ name, apiKey }) => [name.slice(0, -kind.length), apiKey]);
    expect(Object.fromEntries(keys), LIST).toEqual(OWN_APIS);
  }
  const keys = Object.values(OWN_APIS);
  expect(keys.filter((key, index) => key < OWN_APIS_FROM || keys.indexOf(key) !== index)).toEqual([]);
});

test('no two fields of a struct have the same tag', () => {
  const tagged = places.filter(({ tag }) => tag !== undefined);
  const clashes = tagged.filter(one =>
    tagged.some(({ struct, path, tag }) => struct === one.struct && tag === one.tag && path !== one.path),
  );
  expect(clashes).toEqual([]);
});

test('no field has a retired tag', () => {
  const structs = new Set(places.map(({ struct }) => struct));
  expect(Object.keys(RETIRED_TAGS).filter(struct => !structs.has(struct))).toEqual([]);
  const reused = places.filter(({ struct, tag = -1 }) => RETIRED_TAGS[struct]?.includes(tag));
  expect(
    reused.map(({ path }) => path),
    'earlier releases use this tag. Choose another',
  ).toEqual([]);
});

test('a field with a tag is tagged in all its versions, and these are flexible', () => {
  const wrong = messages.flatMap(({ name, fields, flexible }) =>
    placesIn(name, fields).filter(({ tag = 0, field }) => {
      const [versions, tagged] = [parseVersions(field.versions), parseVersions(field.options.tagged)];
      return tag >= FIRST_OWN_TAG && (versions.min < flexible.min || !isDeepStrictEqual(versions, tagged));
    }),
  );
  const rule =
    "give the field `tagged` with the same versions as its own, from the message's first flexible one or later";
  expect(
    wrong.map(({ path }) => path),
    rule,
  ).toEqual([]);
});

test('a definition that extends a message of Apache Kafka adds only fields with a tag of our own', () => {
  const wrong = messages.flatMap(({ name, fields }) => {
    const base = KAFKA_MESSAGES.get(name);
    if (base === undefined) return [];
    const known = new Set(placesIn(name, base.fields).map(({ path }) => path));
    return placesIn(name, fields).filter(
      ({ struct, path, tag = 0 }) =>
        (struct === name || known.has(struct)) && !known.has(path) && tag < FIRST_OWN_TAG,
    );
  });
  expect(wrong).toEqual([]);
});

test('a definition that extends a message of Apache Kafka is exported and has its name, so that these tests see it', () => {
  const unseen = files
    .flatMap(({ text }) => [
      ...text.matchAll(/(export )?const \w+ = message\(\s*'(\w+)'[^;]*?\.\.\.(\w+)\.fields/g),
    ])
    .filter(
      ([, exported, name, base]) => KAFKA_MESSAGES.has(base!) && (exported === undefined || name !== base),
    );
  expect(unseen.map(([, , name]) => name)).toEqual([]);
});
