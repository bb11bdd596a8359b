import type { AmazonProvider, AwsCredentials } from '../../runtime/amazon.ts';
import { type HttpProxies, httpProxiesOf } from '../http-proxies.ts';
import type { KafkaConfig } from '../kafka-config.ts';
import type { NameOf } from '../keys/key-definition.ts';
import { httpUrl, regionName, type StoreKey } from '../keys/store-keys.ts';
import type { PrefixedKeys } from './prefixed-keys.ts';

/** The place that credentials come from. `origin` names it in messages. */
export type CredentialSource = { readonly origin: string } & (
  | { readonly kind: 'keys'; readonly credentials: AwsCredentials }
  /** The path is absolute. */
  | { readonly kind: 'file'; readonly path: string }
  /** `otherwise` is the rest of Amazon's chain, for a profile that names no credentials. */
  | { readonly kind: 'amazon'; readonly provider: AmazonProvider; readonly otherwise?: CredentialSource }
  /** The store is configured, and every request fails with `problem`. */
  | { readonly kind: 'missing'; readonly problem: string }
);

export interface S3Config {
  readonly kind: 's3';
  readonly bucket: string;
  readonly region: string;
  /** The address of the bucket, without a slash at the end. */
  readonly bucketUrl: string;
  readonly credentials: CredentialSource;
  /** A PEM file with the trusted authorities; `undefined` for the public ones. */
  readonly caPath: string | undefined;
  readonly proxies: HttpProxies;
  readonly storageClass: string;
  readonly partBytes: number;
  /** `undefined`: an attempt goes on while it makes progress. */
  readonly attemptTimeoutMs: number | undefined;
  readonly callTimeoutMs: number | undefined;
}

/** The keys with the prefix of the store, `rsm.config.` by default. */
export type StoreKeys = PrefixedKeys<StoreKey>;

const ENDPOINT = 'storage.s3.endpoint.url';
const KEY_ID = 'storage.aws.access.key.id';
const SECRET = 'storage.aws.secret.access.key';
const FILE = 'storage.aws.credentials.file';
const PROVIDER = 'storage.aws.credentials.provider.class';
const PROVIDER_URL = 'storage.aws.credentials.endpoint.url';
export const DEFAULT_PROVIDER = 'DefaultCredentialsProvider';
const CONTAINER_VARIABLES = [
  'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI',
  'AWS_CONTAINER_CREDENTIALS_FULL_URI',
] as const;

/**
 * Reads the settings of a bucket. A key goes before Amazon's variable for it. `defaultProvider` holds if the keys name
 * no credentials; without it, only the variables count. Throws `UnusableKeyError`.
 */
export function s3ConfigOf(
  config: KafkaConfig,
  keys: StoreKeys,
  bucket: string,
  defaultProvider?: string,
): S3Config {
  const region = keys.string('storage.s3.region') ?? config.variable('AWS_REGION') ?? 'us-east-1';
  if (!regionName.accepts(region)) {
    throw keys.unusable('storage.s3.region', `is missing, and AWS_REGION is not ${regionName.allowed}`);
  }
  const endpoint = urlOf(config, keys, ENDPOINT, 'AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL');
  const isPathStyle =
    keys.boolean('storage.s3.path.style.access.enabled') ??
    (endpoint !== undefined || !/^[a-z\d-]+$/.test(bucket));
  const base = endpoint ?? `https://s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
  // An IP address has no names below it.
  const isAddress = /^[\d.]+$|^\[/.test(new URL(base).hostname);
  const caFile = keys.string('storage.s3.ca.file') ?? config.variable('AWS_CA_BUNDLE');
  return {
    kind: 's3',
    bucket,
    region,
    bucketUrl: isPathStyle || isAddress ? `${base}/${bucket}` : base.replace('://', `://${bucket}.`),
    credentials: credentialSourceOf(config, keys, region, defaultProvider),
    proxies: httpProxiesOf(name => config.variable(name)),
    caPath: caFile && config.absolutePath(caFile),
    storageClass: keys.requiredString('storage.s3.storage.class'),
    partBytes: keys.number('storage.s3.multipart.upload.part.size')!,
    attemptTimeoutMs: keys.number('storage.s3.api.call.attempt.timeout'),
    callTimeoutMs: keys.number('storage.s3.api.call.timeout'),
  };
}

/** The URL in the key `name`, or else in the first of `variables` that is set, without a slash at the end. */
function urlOf(
  config: KafkaConfig,
  keys: StoreKeys,
  name: NameOf<StoreKey, 'STRING'>,
  ...variables: string[]
): string | undefined {
  const variable = variables.find(each => config.variable(each) !== undefined);
  const url = keys.string(name) ?? (variable && config.variable(variable));
  if (url === undefined) return undefined;
  if (!httpUrl.accepts(url))
    throw keys.unusable(name, `is missing, and ${variable} is not ${httpUrl.allowed}`);
  return new URL(url).href.replace(/\/+$/, '');
}

function credentialSourceOf(
  config: KafkaConfig,
  keys: StoreKeys,
  region: string,
  defaultProvider: string | undefined,
): CredentialSource {
  const hasKeys = keys.string(KEY_ID) !== undefined || keys.string(SECRET) !== undefined;
  const file = keys.string(FILE);
  const provider = keys.string(PROVIDER);
  if ([hasKeys, file !== undefined, provider !== undefined].filter(Boolean).length > 1) {
    const sources = ([KEY_ID, FILE, PROVIDER] as const).map(name => keys.fullName(name)).join(', ');
    throw keys.unusable(
      provider === undefined ? FILE : PROVIDER,
      `only one of these may be given: ${sources}`,
    );
  }
  if (file !== undefined) {
    const path = config.absolutePath(file);
    return { kind: 'file', origin: path, path };
  }
  if (!hasKeys) return providerOf(config, keys, provider ?? defaultProvider, region);
  const credentials = {
    accessKeyId: keys.requiredString(KEY_ID),
    secretAccessKey: keys.requiredString(SECRET),
    sessionToken: keys.string('storage.aws.session.token'),
  };
  return { kind: 'keys', origin: `${keys.fullName(KEY_ID)} and ${keys.fullName(SECRET)}`, credentials };
}

function providerOf(
  config: KafkaConfig,
  keys: StoreKeys,
  provider: string | undefined,
  region: string,
): CredentialSource {
  const has = (variable: string): boolean => config.variable(variable) !== undefined;
  const url = urlOf(config, keys, PROVIDER_URL);
  const sessionName = config.variable('AWS_ROLE_SESSION_NAME') ?? `odradek-${config.nodeId}`;
  const amazon = (name: AmazonProvider['name'], origin: string) =>
    ({ kind: 'amazon', origin, provider: { name, region, sessionName, url } }) as const;
  const environment = environmentOf(config, keys);
  const webIdentity =
    has('AWS_WEB_IDENTITY_TOKEN_FILE') && has('AWS_ROLE_ARN')
      ? amazon('web identity', `the role ${config.variable('AWS_ROLE_ARN')}`)
      : missing('a web identity needs the variables AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN');
  const profile = amazon('profile', `the profile ${config.variable('AWS_PROFILE') ?? 'default'}`);
  const container =
    CONTAINER_VARIABLES.some(has) || url !== undefined
      ? amazon('container', 'the role of the container')
      : missing(`a container role needs the variable ${CONTAINER_VARIABLES.join(' or ')}`);
  const instance = amazon('instance', 'the role of the instance');
  switch (provider?.split('.').at(-1)) {
    case undefined:
    case 'EnvironmentVariableCredentialsProvider':
      return environment;
    case DEFAULT_PROVIDER:
      // The order is that of Amazon's library for Java. Amazon's own chain is not used, because it goes on after a
      // place that fails, and so gives the broker another identity.
      if (environment.kind !== 'missing') return environment;
      if (webIdentity.kind !== 'missing') return webIdentity;
      if (has('AWS_PROFILE')) return profile;
      if (CONTAINER_VARIABLES.some(has)) return { ...profile, otherwise: container };
      return {
        ...profile,
        otherwise:
          config.variable('AWS_EC2_METADATA_DISABLED')?.toLowerCase() === 'true'
            ? missing(
                'AWS_EC2_METADATA_DISABLED forbids the role of the instance, and no other place has credentials',
              )
            : instance,
      };
    case 'WebIdentityTokenFileCredentialsProvider':
    case 'StsWebIdentityTokenFileCredentialsProvider':
      return webIdentity;
    case 'ProfileCredentialsProvider':
      return profile;
    case 'ContainerCredentialsProvider':
      return container;
    case 'InstanceProfileCredentialsProvider':
      return instance;
    default:
      throw keys.unusable(
        PROVIDER,
        `${provider} is not supported; it can be ${DEFAULT_PROVIDER}, EnvironmentVariableCredentialsProvider, ` +
          'WebIdentityTokenFileCredentialsProvider, ProfileCredentialsProvider, ContainerCredentialsProvider or ' +
          'InstanceProfileCredentialsProvider',
      );
  }
}

function environmentOf(config: KafkaConfig, keys: StoreKeys): CredentialSource {
  const origin = 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY';
  const accessKeyId = config.variable('AWS_ACCESS_KEY_ID');
  const secretAccessKey = config.variable('AWS_SECRET_ACCESS_KEY');
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    return missing(
      `the environment lacks ${origin}. Set them, or ${keys.fullName(KEY_ID)} and ${keys.fullName(SECRET)}. ` +
        `A role is used only if ${keys.fullName(PROVIDER)} names its provider, or ${DEFAULT_PROVIDER}`,
    );
  }
  const sessionToken = config.variable('AWS_SESSION_TOKEN');
  return { kind: 'keys', origin, credentials: { accessKeyId, secretAccessKey, sessionToken } };
}

function missing(problem: string): CredentialSource {
  return { kind: 'missing', origin: 'the configuration', problem };
}
