import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { projectRoot } from '../../support/project.ts';
import { lossesOf, type Surface, surfaceOf } from '../../support/surface/surface.ts';

/* `surface.json` lists every name that any commit of main has offered. The list only grows. */

const file = join(projectRoot, 'test/release/compatibility/surface.json');
let released: Surface;
let current: Surface;

beforeAll(async () => {
  released = JSON.parse(readFileSync(file, 'utf8'));
  current = await surfaceOf(projectRoot);
});

test('nothing is gone that a released version had', () => {
  expect(lossesOf(released, current)).toEqual([]);
});

test('what is new is on the list, so that it stays too (ADD_TO_SURFACE=1 writes it there)', () => {
  // A list that lost something is not written: the test above says what.
  if (process.env['ADD_TO_SURFACE'] === '1' && lossesOf(released, current).length === 0) {
    writeFileSync(file, `${JSON.stringify(current, undefined, 2)}\n`);
    return;
  }
  expect(lossesOf(current, released)).toEqual([]);
});

describe('a loss is found', () => {
  const surface: Surface = {
    exports: ['createCluster'],
    scripts: ['kafka-topics.sh'],
    commands: { 'odradek x': ['--help', '--json'] },
    brokerKeys: { a: 'supported', b: 'refused' },
    topicKeys: ['t'],
    brokerApis: { Fetch: [0, 4] },
    controllerApis: { Vote: [0, 0] },
  };

  test.each<[string, Partial<Surface>]>([
    ['export createCluster', { exports: [] }],
    ['script kafka-topics.sh', { scripts: [] }],
    ['command odradek x', { commands: {} }],
    ["option of 'odradek x': --json", { commands: { 'odradek x': ['--help'] } }],
    ['broker key a was supported, now no-effect', { brokerKeys: { a: 'no-effect', b: 'supported' } }],
    ['topic key t', { topicKeys: [] }],
    ['broker API Fetch 0-4, now 1-9', { brokerApis: { Fetch: [1, 9] } }],
    ['controller API Vote 0-0, now none', { controllerApis: {} }],
  ])('%s', (loss, change) => {
    expect(lossesOf(surface, { ...surface, ...change })).toEqual([loss]);
  });
});
