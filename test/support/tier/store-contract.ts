import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import type { S3Config } from '../../../src/common/config/tier/s3-config.ts';
import { tierConfigOf } from '../../../src/common/config/tier/tier-config.ts';
import {
  type ObjectSource,
  type ObjectStore,
  StoreError,
} from '../../../src/broker/tiered/store/object-store.ts';
import { checkStore } from '../../../src/broker/tiered/store/store-check.ts';
import { NO_CLOUD } from '../runner/no-cloud.ts';
import { MINIMAL_LINES, machineWith, readConfig } from '../config/config-of-text.ts';

export const CHECK = { keyPrefix: 'p/', nodeId: 1, isReadOnly: false };

export function sourceOf(bytes: Buffer): ObjectSource {
  return {
    sizeInBytes: bytes.length,
    read: async (target, position) => void bytes.copy(target, 0, position),
  };
}

/** The bucket of a broker with these properties and variables. `null` leaves a property out. */
export function s3ConfigWith(
  properties: Record<string, string | null>,
  variables: Record<string, string> = {},
): S3Config {
  const lines = Object.entries(properties).flatMap(([key, value]) =>
    value === null ? [] : [`${key}=${value}\n`],
  );
  const { config, errorLines } = readConfig(
    MINIMAL_LINES + lines.join(''),
    machineWith({}, { ...NO_CLOUD, ...variables }),
  );
  expect(errorLines).toEqual([]);
  return tierConfigOf(config!)!.store as S3Config;
}

/** The `StoreError` of an operation, as `failure: message`. */
export async function failureOf(operation: Promise<unknown>): Promise<string> {
  const error: unknown = await operation.then(
    () => 'no failure',
    reason => reason,
  );
  expect(error).toBeInstanceOf(StoreError);
  return `${(error as StoreError).failure}: ${(error as StoreError).message}`;
}

/** The tests that every {@link ObjectStore} must pass. An object of `largeBytes` takes several parts or pieces. */
export function testStoreContract(open: () => ObjectStore, largeBytes: number): void {
  const keysIn = async (prefix: string): Promise<string[]> =>
    (await open().list(prefix)).map(({ key }) => key);

  test('returns what was put, whole and in ranges, and replaces it', async () => {
    const store = open();
    const large = randomBytes(largeBytes);
    for (const content of [sourceOf(large), large]) {
      await store.put('round/object', Buffer.from('older'));
      await store.put('round/object', content);
      expect((await store.get('round/object', largeBytes)).equals(large)).toBe(true);
    }
    const range = Buffer.alloc(1000);
    await store.readRange('round/object', largeBytes - 1000, range);
    expect(range).toEqual(large.subarray(-1000));
    await store.put('round/empty', sourceOf(Buffer.alloc(0)));
    expect(await store.get('round/empty', 10)).toHaveLength(0);
  });

  test('tells a missing object from a short or a large one', async () => {
    const store = open();
    await store.put('sizes/ten', Buffer.alloc(10));
    expect(await failureOf(store.get('sizes/none', 10))).toMatch(/^not-found: .*sizes\/none/);
    expect(await failureOf(store.readRange('sizes/none', 0, Buffer.alloc(1)))).toMatch(/^not-found/);
    expect(await failureOf(store.get('sizes/ten', 9))).toMatch(/^corrupt: .*sizes\/ten/);
    expect(await failureOf(store.readRange('sizes/ten', 5, Buffer.alloc(6)))).toMatch(/^corrupt/);
    expect(await failureOf(store.readRange('sizes/ten', 20, Buffer.alloc(1)))).toMatch(/^corrupt/);
  });

  test('lists by prefix, sorted, with keys that need escapes', async () => {
    const store = open();
    const keys = ['list/a-1/x', 'list/a/b/c', "list/a/ü & <+'>=%20", 'list/ab', 'list/b'];
    for (const key of keys.toReversed()) await store.put(key, Buffer.from(key));
    expect(await store.list('list/')).toEqual(
      keys.map(key => ({ key, sizeInBytes: Buffer.byteLength(key) })),
    );
    expect(await keysIn('list/a')).toEqual(keys.slice(0, 4));
    expect(await keysIn('list/a/')).toEqual(keys.slice(1, 3));
    expect(await keysIn('list/none/')).toEqual([]);
    expect((await store.get(keys[2]!, 100)).toString()).toBe(keys[2]);
  });

  test('removes objects and folders, also missing ones, and nothing beside them', async () => {
    const store = open();
    const many = Array.from({ length: 12 }, (_, index) => `gone/1/${index}&`);
    for (const key of [...many, 'gone/10/a', 'gone/10/ab']) await store.put(key, Buffer.from('x'));
    await store.remove(['gone/10/a', 'gone/10/none', 'gone/none/none']);
    await store.removeAll('gone/1/');
    await store.removeAll('gone/none/');
    await expect(store.removeAll('')).rejects.toThrow('slash');
    expect(await keysIn('gone/')).toEqual(['gone/10/ab']);
  });

  test('passes on the error of a source, and keeps no object', async () => {
    const error = new Error('the log was truncated');
    const read = (target: Buffer, position: number) =>
      position + target.length < largeBytes ? Promise.resolve() : Promise.reject(error);
    await expect(open().put('broken/object', { sizeInBytes: largeBytes, read })).rejects.toBe(error);
    expect(await keysIn('broken/')).toEqual([]);
  });

  test('passes the check of a start, which leaves no object', async () => {
    expect(await checkStore(open(), { ...CHECK, isReadOnly: true })).toEqual([]);
    expect(await checkStore(open(), CHECK)).toEqual([]);
    expect(await keysIn('p/')).toEqual([]);
  });
}
