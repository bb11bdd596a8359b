import type { KafkaConfig } from './kafka-config.ts';
import { httpUrl, regionName } from './keys/store-keys.ts';
import type { PrefixedKeys } from './prefixed-keys.ts';

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

/** The one place that credentials come from. There is no chain of places to try. Paths are absolute. */
export type CredentialSource =
  /** `origin` names the keys or variables, for messages. */
  | { readonly kind: 'keys'; readonly origin: string; readonly credentials: AwsCredentials }
  | { readonly kind: 'file'; readonly path: string }
  | {
      readonly kind: 'web-identity';
      readonly url: string;
      readonly tokenPath: string;
      readonly roleArn: string;
      readonly sessionName: string;
    }
  | {
      readonly kind: 'container';
      readonly url: string;
      readonly token: string | undefined;
      readonly tokenPath: string | undefined;
    }
  | { readonly kind: 'instance'; readonly url: string }
  /** The store is configured, and every request fails with `problem`. */
  | { readonly kind: 'missing'; readonly problem: string };

export interface S3Config {
  readonly kind: 's3';
  readonly bucket: string;
  readonly region: string;
  /** The address of the bucket, without a slash at the end. */
  readonly bucketUrl: string;
  readonly credentials: CredentialSource;
  /** A PEM file with the trusted authorities; `undefined` for the public ones. */
  readonly caPath: string | undefined;
  readonly storageClass: string;
  readonly partBytes: number;
  /** `undefined`: the limit depends on the size of the request. */
  readonly attemptTimeoutMs: number | undefined;
  readonly callTimeoutMs: number | undefined;
}

const ENDPOINT = 'storage.s3.endpoint.url';
const KEY_ID = 'storage.aws.access.key.id';
const SECRET = 'storage.aws.secret.access.key';
const FILE = 'storage.aws.credentials.file';
const PROVIDER = 'storage.aws.credentials.provider.class';
const PROVIDER_URL = 'storage.aws.credentials.endpoint.url';

/** The addresses at which Amazon's containers and instances get the credentials of their role. */
const CONTAINER_ORIGIN = 'http://169.254.170.2';
const INSTANCE_ORIGIN = 'http://169.254.169.254';

/** Reads the settings of a bucket. A key goes before Amazon's variable for it. Throws `UnusableKeyError`. */
export function s3ConfigOf(config: KafkaConfig, keys: PrefixedKeys, bucket: string): S3Config {
  const region = keys.string('storage.s3.region') ?? config.variable('AWS_REGION') ?? 'us-east-1';
  if (!regionName.accepts(region)) {
    throw keys.unusable('storage.s3.region', `is missing, and AWS_REGION is not ${regionName.allowed}`);
  }
  const endpoint = urlOf(config, keys, ENDPOINT, 'AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL');
  const isPathStyle =
    keys.boolean('storage.s3.path.style.access.enabled') ??
    (endpoint !== undefined || !/^[a-z\d-]+$/.test(bucket));
  const base = endpoint ?? amazonUrl('s3', region);
  // An IP address has no names below it.
  const isAddress = /^[\d.]+$|^\[/.test(new URL(base).hostname);
  const caFile = keys.string('storage.s3.ca.file') ?? config.variable('AWS_CA_BUNDLE');
  return {
    kind: 's3',
    bucket,
    region,
    bucketUrl: isPathStyle || isAddress ? `${base}/${bucket}` : base.replace('://', `://${bucket}.`),
    credentials: credentialSourceOf(config, keys, region),
    caPath: caFile && config.absolutePath(caFile),
    storageClass: keys.requiredString('storage.s3.storage.class'),
    partBytes: keys.number('storage.s3.multipart.upload.part.size')!,
    attemptTimeoutMs: keys.number('storage.s3.api.call.attempt.timeout'),
    callTimeoutMs: keys.number('storage.s3.api.call.timeout'),
  };
}

function amazonUrl(service: string, region: string): string {
  return `https://${service}.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
}

/** The URL in the key `name`, or else in the first of `variables` that is set, without a slash at the end. */
function urlOf(
  config: KafkaConfig,
  keys: PrefixedKeys,
  name: string,
  ...variables: string[]
): string | undefined {
  const variable = variables.find(each => config.variable(each) !== undefined);
  const url = keys.string(name) ?? (variable && config.variable(variable));
  if (url === undefined) return undefined;
  if (!httpUrl.accepts(url))
    throw keys.unusable(name, `is missing, and ${variable} is not ${httpUrl.allowed}`);
  return new URL(url).href.replace(/\/+$/, '');
}

function credentialSourceOf(config: KafkaConfig, keys: PrefixedKeys, region: string): CredentialSource {
  const hasKeys = keys.string(KEY_ID) !== undefined || keys.string(SECRET) !== undefined;
  const file = keys.string(FILE);
  const provider = keys.string(PROVIDER);
  if ([hasKeys, file !== undefined, provider !== undefined].filter(Boolean).length > 1) {
    const sources = [KEY_ID, FILE, PROVIDER].map(name => keys.fullName(name)).join(', ');
    throw keys.unusable(
      provider === undefined ? FILE : PROVIDER,
      `only one of these may be given: ${sources}`,
    );
  }
  if (file !== undefined) return { kind: 'file', path: config.absolutePath(file) };
  if (!hasKeys) return providerOf(config, keys, provider, region);
  const credentials = {
    accessKeyId: keys.requiredString(KEY_ID),
    secretAccessKey: keys.requiredString(SECRET),
    sessionToken: keys.string('storage.aws.session.token'),
  };
  return { kind: 'keys', origin: `${keys.fullName(KEY_ID)} and ${keys.fullName(SECRET)}`, credentials };
}

function providerOf(
  config: KafkaConfig,
  keys: PrefixedKeys,
  provider: string | undefined,
  region: string,
): CredentialSource {
  const missing = (problem: string): CredentialSource => ({ kind: 'missing', problem });
  const pathIn = (variable: string): string | undefined => {
    const path = config.variable(variable);
    return path && config.absolutePath(path);
  };
  switch (provider?.split('.').at(-1)) {
    case undefined:
    case 'DefaultCredentialsProvider':
    case 'EnvironmentVariableCredentialsProvider': {
      const origin = 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY';
      const accessKeyId = config.variable('AWS_ACCESS_KEY_ID');
      const secretAccessKey = config.variable('AWS_SECRET_ACCESS_KEY');
      if (accessKeyId === undefined || secretAccessKey === undefined) {
        return missing(
          `the environment lacks ${origin}. Set them, or ${keys.fullName(KEY_ID)} and ${keys.fullName(SECRET)}. ` +
            `A role is used only if ${keys.fullName(PROVIDER)} names its provider`,
        );
      }
      const sessionToken = config.variable('AWS_SESSION_TOKEN');
      return { kind: 'keys', origin, credentials: { accessKeyId, secretAccessKey, sessionToken } };
    }
    case 'WebIdentityTokenFileCredentialsProvider':
    case 'StsWebIdentityTokenFileCredentialsProvider': {
      const url = urlOf(config, keys, PROVIDER_URL, 'AWS_ENDPOINT_URL_STS') ?? amazonUrl('sts', region);
      const tokenPath = pathIn('AWS_WEB_IDENTITY_TOKEN_FILE');
      const roleArn = config.variable('AWS_ROLE_ARN');
      if (tokenPath === undefined || roleArn === undefined) {
        return missing('a web identity needs the variables AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN');
      }
      const sessionName = config.variable('AWS_ROLE_SESSION_NAME') ?? `odradek-${config.nodeId}`;
      return { kind: 'web-identity', url, tokenPath, roleArn, sessionName };
    }
    case 'ContainerCredentialsProvider': {
      const relative = config.variable('AWS_CONTAINER_CREDENTIALS_RELATIVE_URI');
      const url =
        urlOf(config, keys, PROVIDER_URL, 'AWS_CONTAINER_CREDENTIALS_FULL_URI') ??
        (relative?.startsWith('/') ? CONTAINER_ORIGIN + relative : undefined);
      if (url === undefined) {
        return missing(
          'a container role needs the variable AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or _FULL_URI',
        );
      }
      const token = config.variable('AWS_CONTAINER_AUTHORIZATION_TOKEN');
      return { kind: 'container', url, token, tokenPath: pathIn('AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE') };
    }
    case 'InstanceProfileCredentialsProvider': {
      const url = urlOf(config, keys, PROVIDER_URL, 'AWS_EC2_METADATA_SERVICE_ENDPOINT') ?? INSTANCE_ORIGIN;
      return { kind: 'instance', url };
    }
    default:
      throw keys.unusable(
        PROVIDER,
        `${provider} is not supported; it can be EnvironmentVariableCredentialsProvider, ` +
          'WebIdentityTokenFileCredentialsProvider, ContainerCredentialsProvider or InstanceProfileCredentialsProvider',
      );
  }
}
