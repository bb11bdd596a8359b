import { formatTime } from '../../../common/base/text/time-text.ts';
import type { AwsCredentials } from '../../../common/runtime/amazon.ts';
import type { HttpRequest, RequestToSign } from '../../../common/runtime/runtime.ts';
import { md5Of } from './md5-task.ts';

export const SIGNING_TASK = 'sign-for-s3';
export const SIGNING_TASK_LOCATION = { module: import.meta.url, export: 'signedHeaders' } as const;

export interface SigningKey {
  readonly credentials: AwsCredentials;
  readonly region: string;
  /** See `signingTime`. */
  readonly datetime: string;
}

/** A time in the form of signature version 4. */
export function signingTime(wallMs: number): string {
  return formatTime(wallMs).replace(/[:-]|\.\d+/g, '');
}

/** The signer adds an entry for each day and each secret. */
const derivedKeys = new Map<string, ArrayBuffer>();

/** The headers of a request to S3 with its signature, and with Content-MD5 if it has a body. */
export async function signedHeaders({
  request,
  key,
}: RequestToSign<SigningKey>): Promise<HttpRequest['headers']> {
  const { method, url, body } = request;
  const { credentials, region, datetime } = key;
  // Every node lists this task, and few need the library.
  const { AwsV4Signer } = await import('aws4fetch');
  const headers = { ...request.headers };
  if (typeof body === 'object') headers['content-md5'] ??= md5Of(body);
  if (derivedKeys.size > 4) derivedKeys.clear();
  const signer = new AwsV4Signer({
    method,
    url,
    headers,
    accessKeyId: credentials.accessKeyId,
    secretAccessKey: credentials.secretAccessKey,
    ...(credentials.sessionToken === undefined ? {} : { sessionToken: credentials.sessionToken }),
    service: 's3',
    region,
    cache: derivedKeys,
    datetime,
  });
  return Object.fromEntries((await signer.sign()).headers);
}
