import { type HttpProxies, httpProxiesOf } from '../http-proxies.ts';
import type { KafkaConfig } from '../kafka-config.ts';
import type { NameOf } from '../keys/key-definition.ts';
import { httpUrl, regionName, type StoreKey } from '../keys/store-keys.ts';
import type { PrefixedKeys } from './prefixed-keys.ts';

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
}

/** Amazon's STS, which gives the credentials of a role. */
export interface TokenService {
  readonly url: string;
  readonly region: string;
  readonly sessionName: string;
}

/** A profile in Amazon's shared files, which are read when credentials are needed. */
export interface ProfileSource {
  readonly kind: 'profile';
  readonly name: string;
  readonly credentialsPath: string | undefined;
  readonly configPath: string | undefined;
  readonly tokenService: TokenService;
  /** The meanings of a profile's `credential_source`. */
  readonly roleSources: Readonly<
    Record<'Environment' | 'EcsContainer' | 'Ec2InstanceMetadata', CredentialSource>
  >;
  /** The rest of Amazon's chain, for files that have no credentials in this profile. */
  readonly otherwise?: CredentialSource;
}

/** The place that credentials come from. Paths are absolute. */
export type CredentialSource =
  /** `origin` names the keys or variables, for messages. */
  | { readonly kind: 'keys'; readonly origin: string; readonly credentials: AwsCredentials }
  | { readonly kind: 'file'; readonly path: string }
  | ProfileSource
  | (TokenService & { readonly kind: 'web-identity'; readonly tokenPath: string; readonly roleArn: string })
  /** The credentials of `caller` are exchanged for those of the role. */
  | (TokenService & {
      readonly kind: 'assumed-role';
      readonly caller: CredentialSource;
      readonly roleArn: string;
      readonly externalId: string | undefined;
    })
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

/** The addresses at which Amazon's containers and instances get the credentials of their role. */
const CONTAINER_ORIGIN = 'http://169.254.170.2';
const INSTANCE_ORIGIN = 'http://169.254.169.254';
const INSTANCE_IPV6_ORIGIN = 'http://[fd00:ec2::254]';
/** The hosts that Amazon's libraries ask for a container's credentials without TLS: loopback, ECS and EKS. */
const CONTAINER_HOST = /^(localhost|127(\.\d+){3}|\[::1\]|169\.254\.170\.(2|23)|\[fd00:ec2::23\])$/;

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
  const base = endpoint ?? amazonUrl('s3', region);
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

function amazonUrl(service: string, region: string): string {
  return `https://${service}.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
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
  if (file !== undefined) return { kind: 'file', path: config.absolutePath(file) };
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
  switch (provider?.split('.').at(-1)) {
    case undefined:
    case 'EnvironmentVariableCredentialsProvider':
      return environmentOf(config, keys);
    case DEFAULT_PROVIDER:
      return chainOf(config, keys, region);
    case 'WebIdentityTokenFileCredentialsProvider':
    case 'StsWebIdentityTokenFileCredentialsProvider':
      return webIdentityOf(config, keys, region);
    case 'ProfileCredentialsProvider':
      return profileOf(config, keys, region);
    case 'ContainerCredentialsProvider':
      return containerOf(config, keys);
    case 'InstanceProfileCredentialsProvider':
      return instanceOf(config, keys);
    default:
      throw keys.unusable(
        PROVIDER,
        `${provider} is not supported; it can be ${DEFAULT_PROVIDER}, EnvironmentVariableCredentialsProvider, ` +
          'WebIdentityTokenFileCredentialsProvider, ProfileCredentialsProvider, ContainerCredentialsProvider or ' +
          'InstanceProfileCredentialsProvider',
      );
  }
}

/**
 * Amazon's order: the variables, a web identity, a profile, the container, the instance. The first place that is set up
 * is the only one that is asked: a failure of it must not give the broker another identity.
 */
function chainOf(config: KafkaConfig, keys: StoreKeys, region: string): CredentialSource {
  const environment = environmentOf(config, keys);
  if (environment.kind !== 'missing') return environment;
  const webIdentity = webIdentityOf(config, keys, region);
  if (webIdentity.kind !== 'missing') return webIdentity;
  const profile = profileOf(config, keys, region);
  if (config.variable('AWS_PROFILE') !== undefined) return profile;
  const isContainer = CONTAINER_VARIABLES.some(variable => config.variable(variable) !== undefined);
  const { EcsContainer, Ec2InstanceMetadata } = profile.roleSources;
  return { ...profile, otherwise: isContainer ? EcsContainer : Ec2InstanceMetadata };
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

function tokenServiceOf(config: KafkaConfig, keys: StoreKeys, region: string): TokenService {
  return {
    url: urlOf(config, keys, PROVIDER_URL, 'AWS_ENDPOINT_URL_STS') ?? amazonUrl('sts', region),
    region,
    sessionName: config.variable('AWS_ROLE_SESSION_NAME') ?? `odradek-${config.nodeId}`,
  };
}

function webIdentityOf(config: KafkaConfig, keys: StoreKeys, region: string): CredentialSource {
  const tokenPath = pathIn(config, 'AWS_WEB_IDENTITY_TOKEN_FILE');
  const roleArn = config.variable('AWS_ROLE_ARN');
  if (tokenPath === undefined || roleArn === undefined) {
    return missing('a web identity needs the variables AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN');
  }
  return { kind: 'web-identity', ...tokenServiceOf(config, keys, region), tokenPath, roleArn };
}

function profileOf(config: KafkaConfig, keys: StoreKeys, region: string): ProfileSource {
  const home = config.variable('HOME') ?? config.variable('USERPROFILE');
  const fileOf = (variable: string, name: string): string | undefined => {
    const path = config.variable(variable) ?? (home && `~/.aws/${name}`);
    return path && config.absolutePath(path.replace(/^~(?=\/)/, () => home ?? '~'));
  };
  const isInstanceOff = config.variable('AWS_EC2_METADATA_DISABLED')?.toLowerCase() === 'true';
  return {
    kind: 'profile',
    name: config.variable('AWS_PROFILE') ?? 'default',
    credentialsPath: fileOf('AWS_SHARED_CREDENTIALS_FILE', 'credentials'),
    configPath: fileOf('AWS_CONFIG_FILE', 'config'),
    tokenService: tokenServiceOf(config, keys, region),
    roleSources: {
      Environment: environmentOf(config, keys),
      EcsContainer: containerOf(config, keys),
      Ec2InstanceMetadata: isInstanceOff
        ? missing(
            'AWS_EC2_METADATA_DISABLED forbids the role of the instance, and no other place has credentials',
          )
        : instanceOf(config, keys),
    },
  };
}

function containerOf(config: KafkaConfig, keys: StoreKeys): CredentialSource {
  const [relativeVariable, fullVariable] = CONTAINER_VARIABLES;
  const relative = config.variable(relativeVariable);
  const url =
    relative === undefined
      ? urlOf(config, keys, PROVIDER_URL, fullVariable)
      : (urlOf(config, keys, PROVIDER_URL) ??
        (relative.startsWith('/') ? CONTAINER_ORIGIN + relative : undefined));
  if (url === undefined)
    return missing(
      `a container role needs the variable ${relativeVariable}, which begins with a slash, or _FULL_URI`,
    );
  const { protocol, hostname } = new URL(url);
  if (protocol === 'http:' && !CONTAINER_HOST.test(hostname)) {
    return missing(
      `the credentials of a container are not requested from ${hostname} by plain HTTP, because others could read ` +
        'them. Use https, a loopback address, or the address of the ECS or EKS agent',
    );
  }
  const token = config.variable('AWS_CONTAINER_AUTHORIZATION_TOKEN');
  return {
    kind: 'container',
    url,
    token,
    tokenPath: pathIn(config, 'AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE'),
  };
}

function instanceOf(config: KafkaConfig, keys: StoreKeys): CredentialSource {
  const isIpv6 = config.variable('AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE')?.toLowerCase() === 'ipv6';
  const url = urlOf(config, keys, PROVIDER_URL, 'AWS_EC2_METADATA_SERVICE_ENDPOINT');
  return { kind: 'instance', url: url ?? (isIpv6 ? INSTANCE_IPV6_ORIGIN : INSTANCE_ORIGIN) };
}

function pathIn(config: KafkaConfig, variable: string): string | undefined {
  const path = config.variable(variable);
  return path && config.absolutePath(path);
}

function missing(problem: string): CredentialSource {
  return { kind: 'missing', problem };
}
