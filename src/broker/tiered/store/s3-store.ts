import { createHash } from 'node:crypto';
import { mapLimited } from '../../../common/base/slots.ts';
import type { S3Config } from '../../../common/config/tier/s3-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { md5Of } from './md5-task.ts';
import { sortedByKey } from './key-order.ts';
import {
  type ObjectSource,
  type ObjectStore,
  OptionalRightError,
  type StoredObject,
  StoreError,
} from './object-store.ts';
import { S3Client, S3Error, type S3Request } from './s3-client.ts';
import { PARTS_IN_FLIGHT, type Part, UploadParts } from './upload-parts.ts';
import { elementsOf, escapeXml, textOf } from './xml-text.ts';

const PARTS_MAX = 10_000;
/** An object in memory of up to this size does not wait for the memory of a part. */
const SMALL_BYTES = 1024 * 1024;
const DELETE_BATCH_KEYS = 1000;
/** So many keys are deleted with a request for each, which every store supports. */
const FEW_KEYS = 8;
/** A random value of each multipart upload. It tells whether an object is the result of that upload. */
const UPLOAD_MARK = 'x-amz-meta-upload';

const READ = { verb: 'read', right: 's3:GetObject' } as const;
const WRITE = { verb: 'write', right: 's3:PutObject' } as const;
const DELETE = { verb: 'delete', right: 's3:DeleteObject' } as const;

interface OpenUpload {
  readonly key: string;
  readonly uploadId: string;
}

/** A bucket of Amazon S3, or of a server with its API. It uses no conditional writes: some servers ignore them. */
export class S3Store implements ObjectStore {
  readonly name: string;
  private readonly runtime: Runtime;
  private readonly client: S3Client;
  private readonly parts: UploadParts;
  private readonly partBytes: number;
  private readonly classHeaders: Readonly<Record<string, string>>;
  private readonly shortLivedPrefixes: readonly string[];

  /**
   * Keys that start with one of `shortLivedPrefixes` do not get the storage class: most classes bill every object for at
   * least 30 days and 128 KB.
   */
  constructor(runtime: Runtime, config: S3Config, shortLivedPrefixes: readonly string[] = []) {
    this.shortLivedPrefixes = shortLivedPrefixes;
    this.runtime = runtime;
    this.client = new S3Client(runtime, config);
    this.name = this.client.name;
    this.partBytes = config.partBytes;
    this.parts = new UploadParts(runtime, config.partBytes);
    this.classHeaders =
      config.storageClass === 'STANDARD' ? {} : { 'x-amz-storage-class': config.storageClass };
  }

  async put(key: string, content: Buffer | ObjectSource): Promise<void> {
    const size = Buffer.isBuffer(content) ? content.length : content.sizeInBytes;
    if (size > this.partBytes) return this.putInParts(key, content, size);
    const headers = this.headersOf(key);
    if (Buffer.isBuffer(content) && size <= SMALL_BYTES)
      await this.upload({ key, body: { bytes: content }, headers });
    else await this.parts.with(content, 0, body => this.upload({ key, body, headers }));
  }

  async get(key: string, maxBytes: number): Promise<Buffer> {
    const { body } = await this.client.send({ ...READ, method: 'GET', key, maxBytes });
    if (body.length <= maxBytes) return body;
    throw new StoreError(
      'corrupt',
      this.client.problem({ ...READ, key }, `it has more than ${maxBytes} bytes`),
    );
  }

  async readRange(key: string, position: number, target: Buffer): Promise<void> {
    if (target.length === 0) return;
    const range = `bytes=${position}-${position + target.length - 1}`;
    const request = { ...READ, method: 'GET', key, headers: { range }, target } as const;
    const { headers, body } = await this.client.send(request);
    // Some servers answer a range with the status 200. An answer without Content-Range is the whole object.
    const given = headers?.get('content-range') ?? 'bytes 0-';
    if (!given.startsWith(`bytes ${position}-`)) {
      throw new StoreError(
        'unavailable',
        this.client.problem(request, `the store has answered ${range} with other bytes`),
      );
    }
    if (body.length < target.length) {
      throw new StoreError(
        'corrupt',
        this.client.problem(request, `it has fewer than ${position + target.length} bytes`),
      );
    }
  }

  async list(prefix: string): Promise<StoredObject[]> {
    const request = { verb: 'list', right: 's3:ListBucket', key: prefix, element: 'ListBucketResult' };
    const found = new Map<string, StoredObject>();
    const markers = { 'continuation-token': 'NextContinuationToken' };
    for await (const page of this.pages(request, { 'list-type': '2', prefix }, markers)) {
      for (const entry of elementsOf(page, 'Contents')) {
        const key = textOf(entry, 'Key') ?? '';
        // Consoles make empty objects that stand for folders.
        if (key.startsWith(prefix) && !key.endsWith('/'))
          found.set(key, { key, sizeInBytes: Number(textOf(entry, 'Size') ?? 0) });
      }
    }
    return sortedByKey([...found.values()], this.runtime.turns.background);
  }

  async remove(keys: readonly string[]): Promise<void> {
    await this.deleteObjects(keys);
    // Some servers list unfinished uploads only by their exact key.
    const prefixes = keys.length <= FEW_KEYS ? keys : [commonStart(keys)];
    const wanted = new Set(keys);
    await mapLimited(prefixes, FEW_KEYS, prefix => this.abortUploads(prefix, key => wanted.has(key)));
  }

  async removeAll(prefix: string): Promise<void> {
    if (!prefix.endsWith('/')) throw new RangeError(`the prefix '${prefix}' does not end with a slash`);
    await this.deleteObjects((await this.list(prefix)).map(({ key }) => key));
    await this.abortUploads(prefix, () => true);
  }

  async tryUnfinishedUpload(key: string): Promise<void> {
    // This tests the storage class too, and makes no object.
    await this.abort({ key, uploadId: await this.startUpload(key, this.classHeaders) });
    await this.uploadsAt(key).catch((error: unknown) => {
      if (!isRefused(error)) throw error;
      throw new OptionalRightError(
        `${error.message}. The store works without this list, but the parts of an upload that a crash breaks off stay in ` +
          'the bucket, and are billed. The lifecycle rule AbortIncompleteMultipartUpload removes them too',
      );
    });
  }

  close(): void {
    this.client.close();
    this.parts.close();
  }

  private headersOf(key: string): Readonly<Record<string, string>> {
    return this.shortLivedPrefixes.some(prefix => key.startsWith(prefix)) ? {} : this.classHeaders;
  }

  /** Sends an object or a part, and returns its ETag. */
  private async upload(request: Pick<S3Request, 'key' | 'body' | 'headers' | 'query'>): Promise<string> {
    const etag = (await this.client.send({ ...WRITE, method: 'PUT', ...request })).headers?.get('etag');
    if (etag !== undefined) return etag;
    const reason = 'the answer has no ETag, so it is not that of S3. Check the endpoint';
    throw new StoreError('unavailable', this.client.problem({ ...WRITE, ...request }, reason));
  }

  private async putInParts(key: string, content: Buffer | ObjectSource, size: number): Promise<void> {
    const numbers = Array.from({ length: Math.ceil(size / this.partBytes) }, (_, index) => index + 1);
    if (numbers.length > PARTS_MAX) {
      const reason = `it needs more than ${PARTS_MAX} parts. Raise rsm.config.storage.s3.multipart.upload.part.size`;
      throw new StoreError('unavailable', this.client.problem({ ...WRITE, key }, reason));
    }
    const mark = this.runtime.random.bytes(16).toString('hex');
    const uploadId = await this.startUpload(key, { ...this.headersOf(key), [UPLOAD_MARK]: mark });
    try {
      const parts = await mapLimited(numbers, PARTS_IN_FLIGHT, number =>
        this.parts.with(content, (number - 1) * this.partBytes, async body => {
          const etag = await this.upload({ key, body, query: { partNumber: String(number), uploadId } });
          return {
            md5: body.md5,
            xml: `<Part><PartNumber>${number}</PartNumber><ETag>${escapeXml(etag)}</ETag></Part>`,
          };
        }),
      );
      const body = xmlBody(
        'CompleteMultipartUpload',
        parts.map(({ xml }) => xml),
      );
      const element = 'CompleteMultipartUploadResult';
      await this.client
        .send({ ...WRITE, method: 'POST', key, query: { uploadId }, body, element, workBytes: size })
        .catch(async (error: unknown) => {
          if (!(await this.isStored(key, size, mark, parts))) throw error;
        });
    } catch (error) {
      // If this fails too, the removal of the key aborts the upload.
      await this.abort({ key, uploadId }).catch(() => {});
      throw error;
    }
  }

  private async startUpload(key: string, headers: Readonly<Record<string, string>>): Promise<string> {
    let wasRepeated = false;
    const onRetry = (): void => {
      wasRepeated = true;
    };
    // Servers differ in the name of the outer element.
    const element = 'UploadId';
    const request = {
      ...WRITE,
      method: 'POST',
      key,
      query: { uploads: '' },
      headers,
      element,
      onRetry,
    } as const;
    const uploadId = textOf((await this.client.send(request)).body.toString(), 'UploadId');
    if (!uploadId)
      throw new StoreError('unavailable', this.client.problem(request, 'the answer has no UploadId'));
    // An attempt whose answer was lost has left an upload that nobody will complete.
    if (wasRepeated)
      await this.abortUploads(key, (each, id) => each === key && id !== uploadId).catch(() => {});
    return uploadId;
  }

  /** Whether a completion took effect although it has failed. An older object of the same size does not count. */
  private async isStored(
    key: string,
    size: number,
    mark: string,
    parts: readonly { md5: string }[],
  ): Promise<boolean> {
    const answer = await this.client.send({ ...READ, method: 'HEAD', key }).catch(() => undefined);
    if (answer?.headers?.get('content-length') !== String(size)) return false;
    const hash = createHash('md5');
    for (const { md5 } of parts) hash.update(md5, 'base64');
    const etag = `"${hash.digest('hex')}-${parts.length}"`;
    return answer.headers.get(UPLOAD_MARK) === mark || answer.headers.get('etag') === etag;
  }

  /** Leaves the uploads if the store refuses: they only cost space, and must not hold up a deletion. */
  private async abortUploads(
    prefix: string,
    isWanted: (key: string, uploadId: string) => boolean,
  ): Promise<void> {
    try {
      const uploads = (await this.uploadsAt(prefix)).filter(({ key, uploadId }) => isWanted(key, uploadId));
      await mapLimited(uploads, FEW_KEYS, upload => this.abort(upload));
    } catch (error) {
      if (!isRefused(error)) throw error;
    }
  }

  private async uploadsAt(prefix: string): Promise<OpenUpload[]> {
    const request = {
      verb: 'list the unfinished uploads to',
      right: 's3:ListBucketMultipartUploads',
      key: prefix,
      element: 'ListMultipartUploadsResult',
    };
    const markers = { 'key-marker': 'NextKeyMarker', 'upload-id-marker': 'NextUploadIdMarker' };
    const uploads: OpenUpload[] = [];
    try {
      for await (const page of this.pages(request, { uploads: '', prefix }, markers)) {
        for (const entry of elementsOf(page, 'Upload')) {
          const [key = '', uploadId = ''] = [textOf(entry, 'Key'), textOf(entry, 'UploadId')];
          if (key.startsWith(prefix) && uploadId !== '') uploads.push({ key, uploadId });
        }
      }
    } catch (error) {
      // Some servers answer so for a bucket that never had an upload.
      ignoring('NoSuchUpload')(error);
    }
    return uploads;
  }

  private async abort({ key, uploadId }: OpenUpload): Promise<void> {
    const verb = 'abort an upload to';
    await this.client
      .send({ verb, right: 's3:AbortMultipartUpload', method: 'DELETE', key, query: { uploadId } })
      .catch(ignoring('NoSuchUpload'));
  }

  private async deleteObjects(keys: readonly string[]): Promise<void> {
    for (let start = 0; start < keys.length; start += DELETE_BATCH_KEYS) {
      const batch = keys.slice(start, start + DELETE_BATCH_KEYS);
      if (batch.length > FEW_KEYS && (await this.deleteAtOnce(batch))) continue;
      await mapLimited(batch, FEW_KEYS, key =>
        this.client.send({ ...DELETE, method: 'DELETE', key }).catch(ignoring('NoSuchKey')),
      );
    }
  }

  /** Returns false if the store lacks this request, or has not deleted all. Single requests then tell the reason. */
  private deleteAtOnce(keys: readonly string[]): Promise<boolean> {
    const objects = keys.map(key => `<Object><Key>${escapeXml(key)}</Key></Object>`);
    const body = xmlBody('Delete', ['<Quiet>true</Quiet>', ...objects]);
    const request = {
      ...DELETE,
      key: keys[0]!,
      isForBucket: true,
      query: { delete: '' },
      body,
      element: 'DeleteResult',
    };
    return this.client.send({ ...request, method: 'POST' }).then(
      answer => !answer.body.includes('<Error>'),
      () => false,
    );
  }

  /** The pages of a list. `markers` maps each parameter for the next page to the element that has its value. */
  private async *pages(
    request: Pick<S3Request, 'verb' | 'right' | 'key' | 'element'>,
    first: Readonly<Record<string, string>>,
    markers: Readonly<Record<string, string>>,
  ): AsyncGenerator<string> {
    const asked = new Set<string>();
    for (let query = first; !asked.has(JSON.stringify(query));) {
      asked.add(JSON.stringify(query));
      const page = (
        await this.client.send({ ...request, method: 'GET', isForBucket: true, query })
      ).body.toString();
      yield page;
      if (textOf(page, 'IsTruncated') !== 'true') return;
      const next = Object.entries(markers).map(([name, tag]) => [name, textOf(page, tag) ?? '']);
      query = { ...first, ...Object.fromEntries(next) };
    }
    throw new StoreError('unavailable', this.client.problem(request, 'the store repeats a page of the list'));
  }
}

function xmlBody(element: string, children: readonly string[]): Part {
  const bytes = Buffer.from(
    `<${element} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${children.join('')}</${element}>`,
  );
  return { bytes, md5: md5Of(bytes) };
}

function ignoring(code: string): (error: unknown) => void {
  return error => {
    if (!(error instanceof S3Error && error.code === code)) throw error;
  };
}

/** Whether a right is missing, or the store does not have the request. */
function isRefused(error: unknown): error is S3Error {
  return error instanceof S3Error && (error.failure === 'denied' || error.code === 'NotImplemented');
}

function commonStart(keys: readonly string[]): string {
  let start = keys[0]!;
  for (const key of keys) while (!key.startsWith(start)) start = start.slice(0, -1);
  return start;
}
