import { setTimeout } from 'node:timers/promises';
import { fromHttp, fromIni, fromInstanceMetadata, fromTokenFile } from '@aws-sdk/credential-providers';
import { getProfileName, parseKnownFiles } from '@smithy/core/config';
import { buildQueryString, type HttpRequest as SdkRequest } from '@smithy/core/protocols';
import type { AskAmazon, HttpRequest } from '../../runtime.ts';

/** The settings by which a profile names credentials. */
const CREDENTIAL_SETTING = /^(aws_access_key_id|role_arn|credential_process|sso_|login_)/;

/** A profile may name a program that never ends. */
const LIMIT_MS = 60_000;

const ignore = (): void => {};
/** Without a logger, the library prints warnings between the lines of the log. */
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** Asks Amazon's library once, without its caches and its retries. */
export const askAmazon: AskAmazon = async ({ name, region, sessionName, url }, ask) => {
  const handle = async ({ protocol, hostname, port, path, query, method, headers, body }: SdkRequest) => {
    const search = buildQueryString(query);
    const answer = await ask({
      url: `${protocol}//${hostname}${port ? `:${port}` : ''}${path}${search && `?${search}`}`,
      method: method as HttpRequest['method'],
      headers,
      body,
    });
    const fields = Object.fromEntries(answer.headers ?? []);
    return { response: { statusCode: answer.status, headers: fields, body: answer.body } };
  };
  const options = {
    logger,
    ignoreCache: true,
    maxRetries: 0,
    roleSessionName: sessionName,
    clientConfig: {
      region,
      maxAttempts: 1,
      requestHandler: { handle },
      // AWS_ENDPOINT_URL names the store, which must not get the token of a web identity.
      ignoreConfiguredEndpointUrls: true,
      endpoint: url ?? (process.env.AWS_ENDPOINT_URL_STS || undefined)!,
    },
    ...(url && { awsContainerCredentialsFullUri: url, awsContainerCredentialsRelativeUri: '' }),
  };
  // The library has no option for this address.
  if (url !== undefined) process.env.AWS_EC2_METADATA_SERVICE_ENDPOINT = url;
  if (name === 'profile') {
    const profile = (await parseKnownFiles(options))[getProfileName({})];
    if (!Object.keys(profile ?? {}).some(key => CREDENTIAL_SETTING.test(key))) return undefined;
  }
  const provider = {
    'web identity': fromTokenFile,
    profile: fromIni,
    container: fromHttp,
    instance: fromInstanceMetadata,
  }[name](options);
  const { accessKeyId, secretAccessKey, sessionToken, expiration } = await Promise.race([
    provider().catch((error: Error) => {
      // The parser's message would quote the answer.
      throw error.message.includes('is not valid JSON') ? new Error('the answer is not JSON') : error;
    }),
    setTimeout(LIMIT_MS, new Error('the provider does not answer'), { ref: false }).then(error =>
      Promise.reject(error),
    ),
  ]);
  return {
    credentials: { accessKeyId, secretAccessKey, sessionToken },
    expiresMs: expiration?.getTime() ?? Infinity,
  };
};
