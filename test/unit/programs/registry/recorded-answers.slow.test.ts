import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { clientOf, TestRegistry, writeRecords } from '../../../support/schemas/test-registry.ts';

/* Replays the answers of Confluent's registry. The README beside them gives their format. */

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({
    brokers: 1,
    topics: { takeover: { configs: { 'cleanup.policy': 'compact' } } },
  });
});

afterAll(() => cluster.close());

function linesOf(name: string) {
  const text = readFileSync(join(projectRoot, 'test/programs/registry/answers', `${name}.jsonl`), 'utf8');
  return text
    .trim()
    .split('\n')
    .map(line => JSON.parse(line));
}

async function registryOn(topic: string): Promise<TestRegistry> {
  const registry = await TestRegistry.start(cluster.bootstrapServers, { topic });
  onTestFinished(() => registry.close());
  return registry;
}

function without(answer: unknown, names: readonly string[]): unknown {
  if (Array.isArray(answer)) return answer.map(each => without(each, names));
  if (typeof answer !== 'object' || answer === null) return answer;
  return Object.fromEntries(Object.entries(answer).filter(([name]) => !names.includes(name)));
}

/** The fields in which the answer to a call differs on purpose. */
async function ownFields(registry: TestRegistry, method: string, path: string): Promise<string[]> {
  // Confluent's look-up has `deleted` only if it takes the latest version for a schema without its metadata.
  if (method === 'POST') return ['deleted'];
  const [, id, guid] = /^\/schemas\/(?:ids\/(\d+)|guids\/([^/?]+))(?:\?fetchMaxId=true)?$/.exec(path) ?? [];
  const known =
    guid === undefined ? id : (await registry.ask('GET', `/schemas/guids/${guid}/ids`)).json[0]?.id;
  if (known === undefined) return [];
  // Of several versions with an id, Confluent names any; we name the first that is not deleted.
  const { json: uses } = await registry.ask('GET', `/schemas/ids/${known}/versions?deleted=true`);
  return uses.length > 1 ? ['subject', 'version', 'deleted'] : [];
}

async function replay(registry: TestRegistry, name: string): Promise<void> {
  for (const [index, call] of linesOf(name).entries()) {
    const { method, path, headers, pad = 0, unordered } = call;
    const body = call.raw ?? JSON.stringify(call.body)?.replace('@PAD@', 'x'.repeat(pad));
    const found = await registry.ask(method, path, body, headers);
    const label = `line ${index + 1}, ${method} ${path}: ${found.text.slice(0, 300)}`;
    expect(found.status, label).toBe(call.status);
    if (call.contentType !== undefined) expect(found.contentType, label).toBe(call.contentType);
    if (call.text !== undefined) expect(found.text, label).toBe(call.text);
    if (call.answer === undefined) continue;
    const own = ['message', 'messages', 'ts', ...(await ownFields(registry, method, path))];
    const [ours, theirs] = [found.json, call.answer].map(each =>
      unordered ? each.map((item: unknown) => JSON.stringify(item)).sort() : without(each, own),
    );
    expect(ours, label).toEqual(theirs);
  }
}

test.each([1, 2, 3, 4])('the scenarios %i', async number => {
  await replay(await registryOn(`scenarios-${number}`), `scenarios-${number}`);
});

test('a topic of Confluent is taken over', async () => {
  const client = clientOf(cluster.bootstrapServers);
  await writeRecords(client, 'takeover', linesOf('takeover-records'));
  client.close();
  await replay(await registryOn('takeover'), 'takeover-answers');
});

describe.each(['avro', 'json', 'protobuf'])('%s', format => {
  test('is stored, normalised and serialized alike', async () => {
    const registry = await registryOn(`stored-${format}`);
    for (const { seed, schemaType, schema, ...recorded } of linesOf(`stored-${format}`)) {
      const register = (path: string) => registry.succeed('POST', path, { schemaType, schema });
      const { schema: stored, guid } = await register(`/subjects/s${seed}/versions`);
      const { schema: normalized } = await register(`/subjects/n${seed}/versions?normalize=true`);
      const read = await registry.succeed('GET', `/subjects/s${seed}/versions/1?format=serialized`);
      const serialized = format === 'protobuf' ? read.schema : undefined;
      expect({ stored, guid, normalized, serialized }, `seed ${seed}`).toEqual(recorded);
    }
  });

  test('gets the same verdicts', async () => {
    const registry = await registryOn(`pairs-${format}`);
    for (const { seed, schemaType, old, changes } of linesOf(`pairs-${format}`)) {
      await registry.register(`s${seed}`, old, { schemaType });
      for (const level of ['backward', 'forward']) {
        await registry.succeed('PUT', `/config/s${seed}`, { compatibility: level });
        for (const change of changes) {
          const path = `/compatibility/subjects/s${seed}/versions/latest?verbose=true`;
          const verdict = await registry.succeed('POST', path, { schemaType, schema: change.new });
          expect(
            verdict.is_compatible,
            `seed ${seed}, ${change.mutation}, ${level}: ${verdict.messages}`,
          ).toBe(change[level]);
        }
      }
    }
  });
});
