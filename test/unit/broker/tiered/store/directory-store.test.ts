import { chmodSync, chownSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { DirectoryStore } from '../../../../../src/broker/tiered/store/directory-store.ts';
import { checkStore } from '../../../../../src/broker/tiered/store/store-check.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryStore } from '../../../../support/tier/memory-store.ts';
import { CHECK, failureOf, sourceOf, testStoreContract } from '../../../../support/tier/store-contract.ts';

const CONTENT = Buffer.from('content');

function inMemory() {
  const runtime = new ManualRuntime();
  runtime.disk.makeDirectorySync('/tier');
  runtime.disk.syncDirectorySync('/');
  const unfinished = () => runtime.disk.readDirectorySync('/tier/a/.uploads');
  return { runtime, disk: runtime.disk, store: new DirectoryStore(runtime, '/tier'), unfinished };
}

test('all that is made in a shared directory gets its owner and the rights of its group', async () => {
  const root = mkdtempSync(join(tmpdir(), 'odradek-store-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  if (process.getuid!() === 0) chownSync(root, 4321, 8765);
  chmodSync(root, 0o770);
  await new DirectoryStore(new NodeRuntime(), root).put('pins/a/b', CONTENT);
  const { uid, gid } = statSync(root);
  const rights = ['pins', 'pins/a', 'pins/a/.uploads', 'pins/a/b'].map(name => {
    const stat = statSync(join(root, name));
    return [stat.uid, stat.gid, stat.mode & 0o070];
  });
  expect(rights).toEqual([0o070, 0o070, 0o070, 0o040].map(mode => [uid, gid, mode]));
});

describe('a real directory', () => {
  const root = mkdtempSync(join(tmpdir(), 'odradek-store-'));
  const store = new DirectoryStore(new NodeRuntime(), root);
  afterAll(() => rmSync(root, { recursive: true }));

  testStoreContract(() => store, 1024 * 1024 + 5000);

  test('holds a topic with the longest name, and keeps no folder of it after its removal', async () => {
    const before = readdirSync(root);
    const folder = `${'t'.repeat(249)}-lZ6vvmajTWKDBUTV6SQAtQ/`;
    await store.put(`${folder}0/x`, CONTENT);
    await store.put('short/0/x', CONTENT);
    expect(await store.list('ttt')).toEqual([{ key: `${folder}0/x`, sizeInBytes: 7 }]);
    expect(await store.get(`${folder}0/x`, 7)).toEqual(CONTENT);
    await store.removeAll(`${folder}0/`);
    await store.removeAll('short/0/');
    expect(readdirSync(root)).toEqual(before);
  });
});

describe('the store in memory of other tests', () => {
  const store = new MemoryStore();
  testStoreContract(() => store, 5000);
});

test('an object survives a loss of power once it is put, and its removal too', async () => {
  const { disk, store } = inMemory();
  await store.put('a/b/c', sourceOf(CONTENT));
  disk.crash('lose');
  expect(await store.get('a/b/c', 7)).toEqual(CONTENT);
  await store.remove(['a/b/c']);
  disk.crash('lose');
  expect(await store.list('')).toEqual([]);
});

test('a put syncs only its own folder, and the folders above it when they are new', async () => {
  const { runtime, disk, store } = inMemory();
  await store.put('a/b/x', CONTENT);
  const synced: string[] = [];
  disk.fault = (operation, path) => void (operation === 'syncDirectory' && synced.push(path));
  await store.put('a/b/y', CONTENT);
  expect(synced).toEqual(['/tier/a/b']);

  // Another broker removes the folders, makes them again, and fails before it has synced them.
  const other = new DirectoryStore(runtime, '/tier');
  await other.removeAll('a/');
  disk.fault = operation => (operation === 'syncDirectory' ? { code: 'EIO' } : undefined);
  await failureOf(other.put('a/b/x', CONTENT));
  disk.fault = undefined;
  await store.put('a/b/z', CONTENT);
  disk.crash('lose');
  expect(await store.get('a/b/z', 7)).toEqual(CONTENT);
});

test.each(['write', 'sync', 'rename'])(
  'a failed %s keeps the older object, and leaves no file open or behind',
  async failing => {
    const { disk, store, unfinished } = inMemory();
    await store.put('a/x', CONTENT);
    disk.fault = operation => (operation === failing ? { code: 'ENOSPC' } : undefined);
    expect(await failureOf(store.put('a/x', Buffer.from('newer')))).toMatch(
      /^unavailable: Cannot write \/tier\/a\/x: ENOSPC/,
    );
    expect(await store.get('a/x', 7)).toEqual(CONTENT);
    expect([unfinished(), disk.openHandles]).toEqual([[], 0]);
  },
);

test('the file of a killed upload is never listed, and goes with its key or after a day', async () => {
  const { runtime, store, unfinished } = inMemory();
  const stuck = { sizeInBytes: 1, read: () => new Promise<void>(() => {}) };
  for (const key of ['a/x', 'a/y']) void store.put(key, stuck);
  await runtime.settle();
  expect(await store.list('')).toEqual([]);
  await store.remove(['a/x']);
  expect(unfinished()).toHaveLength(1);
  runtime.advance(25 * 3_600_000);
  await store.remove(['a/z']);
  expect(unfinished()).toEqual([]);
});

test('a missing root is not created, and never passes as an empty store', async () => {
  const { disk, store } = inMemory();
  disk.removeTreeSync('/tier');
  const operations = [
    () => store.put('a/x', CONTENT),
    () => store.get('a/x', 1),
    () => store.list('a/'),
    () => store.remove(['a/x']),
    () => store.removeAll('a/'),
  ];
  for (const operation of operations)
    expect(await failureOf(operation())).toMatch(/^no-bucket: .*Mount its disk/);
  expect(disk.statSync('/tier')).toBeUndefined();
  expect((await checkStore(store, CHECK)).map(({ failure }) => failure)).toEqual(['no-bucket']);
  disk.makeDirectorySync('/tier');
  expect(await checkStore(store, CHECK)).toEqual([]);
});

test.each(['../x', 'a/../../x', '/x', 'a//x', 'a/', '.', 'a\\..\\x', 'a/.uploads/x', 'a\0'])(
  'the key %j is refused',
  async key => {
    const { disk, store } = inMemory();
    for (const operation of [
      store.put(key, CONTENT),
      store.get(key, 1),
      store.remove([key]),
      store.removeAll(`${key}/`),
    ].map(failureOf)) {
      expect(await operation).toContain('cannot be the name of a file');
    }
    expect([disk.readDirectorySync('/').length, disk.readDirectorySync('/tier')]).toEqual([1, []]);
  },
);

test('a directory that cannot be written is named by the check', async () => {
  const { disk, store } = inMemory();
  disk.fault = (operation, path) =>
    operation === 'open' && path.includes('.uploads') ? { code: 'EROFS' } : undefined;
  const failures = await checkStore(store, CHECK);
  expect(failures.map(({ failure, message }) => `${failure}: ${message}`)).toEqual([
    expect.stringMatching(/^denied: Cannot write \/tier\/p\/odradek-check\/1: EROFS/),
  ]);
});

test('a file system that hangs takes two threads, fails its callers in time, and never writes to their memory later', async () => {
  const { runtime, disk, store } = inMemory();
  await store.put('a/x', CONTENT);
  disk.hangs = () => true;
  const target = Buffer.alloc(7);
  const operations = [1, 2, 3]
    .flatMap(() => [store.readRange('a/x', 0, target), store.put('a/y', CONTENT)])
    .map(failureOf);
  await runtime.pass(60_000);
  expect(disk.hanging).toHaveLength(2);
  for (const operation of operations) expect(await operation).toContain('has not answered for 60 s');
  disk.hangs = undefined;
  disk.release();
  await runtime.settle();
  expect([target, disk.openHandles]).toEqual([Buffer.alloc(7), 0]);
  expect(await store.get('a/x', 7)).toEqual(CONTENT);
});

test('a read that hangs after its file is open fails too, and later calls fail at once until it ends', async () => {
  const { runtime, disk, store } = inMemory();
  await store.put('a/x', CONTENT);
  let steps = 0;
  disk.hangs = () => ++steps > 1;
  const target = Buffer.alloc(7);
  let failure = 'none';
  void failureOf(store.readRange('a/x', 0, target)).then(text => {
    failure = text;
  });
  await runtime.settle();
  await runtime.pass(60_000);
  expect(failure).toContain('has not answered for 60 s');
  expect(await failureOf(store.get('a/x', 7))).toContain('has not answered for 60 s');
  disk.release();
  await runtime.settle();
  expect([target, disk.openHandles]).toEqual([Buffer.alloc(7), 0]);
  expect(await store.get('a/x', 7)).toEqual(CONTENT);
});

test('a file system that takes 25 s for each step fails no call, however long the call waits for its turn', async () => {
  const { runtime, disk, store } = inMemory();
  const content = Buffer.alloc(2 * 1024 * 1024 + 1, 'x');
  await store.put('a/x', content);
  disk.hangs = () => true;
  const target = Buffer.alloc(content.length);
  const calls = Promise.all([
    store.get('a/x', content.length),
    store.readRange('a/x', 0, target),
    store.put('a/y', content),
  ]);
  for (await runtime.settle(); disk.hanging.length > 0; await runtime.settle()) {
    await runtime.pass(25_000);
    disk.release();
    disk.hangs = () => true;
  }
  expect([(await calls)[0].equals(content), target.equals(content)]).toEqual([true, true]);
});

test('an upload that was given up while its file was being closed does not replace a later one', async () => {
  const { runtime, disk, store } = inMemory();
  await store.put('a/x', CONTENT);
  // The steps are open, write, sync and close.
  let steps = 0;
  disk.hangs = () => ++steps === 4;
  // The removal of the upload's file races with its rename. Here it loses.
  disk.fault = operation => (operation === 'remove' ? { code: 'EIO' } : undefined);
  const failure = failureOf(store.put('a/x', Buffer.from('older')));
  await runtime.settle();
  await runtime.pass(60_000);
  expect(await failure).toContain('has not answered');
  await new DirectoryStore(runtime, '/tier').put('a/x', Buffer.from('newer'));
  disk.release();
  await runtime.settle();
  expect(String(await store.get('a/x', 7))).toBe('newer');
});

test('closing ends an upload, and leaves no file open', async () => {
  const { runtime, disk, store } = inMemory();
  const source = { sizeInBytes: 1, read: async () => store.close() };
  expect(await failureOf(store.put('a/x', source))).toContain('the store is closed');
  await runtime.settle();
  expect([disk.openHandles, runtime.pendingTimers]).toEqual([0, 0]);
});
