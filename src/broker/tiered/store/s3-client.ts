import { setMaxListeners } from 'node:events';
import { Backoff } from '../../../common/base/backoff.ts';
import { type NamedProxy, proxyFor } from '../../../common/config/http-proxies.ts';
import type { S3Config } from '../../../common/config/tier/s3-config.ts';
import { decodeText } from '../../../common/config/properties/text-encoding.ts';
import type { AwsCredentials } from '../../../common/runtime/amazon.ts';
import type { HttpAnswer, HttpRequest, Runtime, TlsSettings } from '../../../common/runtime/runtime.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { CredentialCache } from './credential-cache.ts';
import { StoreError } from './object-store.ts';
import { proxyAdvice, proxyRefusalOf, type Refusal, refusalOf } from './s3-refusal.ts';
import { SIGNING_TASK, type SigningKey, signedHeaders, signingTime } from './signing-task.ts';

const BACKOFF = new Backoff(100, Infinity, 3);
/** An attempt is given up when no byte has moved for this time. */
const STALL_MS = 10_000;
/** The factor of the time limits for each attempt: a store that is only slow gets more time in the end. */
const PATIENCE = [1, 1, 2, 3];
/** So many bytes of an upload may be in the buffers of the network, and leave them at this rate without a sign. */
const BUFFERED_BYTES = 4 * 1024 * 1024;
const BUFFERED_BYTES_PER_MS = 200;
/** The rate at which a store may join the parts of an upload before it answers. */
const WORK_BYTES_PER_MS = 10_000;
/** The size limit of answers in XML. A page of a list has 1,000 keys of at most 1,024 bytes. */
const XML_MAX_BYTES = 8 * 1024 * 1024;
const CERTIFICATE_ERROR = /^(DEPTH_ZERO_)?SELF_SIGNED_CERT|^UNABLE_TO_(GET_ISSUER|VERIFY)/;

export interface S3Request {
  /** For messages: `read`, `write`, `list` or `delete`. */
  readonly verb: string;
  /** The right that the request needs. */
  readonly right: string;
  readonly method: HttpRequest['method'];
  /** The object, or with {@link isForBucket} the key or prefix that messages name. */
  readonly key: string;
  readonly isForBucket?: boolean;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** `md5` is in base64. The store refuses bytes that do not match it. Left out, it is computed with the signature. */
  readonly body?: { readonly bytes: Uint8Array; readonly md5?: string };
  readonly target?: Buffer;
  /** The size limit of an object that is returned whole. */
  readonly maxBytes?: number;
  /** The bytes that the store handles for this request, if they are neither sent nor received. */
  readonly workBytes?: number;
  /** An XML element that every complete answer has. Some requests fail after their status 200 was sent. */
  readonly element?: string;
  /** Called before each attempt but the first. An earlier attempt may have taken effect. */
  readonly onRetry?: () => void;
}

/** A failure with S3's name for it. */
export class S3Error extends StoreError {
  /** Empty if the store has not answered with a code. */
  readonly code: string;

  constructor({ failure, code }: Refusal, message: string) {
    super(failure, message);
    this.code = code;
  }
}

/** Signs and sends the requests to one bucket, and repeats those that fail for a passing reason. */
export class S3Client {
  readonly name: string;
  private readonly runtime: Runtime;
  private readonly config: S3Config;
  private readonly proxy: NamedProxy | undefined;
  private readonly credentials: CredentialCache;
  private readonly closing = new AbortController();
  private tls: TlsSettings | undefined;

  constructor(runtime: Runtime, config: S3Config) {
    this.name = `s3://${config.bucket}`;
    this.runtime = runtime;
    this.config = config;
    this.proxy = proxyFor(config.proxies, config.bucketUrl);
    this.credentials = new CredentialCache(runtime, config.credentials, request => {
      const proxy = proxyFor(config.proxies, request.url);
      return this.ask({ ...request, proxy, timeoutMs: 5000, maxBytes: 65_536 }).catch((error: Error) => {
        throw proxy === undefined ? error : new Error(`${error.message}. ${proxyAdvice(proxy)}`);
      });
    });
    // Each running request listens.
    setMaxListeners(0, this.closing.signal);
  }

  /** Returns an answer with a status 2xx. The request's memory is no longer in use when the promise settles. */
  async send(request: S3Request): Promise<HttpAnswer> {
    const { clock, random, timers } = this.runtime;
    const deadlineMs = clock.monotonicMs() + (this.config.callTimeoutMs ?? Infinity);
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.attempt(request, attempt, deadlineMs - clock.monotonicMs());
      if ('status' in outcome) return outcome;
      const backoffMs = BACKOFF.delayMs(attempt - 1);
      const pauseMs = backoffMs / 2 + random.below(backoffMs / 2);
      const isLast = attempt === PATIENCE.length || clock.monotonicMs() + pauseMs >= deadlineMs;
      if (!outcome.isPassing || isLast || this.closing.signal.aborted) {
        throw new S3Error(outcome, this.problem(request, outcome.reason));
      }
      await sleep(timers, pauseMs, this.closing.signal);
      request.onRetry?.();
    }
  }

  problem({ verb, key }: Pick<S3Request, 'verb' | 'key'>, reason: string): string {
    return `Cannot ${verb} ${this.name}/${key}: ${reason}`;
  }

  close(): void {
    this.closing.abort();
  }

  private async attempt(request: S3Request, attempt: number, leftMs: number): Promise<HttpAnswer | Refusal> {
    let credentials: AwsCredentials;
    try {
      credentials = await this.credentials.current();
    } catch (error) {
      const reason = `there are no credentials from ${this.credentials.origin}: ${(error as Error).message}`;
      return {
        failure: 'credentials',
        code: '',
        reason,
        isPassing: this.config.credentials.kind === 'amazon',
      };
    }
    const { method, body, target, maxBytes, element } = request;
    const { attemptTimeoutMs, region, bucket, bucketUrl } = this.config;
    let answer: HttpAnswer;
    try {
      const question: HttpRequest = {
        url: this.urlOf(request),
        headers: { ...request.headers, ...(body?.md5 === undefined ? {} : { 'content-md5': body.md5 }) },
        method,
        body: body?.bytes,
        target,
        proxy: this.proxy,
        timeoutMs: Math.ceil(Math.max(1, Math.min(attemptTimeoutMs ?? Infinity, leftMs))),
        ...(attemptTimeoutMs === undefined ? stallLimitsOf(request, PATIENCE[attempt - 1]!) : {}),
        maxBytes: maxBytes === undefined ? XML_MAX_BYTES : Math.max(maxBytes, 65_536),
        // If one connection is dead, the idle ones may be dead too.
        keepsAlive: attempt === 1,
      };
      answer = await this.ask(question, {
        credentials,
        region,
        datetime: signingTime(this.runtime.clock.wallMs()),
      });
    } catch (error) {
      return this.failureOf(error as Error & { code?: string }, request);
    }
    const isSuccess = answer.status >= 200 && answer.status < 300;
    if (isSuccess && (element === undefined || hasElement(answer.body, element))) return answer;
    // Without a tunnel, the proxy can answer in the store's place.
    const isOfProxy = bucketUrl.startsWith('http:') && !isSuccess && !answer.body.includes('<Code>');
    if (this.proxy !== undefined && isOfProxy) return proxyRefusalOf(answer.status, this.proxy);
    const refusal = refusalOf(answer, {
      region,
      bucket,
      origin: this.credentials.origin,
      right: request.right,
      wallMs: this.runtime.clock.wallMs(),
    });
    if (refusal.failure !== 'credentials') return refusal;
    this.credentials.forget();
    const renewed = await this.credentials.current().catch(() => credentials);
    return { ...refusal, isPassing: JSON.stringify(renewed) !== JSON.stringify(credentials) };
  }

  private failureOf(
    { code = '', message }: Error & { code?: string },
    { maxBytes, target }: S3Request,
  ): Refusal {
    const lasting = { failure: 'unavailable', code: '', isPassing: false } as const;
    if (this.closing.signal.aborted) return { ...lasting, reason: 'the store is closed' };
    if (code === 'EMSGSIZE' && maxBytes !== undefined) {
      return { ...lasting, failure: 'corrupt', reason: `it has more than ${maxBytes} bytes` };
    }
    if (code === 'EMSGSIZE' && target !== undefined)
      return { ...lasting, reason: 'the store ignores the header Range' };
    const { proxy } = this;
    if (proxy !== undefined && code.startsWith('EPROXY'))
      return proxyRefusalOf(Number(code.slice('EPROXY'.length)), proxy);
    const route = proxy === undefined ? '' : `. ${proxyAdvice(proxy)}`;
    const reason = `${new URL(this.config.bucketUrl).origin}: ${message || code}${route}`;
    if (CERTIFICATE_ERROR.test(code)) {
      return {
        ...lasting,
        reason: `${reason}. Name the certificate's authority with rsm.config.storage.s3.ca.file`,
      };
    }
    return { ...lasting, reason, isPassing: true };
  }

  private urlOf({ key, isForBucket, query = {} }: S3Request): string {
    const path = isForBucket ? '' : `/${key.split('/').map(encode).join('/')}`;
    const search = Object.entries(query).map(([name, value]) => `${name}=${encode(value)}`);
    return this.config.bucketUrl + path + (search.length === 0 ? '' : `?${search.join('&')}`);
  }

  /** A request with a `key` is signed and sent by a worker, if the runtime has one for that. */
  private async ask(request: HttpRequest, key?: SigningKey): Promise<HttpAnswer> {
    const { http, disk } = this.runtime;
    const { caPath } = this.config;
    if (http === undefined) throw new Error('this process cannot ask servers by HTTP');
    if (caPath !== undefined && [request, request.proxy].some(hop => hop?.url.startsWith('https:'))) {
      this.tls ??= trusting(decodeText(disk.readFileSync(caPath)), caPath);
    }
    const whole = { ...request, tls: this.tls, signal: this.closing.signal };
    if (key === undefined) return http.ask(whole);
    return (
      http.askInWorker?.(whole, SIGNING_TASK, key) ??
      http.ask({ ...whole, headers: await signedHeaders({ request, key }) })
    );
  }
}

function stallLimitsOf(
  { body, workBytes = 0 }: S3Request,
  patience: number,
): Pick<HttpRequest, 'stallMs' | 'unseenMs'> {
  const bufferedMs = Math.min(body?.bytes.length ?? 0, BUFFERED_BYTES) / BUFFERED_BYTES_PER_MS;
  return {
    stallMs: patience * STALL_MS,
    unseenMs: patience * Math.floor(bufferedMs + workBytes / WORK_BYTES_PER_MS),
  };
}

/** Whether the XML has all of the `element`. An answer that was cut off must not pass as a shorter list. */
function hasElement(xml: Buffer, element: string): boolean {
  return (
    xml.includes(`</${element}>`) || new RegExp(`<${element}\\b[^>]*/>`).test(xml.toString('utf8', 0, 1024))
  );
}

/** Percent-encodes as signature version 4 does. */
function encode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    each => `%${each.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

function trusting(trustedCertificates: string, path: string): TlsSettings {
  if (!trustedCertificates.includes('-----BEGIN CERTIFICATE-----'))
    throw new Error(`${path} has no certificate in PEM`);
  return {
    privateKey: undefined,
    certificateChain: undefined,
    trustedCertificates,
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.3',
    cipherSuites: undefined,
    clientAuthentication: 'none',
    checksServerName: true,
  };
}
