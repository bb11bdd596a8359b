import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import type { Runtime } from '../../../src/common/runtime/runtime.ts';
import { S3Store } from '../../../src/broker/tiered/store/s3-store.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';
import { MockS3 } from '../../support/tier/mock-s3.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { failureOf, s3ConfigWith, testStoreContract } from '../../support/tier/store-contract.ts';

/* The S3 store over TLS with the worker of transfers. Only the built runtime starts threads. */

const MIB = 1024 * 1024;
/** A signer that ends the thread that runs it. */
const EXIT = { module: 'data:text/javascript,export const exit = () => process.exit(3)', export: 'exit' };
const folder = temporaryFolder('transfers');
const authority = new CertificateAuthority();
const caPath = join(folder.path, 'ca.pem');
const stores: S3Store[] = [];
let real: NodeRuntime;
let mock: MockS3;

beforeAll(async () => {
  const built = (path: string) => import(pathToFileURL(join(projectRoot, 'dist', path)).href);
  const { WORKER_TASKS } = await built('broker/server/wiring/worker-tasks.js');
  const { NodeRuntime: Built } = await built('common/runtime/node/node-runtime.js');
  real = new Built({ tasks: new Map([...WORKER_TASKS, ['exit', EXIT]]) });
  const { privateKey, certificate } = authority.issue({ subject: [['CN', 'x']], hosts: ['127.0.0.1'] });
  mock = await MockS3.start({ key: privateKey, cert: certificate });
  writeFileSync(caPath, authority.certificate);
});
beforeEach(() => {
  mock.fault = () => undefined;
});
afterAll(async () => {
  for (const store of stores) store.close();
  mock.close();
  await real.executor.close();
  folder.remove();
});

function open(properties: Record<string, string> = { 'rsm.config.storage.s3.ca.file': caPath }): S3Store {
  const ask = () => Promise.reject(new Error('a request was sent by the event loop'));
  const runtime: Runtime = { ...real, http: { ...real.http, ask } };
  stores.push(new S3Store(runtime, s3ConfigWith({ ...mock.properties, ...properties })));
  return stores.at(-1)!;
}

async function endThread(): Promise<void> {
  const request = { url: mock.endpoint, method: 'GET', headers: {}, timeoutMs: 1_000, maxBytes: 0 } as const;
  await expect(real.http.askInWorker!(request, 'exit', undefined)).rejects.toThrow('ended with code 3');
}

describe('with the worker', () => testStoreContract(() => open(), 17 * MIB));

test('failures keep their kinds and their advice', async () => {
  await open().put('large', randomBytes(100_000));
  expect(await failureOf(open().get('large', 70_000))).toMatch(/^corrupt.*more than 70000 bytes/);
  expect(await failureOf(open({}).get('large', MIB))).toMatch(/Name the certificate's authority/);
});

test('the transfers of a worker that ends are repeated by a new one', async () => {
  const store = open();
  const [stored, content, target] = [randomBytes(MIB), randomBytes(3 * MIB), Buffer.alloc(MIB)];
  await store.put('stored', stored);
  mock.requests.length = 0;
  mock.fault = () => new Promise(() => {});
  const transfers = Promise.all([store.put('new', content), store.readRange('stored', 0, target)]);
  await expect.poll(() => mock.requests.length).toBe(2);
  mock.fault = () => undefined;
  await endThread();
  await transfers;
  expect(mock.requests).toHaveLength(4);
  expect([target.equals(stored), mock.objects.get('new')!.bytes.equals(content)]).toEqual([true, true]);
});

test('a transfer fails if the workers of all its attempts end', async () => {
  const endings: Promise<void>[] = [];
  mock.fault = () => {
    endings.push(endThread());
    return new Promise(() => {});
  };
  expect(await failureOf(open().put('never', randomBytes(100)))).toMatch(/^unavailable.*a worker ended/);
  expect(await Promise.all(endings)).toHaveLength(4);
});

test('closing a store ends its transfers, and leaves their targets and other stores alone', async () => {
  const [closed, other, target] = [open(), open(), Buffer.alloc(4)];
  await other.put('kept', Buffer.from('kept'));
  mock.requests.length = 0;
  let release = (): void => {};
  const held = new Promise<void>(resolve => (release = resolve));
  mock.fault = () => held;
  const [failure, read] = [failureOf(closed.readRange('kept', 0, target)), other.get('kept', 4)];
  await expect.poll(() => mock.requests.length).toBe(2);
  closed.close();
  expect(await failure).toMatch(/the store is closed/);
  release();
  expect([String(await read), target]).toEqual(['kept', Buffer.alloc(4)]);
});
