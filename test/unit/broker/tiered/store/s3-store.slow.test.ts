import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { openSegmentStore } from '../../../../../src/broker/tiered/layout/open-segment-store.ts';
import { guardedStore } from '../../../../../src/broker/tiered/store/read-only-guard.ts';
import { checkStore } from '../../../../../src/broker/tiered/store/store-check.ts';
import { CertificateAuthority } from '../../../../support/security/certificate-authority.ts';
import { MockS3, type S3Operation, s3Error } from '../../../../support/tier/mock-s3.ts';
import { TEST_SECRET } from '../../../../support/tier/s3-properties.ts';
import { PART_BYTES, s3Fixture } from './s3-fixture.ts';
import {
  CHECK,
  failureOf,
  s3ConfigWith,
  sourceOf,
  testStoreContract,
} from '../../../../support/tier/store-contract.ts';

const s3 = s3Fixture();
const CONTENT = Buffer.from('0123456789');
const LARGE = randomBytes(2.5 * PART_BYTES);
const FAILED = s3Error(500, 'InternalError');
const fourTimes = <T>(fault: T): T[] => [fault, fault, fault, fault];
const stored = (key: string): Buffer | undefined => s3.mock.objects.get(key)?.bytes;

testStoreContract(() => s3.open(), LARGE.length);

describe('requests', () => {
  test('share one connection, and carry the storage class', async () => {
    const store = s3.open({ properties: { 'rsm.config.storage.s3.storage.class': 'STANDARD_IA' } });
    for (const key of ['a', 'b', 'c']) await store.put(key, CONTENT);
    expect(s3.mock.connections).toBe(1);
    await store.put('d', LARGE);
    const classes = [...s3.mock.objects.values()].map(({ headers }) => headers['x-amz-storage-class']);
    expect(classes).toEqual(fourTimes('STANDARD_IA'));
  });

  test("give the storage class neither to the backup's objects nor to the check's", async () => {
    const store = { ...s3ConfigWith(s3.mock.properties), storageClass: 'GLACIER_IR', partBytes: PART_BYTES };
    const tier = { store, keyPrefix: CHECK.keyPrefix, layout: { kind: 'aiven', chunkBytes: 100 } } as const;
    const { objects } = openSegmentStore(s3.runtime, tier, { isReadOnly: () => false });
    onTestFinished(() => objects.close());
    await checkStore(objects, CHECK);
    for (const folder of ['odradek', 'odradek-topic']) {
      await objects.put(`p/${folder}/small`, CONTENT);
      await objects.put(`p/${folder}/large`, LARGE);
    }
    const classed = s3.mock.requests.filter(({ headers }) => headers['x-amz-storage-class'] !== undefined);
    // The first is the upload that the check aborts.
    expect(classed.map(({ key }) => key)).toEqual([
      'p/odradek-check/1-parts',
      'p/odradek-topic/small',
      'p/odradek-topic/large',
    ]);
  });

  test('of every kind are repeated on a new connection when they stall, within limits that their bytes set', async () => {
    const store = s3.open();
    const keys = Array.from({ length: 9 }, (_, index) => `k${index}`);
    s3.isHurried = ({ keepsAlive }) => keepsAlive === true;
    // No connection of the pool answers.
    s3.mock.fault = ({ headers }) =>
      headers.connection === 'keep-alive' ? new Promise(() => {}) : undefined;
    await store.put('a', CONTENT);
    await store.put('b', LARGE);
    expect(await store.get('a', 2 ** 30)).toEqual(CONTENT);
    await store.readRange('b', 1, Buffer.alloc(5));
    await store.remove(keys);
    await store.removeAll('none/');
    await store.remove(['a']);
    expect(await store.list('')).toEqual([{ key: 'b', sizeInBytes: LARGE.length }]);
    const limits = s3.asked.map(({ stallMs = Infinity, unseenMs = 0 }) => stallMs + unseenMs);
    expect(Math.max(...limits)).toBeLessThan(10_100);
    expect(new Set(s3.asked.map(({ timeoutMs }) => timeoutMs))).toEqual(new Set([Infinity]));
  });

  test('keep a configured limit for an attempt in place of the limit without progress', async () => {
    await s3.open({ properties: { 'rsm.config.storage.s3.api.call.attempt.timeout': '90000' } }).list('');
    expect(s3.asked.map(({ timeoutMs, stallMs }) => [timeoutMs, stallMs])).toEqual([[90_000, undefined]]);
  });

  test('are repeated after an overload, a cut connection and corruption on the way, four times at most', async () => {
    const store = s3.open();
    s3.mock.failNext('PutObject', s3Error(503, 'SlowDown'), 'lose-answer', 'flip-bit');
    await store.put('a', CONTENT);
    expect([stored('a'), s3.mock.badDigests]).toEqual([CONTENT, ['a']]);
    s3.mock.fault = () => FAILED;
    expect(await failureOf(store.get('a', 10))).toMatch(
      /^unavailable: Cannot read s3:\/\/tier\/a: .*500 InternalError/,
    );
    expect(s3.mock.count('GetObject')).toBe(4);
  });

  test('end when the store is closed', async () => {
    const store = s3.open();
    s3.mock.fault = () => new Promise(() => store.close());
    expect(await failureOf(store.get('a', 10))).toContain('the store is closed');
    expect(await failureOf(store.put('a', LARGE))).toContain('the store is closed');
    expect(s3.mock.requests).toHaveLength(1);
  });

  test('trust the authority in the file that their error asks for', async () => {
    const authority = new CertificateAuthority();
    const { privateKey, certificate } = authority.issue({ subject: [['CN', 'x']], hosts: ['127.0.0.1'] });
    s3.mock.close();
    s3.mock = await MockS3.start({ key: privateKey, cert: certificate });
    const folder = mkdtempSync(join(tmpdir(), 'odradek-ca-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, 'ca.pem'), authority.certificate);
    await s3
      .open({ properties: { 'rsm.config.storage.s3.ca.file': join(folder, 'ca.pem') } })
      .put('a', CONTENT);
    expect(stored('a')).toEqual(CONTENT);
    expect(await failureOf(s3.open().put('a', CONTENT))).toContain('rsm.config.storage.s3.ca.file');
  });
});

describe('answers', () => {
  test('to a range count by their Content-Range, not by their status', async () => {
    const store = s3.open();
    const target = Buffer.alloc(3);
    s3.mock.failNext(
      'GetObject',
      { status: 200, headers: { 'content-range': 'bytes 2-4/10' }, body: '234' },
      { status: 206, headers: { 'content-range': 'bytes 20-22/30' }, body: 'abc' },
      { status: 200, body: 'abc' },
      { status: 200, body: CONTENT },
    );
    await store.readRange('a', 2, target);
    expect(target.toString()).toBe('234');
    expect(await failureOf(store.readRange('a', 2, target))).toContain('with other bytes');
    expect(await failureOf(store.readRange('a', 2, target))).toContain('with other bytes');
    expect(await failureOf(store.readRange('a', 2, target))).toContain('ignores the header Range');
  });

  test('of another web server never pass as a stored object, an empty list or a missing object', async () => {
    const store = s3.open();
    s3.mock.fault = ({ operation }) => ({
      status: /Get|Delete/.test(operation) ? 404 : 200,
      body: '<html></html>',
    });
    for (const operation of [
      store.put('a', CONTENT),
      store.list(''),
      store.get('a', 1),
      store.remove(['a']),
    ].map(failureOf)) {
      expect(await operation).toMatch(/^unavailable: .*Check the endpoint/);
    }
  });

  test('to a list are joined from pages, and a server that repeats a page is given up', async () => {
    const store = s3.open();
    for (const key of ['c', 'a', 'folder/', 'b']) s3.mock.objects.set(key, { bytes: CONTENT, headers: {} });
    s3.mock.pageSize = 1;
    expect((await store.list('')).map(({ key }) => key)).toEqual(['a', 'b', 'c']);
    s3.mock.pageSize = 0;
    expect(await failureOf(store.list(''))).toContain('repeats a page');
  });

  test('that refuse a part of a deletion lead to single requests', async () => {
    const keys = Array.from({ length: 9 }, (_, index) => `k${index}`);
    for (const key of keys) s3.mock.objects.set(key, { bytes: CONTENT, headers: {} });
    s3.mock.failNext('DeleteObjects', { status: 200, body: '<DeleteResult><Error></Error></DeleteResult>' });
    await s3.open().remove(keys);
    expect([s3.mock.objects.size, s3.mock.count('DeleteObject')]).toEqual([0, 9]);
  });
});

describe('uploads in parts', () => {
  test('memory is bounded, and no part is reused while its request runs or is repeated', async () => {
    const store = s3.open();
    const contents = Array.from({ length: 3 }, () => randomBytes(3 * PART_BYTES));
    const memories = new Set<ArrayBufferLike>();
    // The first part is held until all other uploads have ended, and then must be sent again.
    let release = (): void => {};
    s3.mock.fault = ({ operation }) =>
      operation === 'UploadPart' && s3.mock.count('UploadPart') === 2 ? FAILED : undefined;
    s3.mock.failNext(
      'UploadPart',
      new Promise<void>(resolve => {
        release = resolve;
      }),
    );
    let ended = 0;
    const upload = async (bytes: Buffer, index: number): Promise<void> => {
      const read = async (target: Buffer, position: number): Promise<void> => {
        memories.add(target.buffer);
        bytes.copy(target, 0, position);
      };
      await store.put(`k${index}`, { sizeInBytes: bytes.length, read });
      if (++ended === 2) release();
    };
    await Promise.all(contents.map(upload));
    expect(contents.map((_, index) => stored(`k${index}`))).toEqual(contents);
    expect([memories.size, s3.mock.badDigests]).toEqual([4, []]);
  });

  test('an upload that has timed out sends nothing of the next upload in its memory', async () => {
    const partBytes = 12 * 1024 * 1024;
    const store = s3.open({ config: { partBytes, callTimeoutMs: 150 } });
    const filled = (byte: number) => ({
      sizeInBytes: partBytes,
      read: async (target: Buffer) => void target.fill(byte),
    });
    let release = (): void => {};
    s3.mock.failNext(
      'PutObject',
      new Promise<void>(resolve => {
        release = resolve;
      }),
    );
    expect(await failureOf(store.put('first', filled(1)))).toContain('ETIMEDOUT');
    const error = new Error('the memory is overwritten');
    const next = {
      sizeInBytes: partBytes,
      read: (target: Buffer, position: number) => {
        target.fill(2);
        return position + target.length < partBytes ? Promise.resolve() : Promise.reject(error);
      },
    };
    await expect(store.put('second', next)).rejects.toBe(error);
    release();
    await expect.poll(() => s3.mock.running).toBe(0);
    expect([[...s3.mock.objects.keys()], s3.mock.badDigests]).toEqual([[], []]);
  });

  test('a completion whose answer is lost counts, since HEAD finds this upload', async () => {
    s3.mock.failNext('CompleteMultipartUpload', 'lose-answer');
    await s3.open().put('a', sourceOf(LARGE));
    expect([stored('a'), s3.mock.count('HeadObject')]).toEqual([LARGE, 1]);
  });

  test('a completion that fails after its status 200 does not count, even over an object of the same size', async () => {
    const store = s3.open();
    await store.put('a', LARGE);
    s3.mock.failNext('CompleteMultipartUpload', ...fourTimes({ ...FAILED, status: 200 }));
    expect(await failureOf(store.put('a', randomBytes(LARGE.length)))).toMatch(/^unavailable/);
    expect([stored('a'), s3.mock.uploads.size]).toEqual([LARGE, 0]);
  });

  test('the uploads of a crashed broker go with their key or folder, and others stay', async () => {
    s3.mock.fault = ({ operation }) =>
      operation === 'CompleteMultipartUpload' ? new Promise(() => {}) : undefined;
    const crashed = s3.open();
    const uploads = ['a/1', 'a/10', 'b/1'].map(key => failureOf(crashed.put(key, LARGE)));
    await expect.poll(() => s3.mock.count('CompleteMultipartUpload')).toBe(3);
    crashed.close();
    await Promise.all(uploads);
    await s3.open().remove(['a/1']);
    await s3.open().removeAll('b/');
    expect([...s3.mock.uploads.values()].map(({ key }) => key)).toEqual(['a/10']);
  });

  test('an upload that may not be aborted does not hold up the removal of its key', async () => {
    s3.mock.uploads.set('left', { key: 'a', parts: new Map(), headers: {} });
    s3.mock.failNext('AbortMultipartUpload', s3Error(403, 'AccessDenied'));
    await s3.open().remove(['a']);
    expect(s3.mock.count('AbortMultipartUpload')).toBe(1);
  });

  test('a start whose answer is lost leaves no upload open', async () => {
    s3.mock.failNext('CreateMultipartUpload', 'lose-answer');
    await s3.open().put('a', LARGE);
    expect([stored('a'), s3.mock.uploads.size]).toEqual([LARGE, 0]);
  });
});

describe('the check at the start', () => {
  const problems = async (store = s3.open(), isReadOnly = false): Promise<string[]> =>
    (await checkStore(store, { ...CHECK, isReadOnly })).map(
      ({ failure, message }) => `${failure}: ${message}`,
    );
  const RIGHTS: [S3Operation, string][] = [
    ['ListObjects', 's3:ListBucket'],
    ['PutObject', 's3:PutObject'],
    ['GetObject', 's3:GetObject'],
    ['AbortMultipartUpload', 's3:AbortMultipartUpload'],
    ['DeleteObject', 's3:DeleteObject'],
  ];

  test.each(RIGHTS)('names the missing right for %s', async (denied, right) => {
    s3.mock.fault = ({ operation }) => (operation === denied ? s3Error(403, 'AccessDenied') : undefined);
    expect(await problems()).toEqual([expect.stringMatching(`^denied: .* the right ${right} is missing`)]);
  });

  test.each([s3Error(403, 'AccessDenied'), s3Error(501, 'NotImplemented')])(
    'only warns if unfinished uploads cannot be listed ($status), and deletions work',
    async answer => {
      s3.mock.fault = ({ operation }) => (operation === 'ListMultipartUploads' ? answer : undefined);
      const [store, warnings] = [s3.open(), [] as string[]];
      for (const key of ['a', 'b/1']) await store.put(key, LARGE);
      await store.remove(['a']);
      await store.removeAll('b/');
      expect(await checkStore(store, { ...CHECK, onWarning: text => warnings.push(text) })).toEqual([]);
      expect(warnings).toEqual([
        expect.stringMatching(/unfinished uploads.*stay in the bucket.*lifecycle rule/),
      ]);
      expect(warnings[0]!.includes('s3:ListBucketMultipartUploads')).toBe(answer.status === 403);
      expect(s3.mock.objects.size).toBe(0);
    },
  );

  const KEY = 'arn:aws:kms:eu-west-1:111122223333:key/12ab-34cd';
  test.each([
    [
      403,
      'AccessDenied',
      `User: hidden is not authorized to perform: kms:GenerateDataKey on resource: ${KEY} because`,
      `^denied: .*the right kms:GenerateDataKey on the KMS key ${KEY} is missing`,
    ],
    [
      403,
      'AccessDenied',
      'The hidden ciphertext refers to a customer master key that does not exist',
      '^denied: .*KMS key may not be used. Grant kms:GenerateDataKey and kms:Decrypt',
    ],
    [400, 'KMS.DisabledException', `${KEY} is disabled.`, `^unavailable: .*${KEY} cannot be used`],
    [
      403,
      'AccessDenied',
      'User: role/KMS is not authorized to perform: s3:PutObject on',
      'the right s3:PutObject is missing',
    ],
  ])('tells the KMS key from the bucket in %i %s: %s', async (status, code, text, expected) => {
    s3.mock.failNext('PutObject', {
      status,
      body: `<Error><Code>${code}</Code><Message>${text}</Message></Error>`,
    });
    const found = await problems();
    expect(found).toEqual([expect.stringMatching(expected)]);
    expect(found[0]).not.toContain('hidden');
  });

  test('names several missing rights at once', async () => {
    s3.mock.fault = ({ operation }) =>
      /Put|Delete/.test(operation) ? s3Error(403, 'AccessDenied') : undefined;
    expect((await problems()).map(problem => /s3:[A-Z]\w+/.exec(problem)![0])).toEqual([
      's3:PutObject',
      's3:DeleteObject',
    ]);
  });

  test.each([
    [
      'rsm.config.storage.aws.access.key.id',
      'other',
      /^credentials: .*does not know the access key. Check rsm.config/,
    ],
    [
      'rsm.config.storage.aws.secret.access.key',
      `${TEST_SECRET}x`,
      /^credentials: .*the secret does not fit/,
    ],
    ['remote.log.storage.url', 's3://other', /^no-bucket: .*there is no bucket other/],
  ])('names a wrong %s, once', async (key, value, expected) => {
    const found = await problems(s3.open({ properties: { [key]: value } }));
    expect([found, s3.mock.requests.length]).toEqual([[expect.stringMatching(expected)], 1]);
    expect(found[0]).not.toContain(TEST_SECRET);
  });

  test('names another region, and a wrong clock', async () => {
    s3.mock.fault = () => ({
      ...s3Error(301, 'PermanentRedirect'),
      headers: { 'x-amz-bucket-region': 'eu-west-1' },
    });
    expect(await problems()).toEqual([expect.stringContaining('Set rsm.config.storage.s3.region=eu-west-1')]);
    s3.aheadMs = -20.2 * 60_000;
    for (const answer of [s3Error(403, 'RequestTimeTooSkewed'), s3Error(400, 'AccessDenied')]) {
      s3.mock.fault = () => answer;
      expect(await problems()).toEqual([
        expect.stringContaining("the clock of this machine is 20 min behind the store's"),
      ]);
    }
  });

  test('only reads a store that is read-only, and the store refuses all changes', async () => {
    const store = guardedStore(s3.open(), () => true);
    expect(await checkStore(store, { ...CHECK, isReadOnly: true })).toEqual([]);
    for (const change of [store.put('a', CONTENT), store.remove(['a']), store.removeAll('a/')].map(
      failureOf,
    )) {
      expect(await change).toMatch(/^denied: .*was restored/);
    }
    expect(s3.mock.requests.map(({ operation }) => operation)).toEqual(['ListObjects', 'GetObject']);
  });
});
