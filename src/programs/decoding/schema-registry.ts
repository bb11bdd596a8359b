import type {
  HttpAnswer,
  HttpClient,
  HttpRequest,
  Runtime,
  TlsSettings,
} from '../../common/runtime/runtime.ts';
import { parseJson } from '../../common/schemas/exact-json.ts';
import { SCHEMA_BYTES_MAX } from '../../common/schemas/limits.ts';
import { ifWellFormed } from '../../common/schemas/malformed.ts';
import { type Entry, RegistryAway, type SchemaId, SchemaReader } from './schema-reader.ts';

const TIMEOUT_MS = 5_000;
/** A registration may wait for others, and a list may be long. */
const CALL_MS = 30_000;
const CALL_BYTES_MAX = 256 * 1024 * 1024;
const CLOSED: ReadonlySet<unknown> = new Set(['ECONNRESET', 'EPIPE']);

export interface RegistrySettings {
  /** Without credentials and without a slash at the end. They are tried in order. */
  readonly urls: readonly string[];
  /** The value of the header `Authorization`. */
  readonly authorization: string | undefined;
  readonly tls: TlsSettings | undefined;
}

/** Reads schemas from a registry with Confluent's API. */
export class SchemaRegistry extends SchemaReader {
  private readonly http: HttpClient;
  private readonly settings: RegistrySettings;
  /** The index of the URL that answered last. */
  private preferred = 0;

  constructor(runtime: Runtime, http: HttpClient, settings: RegistrySettings) {
    super(runtime);
    this.http = http;
    this.settings = settings;
  }

  protected async entryWithId(id: SchemaId, subject: string): Promise<Entry | undefined> {
    const path = `/schemas/${typeof id === 'number' ? 'ids' : 'guids'}/${id}`;
    // A record may have come from another topic, and some registries look only in the subject.
    const inSubject =
      typeof id === 'number' ? await this.get(`${path}?subject=${escaped(subject)}`) : undefined;
    return inSubject ?? (await this.get(path));
  }

  protected entryOf(
    subject: string,
    version: number | 'latest',
    takesDeleted: boolean,
  ): Promise<Entry | undefined> {
    return this.get(
      `/subjects/${escaped(subject)}/versions/${version}${takesDeleted ? '?deleted=true' : ''}`,
    );
  }

  /** Sends any request of the API. Only a registry that gives no answer is followed by the next. */
  call(
    method: HttpRequest['method'],
    path: string,
    body?: unknown,
  ): Promise<Pick<HttpAnswer, 'status' | 'headers'> & { json: unknown }> {
    const request = {
      method,
      path,
      body: JSON.stringify(body),
      timeoutMs: CALL_MS,
      maxBytes: CALL_BYTES_MAX,
    };
    return this.ask(request, ({ status, headers, body }) => ({ status, headers, json: jsonOf(body) }));
  }

  /** Resolves to `undefined` if the registry has nothing at the path. */
  private async get(path: string): Promise<Entry | undefined> {
    const request = { method: 'GET', path, timeoutMs: TIMEOUT_MS, maxBytes: SCHEMA_BYTES_MAX } as const;
    const { entry } = await this.ask(request, ({ status, body }) => {
      if (status === 404) return { entry: undefined };
      const json = jsonOf(body) as Entry | undefined;
      return status === 200 && typeof json?.schema === 'string' ? { entry: json } : undefined;
    });
    return entry;
  }

  /** Tries the URLs until `read` can use an answer. */
  private async ask<Result>(
    {
      path,
      ...request
    }: Pick<HttpRequest, 'method' | 'body' | 'timeoutMs' | 'maxBytes'> & { readonly path: string },
    read: (answer: HttpAnswer) => Result | undefined,
  ): Promise<Result> {
    const { urls, authorization, tls } = this.settings;
    const headers = {
      accept: 'application/json',
      ...(request.body === undefined ? {} : { 'content-type': 'application/json' }),
      ...(authorization === undefined ? {} : { authorization }),
    };
    const first = this.preferred;
    let failure = '';
    for (let attempt = 0; attempt < urls.length; attempt++) {
      const index = (first + attempt) % urls.length;
      const answer = await this.send({ ...request, headers, tls, url: urls[index] + path });
      if (answer instanceof Error) {
        failure = `${urls[index]} gave no answer: ${answer.message}`;
        continue;
      }
      const result = read(answer);
      if (result !== undefined) {
        this.preferred = index;
        return result;
      }
      const advice = [401, 403].includes(answer.status) ? '; check basic.auth.user.info' : '';
      failure = `${urls[index]} answered with status ${answer.status} and no schema${advice}`;
    }
    throw new RegistryAway(`the schema registry at ${failure}`);
  }

  /** Only a read shares a connection: it can be repeated if the registry has just closed that one. */
  private async send(request: HttpRequest): Promise<HttpAnswer | Error> {
    const ask = (keepsAlive: boolean) =>
      this.http.ask({ ...request, keepsAlive }).catch((error: Error) => error);
    const isRead = request.method === 'GET';
    const answer = await ask(isRead);
    const wasClosed = answer instanceof Error && CLOSED.has((answer as { code?: unknown }).code);
    return isRead && wasClosed ? await ask(false) : answer;
  }
}

/** The round trip through bytes replaces lone surrogates, which a URL cannot hold. */
export function escaped(subject: string): string {
  return encodeURIComponent(Buffer.from(subject).toString());
}

function jsonOf(body: Buffer): unknown {
  return ifWellFormed(() => parseJson(body.toString(), Number.POSITIVE_INFINITY));
}
