import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ConfigMessage, ignoredKey } from '../config-message.ts';
import type { KafkaConfig } from '../kafka-config.ts';
import { TOPIC_BASED_CATALOG } from '../keys/remote-storage-keys.ts';
import {
  bucketName,
  CATALOG_KEYS,
  STORE_KEYS,
  UNUSED_CATALOG_KEYS,
  UNUSED_STORE_KEYS,
} from '../keys/store-keys.ts';
import { PrefixedKeys, UnusableKeyError } from './prefixed-keys.ts';
import { DEFAULT_PROVIDER, type S3Config, s3ConfigOf, type StoreKeys } from './s3-config.ts';

/** The place and the form of the tier. It does not change while the broker runs. */
export interface TierConfig {
  /** `root` is absolute. */
  readonly store: { readonly kind: 'directory'; readonly root: string } | S3Config;
  /** The text before every key. It may be empty, and need not end with a slash. */
  readonly keyPrefix: string;
  /** `chunkBytes` goes into the manifests: Aiven's plug-in reads segments in pieces of that size. */
  readonly layout:
    | { readonly kind: 'aiven'; readonly chunkBytes: number }
    | { readonly kind: 'local-tiered-storage' };
}

type Place = Omit<TierConfig, 'layout'>;

const ENABLE = 'remote.log.storage.system.enable';
const URL_KEY = 'remote.log.storage.url';
const STORE_CLASS = 'remote.log.storage.manager.class.name';
const CATALOG_CLASS = 'remote.log.metadata.manager.class.name';
/** The keys whose values are the prefixes of the store's keys and of the catalog's keys. */
export const PREFIX_KEYS = [
  'remote.log.storage.manager.impl.prefix',
  'remote.log.metadata.manager.impl.prefix',
] as const;

const AIVEN = 'io.aiven.kafka.tieredstorage.RemoteStorageManager';
const AIVEN_S3 = 'io.aiven.kafka.tieredstorage.storage.s3.S3Storage';
const AIVEN_DIRECTORY = 'io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage';
const LOCAL_TIERED_STORAGE = 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage';

/** Returns `undefined` if tiered storage is off, or has no usable store. {@link whyNoTier} tells which. */
export function tierConfigOf(config: KafkaConfig): TierConfig | undefined {
  const tier = config.boolean(ENABLE) ? readTier(config).tier : undefined;
  return tier instanceof UnusableKeyError ? undefined : tier;
}

/** Why the node has no tier, as a part of a sentence that begins with a key; `undefined` if it has one. */
export function whyNoTier(config: KafkaConfig): string | undefined {
  if (!config.boolean(ENABLE)) return `${ENABLE} is false`;
  const { tier } = readTier(config);
  return tier instanceof UnusableKeyError ? `${tier.key}: ${tier.message}` : undefined;
}

/**
 * Checks the keys of the store and the catalog. An unusable store prevents the start only if it was chosen by its URL.
 * A file that was written for Apache Kafka gets a warning, and its broker serves the topics that are not tiered.
 */
export function checkTierConfig(config: KafkaConfig): {
  problems: ConfigMessage[];
  warnings: ConfigMessage[];
} {
  const about = (key: string, message: string): ConfigMessage => ({
    key,
    source: config.unchecked.source(key),
    message,
  });
  const backupKey = (['backup.key', 'backup.key.file'] as const).find(key => config.isSet(key));
  if (backupKey !== undefined && config.processRoles.has('broker') && tierConfigOf(config) === undefined) {
    const message = `needs the store of the tier, with ${ENABLE}=true and ${URL_KEY} (${whyNoTier(config)})`;
    return { problems: [about(backupKey, message)], warnings: [] };
  }
  if (!config.boolean(ENABLE)) {
    const prefixes = PREFIX_KEYS.map(key => config.string(key));
    const isOfTier = (name: string): boolean =>
      name === URL_KEY || name === STORE_CLASS || prefixes.some(prefix => name.startsWith(prefix));
    const given = [...config.names()].filter(name => isOfTier(name) && config.unchecked.isSet(name));
    return {
      problems: [],
      warnings: given.map(key => ignoredKey(key, config.unchecked.source(key), `${ENABLE} is false`)),
    };
  }
  // A controller needs the switch, to allow tiered topics, and no store.
  if (!config.processRoles.has('broker')) return { problems: [], warnings: [] };
  const { tier, storeKeys, catalogKeys } = readTier(config);
  if (tier instanceof UnusableKeyError) {
    if (config.isSet(URL_KEY)) return { problems: [about(tier.key, tier.message)], warnings: [] };
    const effect =
      'This broker has no tiered storage: it does not serve topics with remote.storage.enable=true, and leaves their ' +
      'files unchanged';
    return { problems: [], warnings: [about(tier.key, `${tier.message}. ${effect}`)] };
  }
  const unasked = [...storeKeys.unasked(UNUSED_STORE_KEYS), ...catalogKeys.unasked(UNUSED_CATALOG_KEYS)];
  const warnings = unasked.map(({ key, reason }) => ignoredKey(key, config.unchecked.source(key), reason));
  if (tier.store.kind === 's3' && tier.store.credentials.kind === 'missing') {
    warnings.push(about(ENABLE, `the store has no credentials: ${tier.store.credentials.problem}`));
  }
  for (const variable of tier.store.kind === 's3' ? tier.store.proxies.unusable : []) {
    warnings.push(
      about(ENABLE, `the store ignores ${variable}, which is not a URL that begins with http:// or https://`),
    );
  }
  return { problems: [], warnings };
}

function readTier(config: KafkaConfig) {
  const storeKeys = new PrefixedKeys(config, config.string(PREFIX_KEYS[0]), STORE_KEYS);
  const catalogKeys = new PrefixedKeys(config, config.string(PREFIX_KEYS[1]), CATALOG_KEYS);
  let tier: TierConfig | UnusableKeyError;
  try {
    checkCatalog(config, catalogKeys);
    tier = chosenTier(config, storeKeys);
  } catch (error) {
    if (!(error instanceof UnusableKeyError)) throw error;
    tier = error;
  }
  return { tier, storeKeys, catalogKeys };
}

function chosenTier(config: KafkaConfig, keys: StoreKeys): TierConfig {
  const url = config.optionalString(URL_KEY);
  const className = config.optionalString(STORE_CLASS);
  if (url !== null && className !== null) {
    throw new UnusableKeyError(
      URL_KEY,
      `must not be given together with ${STORE_CLASS}: both choose the store`,
    );
  }
  if (url !== null) return { ...placeAt(url, config, keys), layout: aivenLayoutOf(keys) };
  if (className === AIVEN) return { layout: aivenLayoutOf(keys), ...aivenPlaceOf(config, keys) };
  if (className === LOCAL_TIERED_STORAGE) {
    const store = directoryAt(keys.requiredString('dir'), keys.fullName('dir'), config);
    return { store, keyPrefix: 'kafka-tiered-storage/', layout: { kind: 'local-tiered-storage' } };
  }
  if (className === null) {
    throw new UnusableKeyError(
      ENABLE,
      `needs a store: set ${URL_KEY} to s3://bucket/prefix or to a directory`,
    );
  }
  throw new UnusableKeyError(
    STORE_CLASS,
    `${className} is not supported: classes for the Java virtual machine cannot be loaded. The objects of ${AIVEN} ` +
      `and of ${LOCAL_TIERED_STORAGE} can be used`,
  );
}

function placeAt(url: string, config: KafkaConfig, keys: StoreKeys): Place {
  const [, scheme, rest = ''] = /^([a-z][a-z\d+]+):(.*)$/is.exec(url) ?? [];
  const path = scheme === undefined ? url : pathOfUrl(url);
  if (path !== undefined) return { store: directoryAt(path, URL_KEY, config), keyPrefix: '' };
  const [bucket = '', ...folders] = rest.slice(2).replace(/\/+$/, '').split('/');
  if (!url.startsWith('s3://') || !bucketName.accepts(bucket) || /[?#]/.test(rest)) {
    const endpoint = keys.fullName('storage.s3.endpoint.url');
    throw new UnusableKeyError(
      URL_KEY,
      `must be s3://bucket, s3://bucket/prefix or a directory. The address of the bucket's server goes into ${endpoint}`,
    );
  }
  const keyPrefix = checkedPrefix(folders.map(folder => `${folder}/`).join(''), URL_KEY);
  return { store: s3ConfigOf(config, keys, bucket), keyPrefix };
}

/** Returns `undefined` for all but a valid `file:` URL. */
function pathOfUrl(url: string): string | undefined {
  try {
    return fileURLToPath(url);
  } catch {
    return undefined;
  }
}

function aivenPlaceOf(config: KafkaConfig, keys: StoreKeys): Place {
  const backend = keys.requiredString('storage.backend.class');
  const keyPrefix = checkedPrefix(keys.requiredString('key.prefix'), keys.fullName('key.prefix'));
  if (backend === AIVEN_S3) {
    const bucket = keys.requiredString('storage.s3.bucket.name');
    return { store: s3ConfigOf(config, keys, bucket, DEFAULT_PROVIDER), keyPrefix };
  }
  if (backend === AIVEN_DIRECTORY) {
    const root = keys.requiredString('storage.root');
    return { store: directoryAt(root, keys.fullName('storage.root'), config), keyPrefix };
  }
  throw keys.unusable(
    'storage.backend.class',
    `${backend} is not supported; it can be ${AIVEN_S3} or ${AIVEN_DIRECTORY}`,
  );
}

function aivenLayoutOf(keys: StoreKeys): TierConfig['layout'] {
  if (keys.boolean('encryption.enabled')) {
    throw keys.unusable('encryption.enabled', "the encryption of Aiven's plug-in is not supported");
  }
  const format = keys.requiredString('segment.format');
  if (format.toLowerCase() !== 'kafka') {
    throw keys.unusable('segment.format', `${format} is not supported; it must be kafka`);
  }
  return { kind: 'aiven', chunkBytes: keys.number('chunk.size')! };
}

/** URLs and file systems give the folders `.` and `..` another meaning than object stores do. */
function checkedPrefix(prefix: string, key: string): string {
  if (/(^|\/)\.\.?\//.test(prefix)) throw new UnusableKeyError(key, 'must not have . or .. between slashes');
  return prefix;
}

function directoryAt(path: string, key: string, config: KafkaConfig): TierConfig['store'] {
  const root = config.absolutePath(path);
  const holder = [...config.logDirs, config.metadataLogDir].find(each =>
    join(root, '/').startsWith(join(each, '/')),
  );
  if (holder !== undefined) {
    throw new UnusableKeyError(
      key,
      `must lie outside of the log directory ${holder}, which holds only partitions`,
    );
  }
  return { kind: 'directory', root };
}

/** The controller reads these keys when it creates `__remote_log_metadata`: see `internal-topics`. */
function checkCatalog(config: KafkaConfig, keys: PrefixedKeys<(typeof CATALOG_KEYS)[number]>): void {
  const className = config.string(CATALOG_CLASS);
  if (className !== TOPIC_BASED_CATALOG) {
    throw new UnusableKeyError(
      CATALOG_CLASS,
      `${className} is not supported; it must be ${TOPIC_BASED_CATALOG}`,
    );
  }
  for (const { name } of CATALOG_KEYS) keys.number(name);
}

/** The directory of a broker's store; `undefined` for a bucket, and without a store. */
export function storeDirectoryOf(config: KafkaConfig): string | undefined {
  const store = config.processRoles.has('broker') ? tierConfigOf(config)?.store : undefined;
  return store?.kind === 'directory' ? store.root : undefined;
}

/** The place of a broker's store, as `remote.log.storage.url` would name it; `undefined` without a store. */
export function storeNameOf(config: KafkaConfig): string | undefined {
  const tier = config.processRoles.has('broker') ? tierConfigOf(config) : undefined;
  if (tier === undefined) return undefined;
  const { store, keyPrefix } = tier;
  return (store.kind === 'directory' ? store.root : `s3://${store.bucket}`) + (keyPrefix && `/${keyPrefix}`);
}
