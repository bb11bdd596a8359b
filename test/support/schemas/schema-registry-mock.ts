import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Issued } from '../security/certificate-authority.ts';

export interface RegisteredSchema {
  readonly schema: string;
  readonly schemaType?: 'AVRO' | 'PROTOBUF' | 'JSON';
  readonly references?: readonly { name: string; subject: string; version: number }[];
  readonly ruleSet?: object;
}

interface Entry extends RegisteredSchema {
  readonly subject: string;
  readonly id: number;
  readonly guid: string;
  readonly version: number;
}

/** The part of Confluent's schema registry that serializers and readers use, on loopback. */
export class SchemaRegistryMock {
  /** The paths of the requests so far. */
  readonly requests: string[] = [];
  /** If set, every request gets this status. */
  failsWith: number | undefined;
  /** If set, requests need this `user:password`. */
  userInfo: string | undefined;
  /** The text to return for a schema that a client has registered. A real registry prints compiled Protobuf as text. */
  printed: (subject: string, schema: string) => string = (_, schema) => schema;
  url = '';
  private readonly entries: Entry[] = [];
  private server: Server | undefined;

  static async start(tls?: Issued): Promise<SchemaRegistryMock> {
    const mock = new SchemaRegistryMock();
    const listener = (request: IncomingMessage, response: ServerResponse) =>
      void mock.answer(request, response);
    const server = tls
      ? createTlsServer({ key: tls.privateKey, cert: tls.certificate }, listener)
      : createServer(listener);
    await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
    mock.server = server;
    mock.url = `${tls ? 'https' : 'http'}://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return mock;
  }

  register(subject: string, schema: RegisteredSchema): Entry {
    const known = this.entries.find(each => each.subject === subject && each.schema === schema.schema);
    if (known !== undefined) return known;
    const id = this.entries.filter(each => contextOf(each.subject) === contextOf(subject)).length + 1;
    const version = this.entries.filter(each => each.subject === subject).length + 1;
    const entry = {
      ...schema,
      subject,
      id,
      version,
      guid: `abcdef00-0000-4000-8000-${String(this.entries.length + 1).padStart(12, '0')}`,
    };
    this.entries.push(entry);
    return entry;
  }

  async close(): Promise<void> {
    this.server!.closeAllConnections();
    await new Promise(resolve => this.server!.close(resolve));
  }

  private async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path = '', query] = request.url!.split('?');
    const hint = new URLSearchParams(query).get('subject');
    const body = await text(request);
    this.requests.push(path);
    const isStranger =
      this.userInfo !== undefined && request.headers.authorization !== `Basic ${btoa(this.userInfo)}`;
    const refusal = this.failsWith ?? (isStranger ? 401 : undefined);
    const found = refusal === undefined ? this.find(request.method!, path, hint, body) : undefined;
    const status = refusal ?? (found === undefined ? 404 : 200);
    response.writeHead(status, { 'content-type': 'application/vnd.schemaregistry.v1+json' });
    response.end(JSON.stringify(found ?? { error_code: status, message: 'no' }));
  }

  /** A subject is sought in all contexts. An id that is not in the subject `hint` is one of the default context. */
  private find(method: string, path: string, hint: string | null, body: string): Entry | undefined {
    const [, kind, name, , version] = path.split('/').map(decodeURIComponent);
    if (method === 'POST') return kind === 'subjects' ? this.register(name!, JSON.parse(body)) : undefined;
    const found = this.entries.filter(({ id, guid, version: own }) =>
      kind === 'subjects'
        ? version === 'latest' || String(own) === version
        : path === `/schemas/ids/${id}` || path === `/schemas/guids/${guid}`,
    );
    const wanted = kind === 'subjects' ? name : hint;
    const entry =
      found.findLast(({ subject }) => subject === wanted) ??
      found.findLast(({ subject }) => subject === contextOf(subject) + wanted) ??
      found.find(({ subject }) => name === 'guids' || (kind === 'schemas' && contextOf(subject) === ''));
    return entry && { ...entry, schema: this.printed(entry.subject, entry.schema) };
  }
}

function contextOf(subject: string): string {
  return /^:\.[^:]+:/.exec(subject)?.[0] ?? '';
}

/** `body` with the magic byte and the schema id of Confluent's serializers. */
export function framed(id: number, ...body: Uint8Array[]): Buffer {
  const head = Buffer.alloc(5);
  head.writeInt32BE(id, 1);
  return Buffer.concat([head, ...body]);
}
