import { durationText, parseTime } from '../../../common/base/text/time-text.ts';
import type { NamedProxy } from '../../../common/config/http-proxies.ts';
import type { HttpAnswer } from '../../../common/runtime/runtime.ts';
import { STORE_FULL, type StoreFailure } from './object-store.ts';
import { textOf } from './xml-text.ts';

/** The meaning of an answer of S3 that is no success. */
export interface Refusal {
  readonly failure: StoreFailure;
  /** S3's name of the error; empty if the answer has none. */
  readonly code: string;
  readonly reason: string;
  /** Whether the same request may succeed a moment later. */
  readonly isPassing: boolean;
}

export interface RefusalContext {
  readonly region: string;
  readonly bucket: string;
  /** The source of the credentials. */
  readonly origin: string;
  /** The right that the request needs, such as `s3:PutObject`. */
  readonly right: string;
  readonly wallMs: number;
}

/** Amazon allows 15 minutes, and some other servers 5. */
const SKEW_MAX_MS = 5 * 60_000;
const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

const CREDENTIAL_CODES: ReadonlyMap<string, string> = new Map([
  ['InvalidAccessKeyId', 'the store does not know the access key'],
  ['SignatureDoesNotMatch', 'the secret does not fit the access key'],
  ['ExpiredToken', 'the session token has expired'],
  ['TokenRefreshRequired', 'the session token has expired'],
  ['InvalidToken', 'the session token is not valid'],
]);
/** Servers send these with the status 400, 403 or 507. */
const FULL_CODE = /Quota(Limit)?Exceeded|StorageFull|Insufficient(Capacity|Storage)/;
const PASSING_CODES = [
  'RequestTimeout',
  'BadDigest',
  'IncompleteBody',
  'OperationAborted',
  'InternalError',
  'SlowDown',
  'KMS.ThrottlingException',
  'ThrottlingException',
];

/** Explains an answer. The text of the error is not quoted: it may repeat the signed request with its token. */
export function refusalOf({ status, headers, body }: HttpAnswer, context: RefusalContext): Refusal {
  const xml = body.toString('utf8', 0, 65_536);
  const code = /^[\w.:]{1,64}$/.exec(textOf(xml, 'Code') ?? '')?.[0] ?? '';
  const answer = `${status} ${code}`.trim();
  const refusal = (failure: StoreFailure, reason: string, isPassing = false): Refusal => ({
    failure,
    code,
    reason: `${reason} (${answer})`,
    isPassing,
  });
  if (code === 'NoSuchKey') return refusal('not-found', 'there is no such object');
  if (code === 'NoSuchBucket')
    return refusal('no-bucket', `there is no bucket ${context.bucket}. Create it, or correct its name`);
  if (status === 416) return refusal('corrupt', 'the object is shorter than it was stored');
  if (status === 507 || (status !== 429 && FULL_CODE.test(code))) return refusal('unavailable', STORE_FULL);
  if ((status >= 500 && status !== 501) || status === 408 || status === 429 || PASSING_CODES.includes(code)) {
    return refusal('unavailable', 'the store has failed or is overloaded', true);
  }
  const region = headers?.get('x-amz-bucket-region') ?? textOf(xml, 'Region') ?? '';
  if (/^[\w-]{1,64}$/.test(region) && region !== context.region) {
    const advice = `Set rsm.config.storage.s3.region=${region}`;
    return refusal('no-bucket', `the bucket is in the region ${region}, not in ${context.region}. ${advice}`);
  }
  if (status >= 300 && status < 400) {
    return refusal('no-bucket', 'the store redirects to another address. Check the region and the endpoint');
  }
  const skewMs = context.wallMs - (parseHttpDate(headers?.get('date') ?? '') ?? context.wallMs);
  const isSkewed = Math.abs(skewMs) > SKEW_MAX_MS;
  if (code === 'RequestTimeTooSkewed' || (isSkewed && (code === 'AccessDenied' || status === 403))) {
    const distance = isSkewed
      ? `${durationText(Math.abs(skewMs))} ${skewMs < 0 ? 'behind' : 'ahead of'}`
      : 'far from';
    return refusal(
      'credentials',
      `the clock of this machine is ${distance} the store's. Set the clock right`,
    );
  }
  const wrong =
    CREDENTIAL_CODES.get(code) ?? (status === 401 ? 'the store refuses the credentials' : undefined);
  if (wrong !== undefined) return refusal('credentials', `${wrong}. Check ${context.origin}`);
  if (code === 'InvalidObjectState')
    return refusal('unavailable', 'the object is archived. Restore it in the store');
  const ofKey = kmsProblemOf(code, textOf(xml, 'Message') ?? '', context);
  if (ofKey !== undefined) return refusal(...ofKey);
  if (status === 403 || code === 'AccessDenied') {
    return refusal(
      'denied',
      `the right ${context.right} is missing. Grant it to the credentials from ${context.origin}`,
    );
  }
  return refusal(
    'unavailable',
    code === '' ? 'the answer is not that of S3. Check the endpoint' : 'the store refuses it',
  );
}

/** Explains an answer that the proxy has given in the store's place. */
export function proxyRefusalOf(status: number, proxy: NamedProxy): Refusal {
  const reason =
    status === 407
      ? `the proxy ${proxy.url} refuses the login (407). Set ${proxy.variable} to a URL with user:password@ before the host`
      : `the proxy answers ${status}. ${proxyAdvice(proxy)}`;
  return {
    failure: 'unavailable',
    code: '',
    reason,
    isPassing: status >= 500 || status === 408 || status === 429,
  };
}

export function proxyAdvice({ url, variable }: NamedProxy): string {
  const exceptions = variable === variable.toUpperCase() ? 'NO_PROXY' : 'no_proxy';
  return `Requests go through the proxy ${url} of ${variable}, unless ${exceptions} names their host`;
}

/** S3 passes on a refusal of KMS as a plain AccessDenied. Only its text tells it from a missing right on the bucket. */
function kmsProblemOf(
  code: string,
  text: string,
  { origin }: RefusalContext,
): [StoreFailure, string] | undefined {
  const arn = /arn:[\w-]+:kms:[\w-]+:\d+:(key|alias)\/[\w/-]{1,256}/.exec(text)?.[0];
  const key = arn === undefined ? "the bucket's KMS key" : `the KMS key ${arn}`;
  const right = /perform: (kms:\w{1,64})/.exec(text)?.[1];
  const grant = `to the credentials from ${origin}, also in the key's policy`;
  if (right !== undefined) return ['denied', `the right ${right} on ${key} is missing. Grant it ${grant}`];
  const isDenied =
    code === 'AccessDenied'
      ? /(KMS|master) key/.test(text)
      : /^kms[.:](AccessDenied|NotAuthorized)/i.test(code);
  if (isDenied)
    return ['denied', `${key} may not be used. Grant kms:GenerateDataKey and kms:Decrypt ${grant}`];
  if (!/^kms[.:]/i.test(code)) return undefined;
  return ['unavailable', `${key} cannot be used. Check that it exists and is enabled`];
}

/** Parses `Sat, 26 Dec 2026 08:00:30 GMT`. */
function parseHttpDate(text: string): number | undefined {
  const [, day, month = '', year, time] = /^\w+, (\d\d) (\w+) (\d{4}) (\S+) GMT$/.exec(text) ?? [];
  return parseTime(`${year}-${String(MONTHS.indexOf(month) + 1).padStart(2, '0')}-${day}T${time}Z`);
}
