import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { s3Properties, TEST_BUCKET, TEST_KEY_ID, TEST_SECRET } from './s3-properties.ts';

/** The operations of S3, by Amazon's names. */
export type S3Operation =
  | 'GetObject'
  | 'HeadObject'
  | 'PutObject'
  | 'DeleteObject'
  | 'DeleteObjects'
  | 'ListObjects'
  | 'CreateMultipartUpload'
  | 'UploadPart'
  | 'CompleteMultipartUpload'
  | 'AbortMultipartUpload'
  | 'ListMultipartUploads';

export interface MockRequest {
  readonly operation: S3Operation;
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage['headers'];
}

export interface MockAnswer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Buffer;
}

/**
 * An answer in place of the real one; `lose-answer`: the request takes effect, then its connection is cut; `flip-bit`:
 * the body arrives corrupt; a promise: the body is not read until it resolves.
 */
export type MockFault = MockAnswer | 'lose-answer' | 'flip-bit' | Promise<unknown>;

interface MockObject {
  readonly bytes: Buffer;
  readonly headers: Readonly<Record<string, string>>;
}

export function s3Error(status: number, code: string): MockAnswer {
  return { status, body: `<Error><Code>${code}</Code><Message>a message of the server</Message></Error>` };
}

/** A small S3 server on 127.0.0.1 with faults. It checks signatures with its own code, and requires Content-MD5. */
export class MockS3 {
  readonly objects = new Map<string, MockObject>();
  /** The unfinished multipart uploads, by id. */
  readonly uploads = new Map<
    string,
    { key: string; parts: Map<string, Buffer>; headers: MockObject['headers'] }
  >();
  readonly requests: MockRequest[] = [];
  /** The secrets, by the ids of their keys. */
  readonly secrets = new Map([[TEST_KEY_ID, TEST_SECRET]]);
  fault: (request: MockRequest) => MockFault | undefined = () => undefined;
  /** The time before each answer. */
  delayMs = 0;
  pageSize = 1000;
  connections = 0;
  /** The requests that have begun and not ended. */
  running = 0;
  /** The keys of the uploads whose bytes did not match their checksum. */
  readonly badDigests: string[] = [];
  private readonly server: Server;
  private readonly scheme: string;
  private uploadCount = 0;

  private constructor(tls: { key: string; cert: string } | undefined) {
    const serve = (request: IncomingMessage, response: ServerResponse): void => {
      this.running++;
      void this.serve(request, response)
        .catch(() => response.destroy())
        .finally(() => this.running--);
    };
    this.server = tls === undefined ? createServer(serve) : createSecureServer(tls, serve);
    this.server.on('connection', () => this.connections++);
    this.scheme = tls === undefined ? 'http' : 'https';
  }

  static async start(tls?: { key: string; cert: string }): Promise<MockS3> {
    const mock = new MockS3(tls);
    await once(mock.server.listen(0, '127.0.0.1'), 'listening');
    return mock;
  }

  get endpoint(): string {
    return `${this.scheme}://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  get properties(): Record<string, string> {
    return s3Properties(this.endpoint);
  }

  count(operation: S3Operation): number {
    return this.requests.filter(each => each.operation === operation).length;
  }

  /** Gives the next requests of one operation these faults, in order. */
  failNext(operation: S3Operation, ...faults: MockFault[]): void {
    const before = this.fault;
    this.fault = request => (request.operation === operation ? faults.shift() : undefined) ?? before(request);
  }

  close(): void {
    this.server.closeAllConnections();
    this.server.close();
  }

  private async serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path = '', search = ''] = incoming.url!.split('?');
    const [, bucket, ...names] = path.split('/').map(decodeURIComponent);
    const [key, query] = [names.join('/'), new URLSearchParams(search)];
    const request = {
      operation: operationOf(incoming.method!, key, query),
      key,
      query,
      headers: incoming.headers,
    };
    this.requests.push(request);
    const fault = this.fault(request);
    if (fault instanceof Promise) await fault;
    const body = Buffer.concat(await incoming.toArray());
    if (fault === 'flip-bit') body[0] = body[0]! ^ 1;
    const answer =
      (typeof fault === 'object' && 'status' in fault ? fault : undefined) ??
      this.checkSignature(incoming, path, search) ??
      (bucket === TEST_BUCKET ? this.answer(request, body) : s3Error(404, 'NoSuchBucket'));
    if (this.delayMs > 0) await sleep(this.delayMs);
    if (fault === 'lose-answer') response.destroy();
    else response.writeHead(answer.status, answer.headers).end(answer.body);
  }

  private checkSignature(
    { method, headers }: IncomingMessage,
    path: string,
    search: string,
  ): MockAnswer | undefined {
    const [, keyId = '', scope = '', signed = '', signature] =
      /^AWS4-HMAC-SHA256 Credential=([^/]+)\/(\S+), SignedHeaders=(\S+), Signature=(\w+)$/.exec(
        headers.authorization ?? '',
      ) ?? [];
    const secret = this.secrets.get(keyId);
    if (secret === undefined) return s3Error(403, 'InvalidAccessKeyId');
    const nameOf = (pair: string): string => pair.split('=')[0]!;
    const query = search.split('&').sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
    const lines = signed.split(';').map(name => `${name}:${headers[name]}\n`);
    const canonical = [
      method,
      path,
      query.join('&'),
      lines.join(''),
      signed,
      headers['x-amz-content-sha256'],
    ].join('\n');
    const text = [
      'AWS4-HMAC-SHA256',
      headers['x-amz-date'],
      scope,
      createHash('sha256').update(canonical).digest('hex'),
    ];
    let mac = Buffer.from(`AWS4${secret}`);
    for (const part of [...scope.split('/'), text.join('\n')])
      mac = createHmac('sha256', mac).update(part).digest();
    return mac.toString('hex') === signature ? undefined : s3Error(403, 'SignatureDoesNotMatch');
  }

  private answer(request: MockRequest, body: Buffer): MockAnswer {
    const { operation, key, query, headers } = request;
    const md5 = createHash('md5').update(body).digest();
    if (body.length > 0 && headers['content-md5'] !== md5.toString('base64')) {
      this.badDigests.push(key);
      return s3Error(400, 'BadDigest');
    }
    const etag = { etag: `"${md5.toString('hex')}"` };
    const kept = Object.fromEntries(
      Object.entries(headers).flatMap(([name, value]) =>
        /^x-amz-(meta|storage)/.test(name) ? [[name, String(value)]] : [],
      ),
    );
    switch (operation) {
      case 'GetObject':
      case 'HeadObject':
        return this.read(request);
      case 'PutObject':
        this.objects.set(key, { bytes: body, headers: kept });
        return { status: 200, headers: etag };
      case 'DeleteObject':
        this.objects.delete(key);
        return { status: 204 };
      case 'DeleteObjects':
        for (const [, each] of body.toString().matchAll(/<Key>(.*?)<\/Key>/g))
          this.objects.delete(unescaped(each!));
        return xml('DeleteResult', '');
      case 'ListObjects':
        return this.list(query);
      case 'CreateMultipartUpload': {
        const id = `upload/+${++this.uploadCount}`;
        this.uploads.set(id, { key, parts: new Map(), headers: kept });
        return xml('InitiateMultipartUploadResult', `<UploadId>${id}</UploadId>`);
      }
      case 'ListMultipartUploads': {
        const found = [...this.uploads].filter(([, upload]) =>
          upload.key.startsWith(query.get('prefix') ?? ''),
        );
        const entries = found.map(
          ([id, upload]) => `<Upload><Key>${escaped(upload.key)}</Key><UploadId>${id}</UploadId></Upload>`,
        );
        return xml('ListMultipartUploadsResult', entries.join(''));
      }
    }
    const upload = this.uploads.get(query.get('uploadId')!);
    if (upload === undefined) return s3Error(404, 'NoSuchUpload');
    if (operation === 'UploadPart') {
      upload.parts.set(query.get('partNumber')!, body);
      return { status: 200, headers: etag };
    }
    this.uploads.delete(query.get('uploadId')!);
    if (operation === 'AbortMultipartUpload') return { status: 204 };
    const parts = [...body.toString().matchAll(/<PartNumber>(\d+)</g)].map(
      ([, number]) => upload.parts.get(number!)!,
    );
    this.objects.set(key, { bytes: Buffer.concat(parts), headers: upload.headers });
    return xml('CompleteMultipartUploadResult', '');
  }

  private read({ key, headers }: MockRequest): MockAnswer {
    const object = this.objects.get(key);
    if (object === undefined) return s3Error(404, 'NoSuchKey');
    const size = object.bytes.length;
    const range = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '');
    if (range === null)
      return { status: 200, headers: { ...object.headers, 'content-length': `${size}` }, body: object.bytes };
    const [first, last] = [Number(range[1]), Math.min(Number(range[2]), size - 1)];
    if (first >= size) return s3Error(416, 'InvalidRange');
    const body = object.bytes.subarray(first, last + 1);
    return {
      status: 206,
      headers: { 'content-range': `bytes ${first}-${last}/${size}`, 'content-length': `${body.length}` },
      body,
    };
  }

  /** Lists in the order of the uploads, as some servers do. */
  private list(query: URLSearchParams): MockAnswer {
    const all = [...this.objects].filter(([key]) => key.startsWith(query.get('prefix') ?? ''));
    const start = Number(query.get('continuation-token') ?? 0);
    const end = start + this.pageSize;
    const entries = all
      .slice(start, end)
      .map(
        ([key, { bytes }]) => `<Contents><Key>${escaped(key)}</Key><Size>${bytes.length}</Size></Contents>`,
      );
    const next = `<IsTruncated>${end < all.length}</IsTruncated><NextContinuationToken>${end}</NextContinuationToken>`;
    return xml('ListBucketResult', next + entries.join(''));
  }
}

function operationOf(method: string, key: string, query: URLSearchParams): S3Operation {
  if (method === 'HEAD') return 'HeadObject';
  if (method === 'PUT') return query.has('uploadId') ? 'UploadPart' : 'PutObject';
  if (method === 'DELETE') return query.has('uploadId') ? 'AbortMultipartUpload' : 'DeleteObject';
  if (method === 'GET')
    return key !== '' ? 'GetObject' : query.has('uploads') ? 'ListMultipartUploads' : 'ListObjects';
  if (query.has('delete')) return 'DeleteObjects';
  return query.has('uploads') ? 'CreateMultipartUpload' : 'CompleteMultipartUpload';
}

function xml(root: string, content: string): MockAnswer {
  return {
    status: 200,
    body: `<?xml version="1.0"?>\n<${root} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${content}</${root}>`,
  };
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}

function unescaped(text: string): string {
  return text.replace(/&#(\d+);/g, (_, code) => String.fromCharCode(Number(code)));
}
