import { boolean, int, long, noEffect, password, short, string } from './key-definition.ts';
import { atLeast, between, nonEmpty, oneOf, type Validator } from './validators.ts';

/*
 * The keys that Apache Kafka passes to its plug-ins for tiered storage, without their prefixes. They are not among the
 * broker's own keys: the prefixes can be changed, and a wrong value must not keep a broker from serving other topics.
 */

const MIB = 1024 * 1024;

export const httpUrl: Validator = {
  allowed: 'a URL that begins with https:// or http://, without a user name or a query',
  accepts: value => /^https?:\/\/[^@?#]+$/i.test(value as string) && URL.canParse(value as string),
};

export const bucketName: Validator = {
  allowed: 'the name of a bucket, without s3:// or a slash',
  accepts: value => /^[a-z\d][\w.-]{1,254}$/i.test(value as string),
};

export const regionName: Validator = {
  allowed: 'a region such as eu-central-1',
  accepts: value => /^[\w-]{1,64}$/.test(value as string),
};

/** The storage classes of S3 whose objects can be read at once. */
const STORAGE_CLASSES = [
  ...['STANDARD', 'REDUCED_REDUNDANCY', 'STANDARD_IA', 'ONEZONE_IA', 'INTELLIGENT_TIERING', 'GLACIER_IR'],
  ...['OUTPOSTS', 'SNOW', 'FSX_OPENZFS', 'FSX_ONTAP'],
];

const WRITTEN_PLAIN = {
  status: noEffect('compressed segments are read, and new ones are stored as they are'),
};
const ALWAYS_CHECKSUMS = { status: noEffect('every upload has a checksum') };

/** The keys after `rsm.config.`: those of Aiven's plug-in and of LocalTieredStorage, and two of our own. */
export const STORE_KEYS = [
  string(
    'storage.backend.class',
    null,
    'HIGH',
    "The store of Aiven's plug-in: S3Storage or FileSystemStorage.",
  ),
  string('storage.root', null, 'HIGH', 'The directory of FileSystemStorage.', { check: nonEmpty }),
  string('dir', null, 'HIGH', 'The directory of LocalTieredStorage.', { check: nonEmpty }),
  string('key.prefix', '', 'MEDIUM', 'The text before the key of every object.'),
  int(
    'chunk.size',
    4 * MIB,
    'LOW',
    "The size in bytes of the pieces in which Aiven's plug-in reads a segment.",
    { check: between(1, 1073741823) },
  ),
  string('storage.s3.bucket.name', null, 'HIGH', 'The bucket of S3Storage.', { check: bucketName }),
  string(
    'storage.s3.region',
    null,
    'HIGH',
    "The bucket's region. The default is AWS_REGION, or else us-east-1.",
    { check: regionName },
  ),
  string(
    'storage.s3.endpoint.url',
    null,
    'HIGH',
    "The address of a store other than Amazon's. The default is AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL.",
    { check: httpUrl },
  ),
  boolean(
    'storage.s3.path.style.access.enabled',
    null,
    'MEDIUM',
    "Whether the bucket's name goes into the path instead of the host name. By default it does if an " +
      'endpoint is set or the name has a dot.',
  ),
  string(
    'storage.s3.ca.file',
    null,
    'MEDIUM',
    "A PEM file with the authorities of the store's certificate. The default is AWS_CA_BUNDLE, or else the " +
      'public authorities. Only Odradek has this key.',
    { check: nonEmpty },
  ),
  string(
    'storage.s3.storage.class',
    'STANDARD',
    'LOW',
    "The storage class of new segments. The backup's objects do not get it.",
    { check: oneOf(...STORAGE_CLASSES) },
  ),
  int(
    'storage.s3.multipart.upload.part.size',
    8 * MIB,
    'LOW',
    'The size in bytes of the parts of an upload. A broker holds up to five parts in memory.',
    { check: atLeast(5 * MIB) },
  ),
  long(
    'storage.s3.api.call.attempt.timeout',
    null,
    'LOW',
    'The time limit in ms of one attempt of a request. Without it, an attempt ends when it makes no progress ' +
      'for 10 s, or somewhat longer in an upload.',
    { check: atLeast(1) },
  ),
  long(
    'storage.s3.api.call.timeout',
    null,
    'LOW',
    'The time limit in ms of all four attempts of a request.',
    { check: atLeast(1) },
  ),
  password('storage.aws.access.key.id', null, 'HIGH', 'The id of the access key.', { check: nonEmpty }),
  password('storage.aws.secret.access.key', null, 'HIGH', 'The secret of the access key.', {
    check: nonEmpty,
  }),
  password('storage.aws.session.token', null, 'LOW', 'The token of a temporary access key.', {
    check: nonEmpty,
  }),
  string(
    'storage.aws.credentials.file',
    null,
    'MEDIUM',
    'A properties file with aws.access.key.id, aws.secret.access.key and aws.session.token. It is read again every 10 s.',
    { check: nonEmpty },
  ),
  string(
    'storage.aws.credentials.provider.class',
    null,
    'MEDIUM',
    "The source of credentials, with or without its Java package: EnvironmentVariableCredentialsProvider (the default with remote.log.storage.url), DefaultCredentialsProvider (Amazon's chain, the default with Aiven's class), WebIdentityTokenFileCredentialsProvider, ProfileCredentialsProvider, ContainerCredentialsProvider or InstanceProfileCredentialsProvider.",
  ),
  string(
    'storage.aws.credentials.endpoint.url',
    null,
    'LOW',
    "The address at which the source of credentials asks for them, if it is not Amazon's. Only Odradek has this key.",
    { check: httpUrl },
  ),
  boolean('encryption.enabled', false, 'LOW', "Whether Aiven's plug-in encrypts objects. It must be false."),
  string('segment.format', 'kafka', 'LOW', "The format of the objects of Aiven's plug-in. It must be kafka."),
  boolean('compression.enabled', false, 'LOW', 'Whether segments are compressed.', WRITTEN_PLAIN),
  boolean(
    'compression.heuristic.enabled',
    false,
    'LOW',
    'Whether only segments with uncompressed batches are compressed.',
    WRITTEN_PLAIN,
  ),
  string(
    'custom.metadata.fields.include',
    '',
    'LOW',
    'The fields that are added to the metadata of a segment.',
    { status: noEffect('such fields are read, and new segments get none') },
  ),
  boolean('key.prefix.mask', false, 'LOW', 'Whether the log hides the prefix of keys.', {
    status: noEffect('messages name objects by their whole keys'),
  }),
  int(
    'upload.rate.limit.bytes.per.second',
    null,
    'LOW',
    'The limit on uploads to the store, in bytes per second.',
    { status: noEffect('the limit is remote.log.manager.copy.max.bytes.per.second') },
  ),
  boolean(
    'storage.aws.certificate.check.enabled',
    true,
    'LOW',
    "Whether the store's certificate is checked.",
    {
      status: noEffect('certificates are always checked; storage.s3.ca.file names an authority of your own'),
    },
  ),
  boolean(
    'storage.aws.checksum.check.enabled',
    false,
    'LOW',
    'Whether uploads have checksums.',
    ALWAYS_CHECKSUMS,
  ),
  boolean(
    'storage.s3.legacy.md5.plugin.enabled',
    false,
    'LOW',
    'Whether checksums are MD5.',
    ALWAYS_CHECKSUMS,
  ),
  boolean('storage.overwrite.enabled', false, 'LOW', 'Whether files may be replaced.', {
    status: noEffect('each upload of a segment has a new name'),
  }),
] as const;

export type StoreKey = (typeof STORE_KEYS)[number];

/** The beginnings of further keys after `rsm.config.`, each with the reason why they have no effect. */
export const UNUSED_STORE_KEYS: ReadonlyMap<string, string> = new Map([
  ['fetch.', 'the broker has its own caches, and reads ahead by itself'],
  ['metrics.', 'metrics are published by metrics.listener'],
  ['encryption.', "the encryption of Aiven's plug-in is not supported"],
  ['iceberg.', 'segments are not stored as Iceberg tables'],
  ['structure.provider.', 'segments are not stored as Iceberg tables'],
  ['storage.gcs.', 'GcsStorage is not supported'],
  ['storage.azure.', 'AzureBlobStorage is not supported'],
]);

/** The keys after `rlmm.config.`. */
export const CATALOG_KEYS = [
  int(
    'remote.log.metadata.topic.num.partitions',
    50,
    'LOW',
    'The number of partitions of __remote_log_metadata.',
    { check: atLeast(1) },
  ),
  short(
    'remote.log.metadata.topic.replication.factor',
    null,
    'LOW',
    'The number of replicas of __remote_log_metadata. The default is one for each broker, up to 3.',
    { check: atLeast(1) },
  ),
  short(
    'remote.log.metadata.topic.min.isr',
    2,
    'LOW',
    'The min.insync.replicas of __remote_log_metadata, if it has that many replicas.',
    { check: atLeast(1) },
  ),
  long(
    'remote.log.metadata.topic.retention.ms',
    -1,
    'LOW',
    'The retention.ms of __remote_log_metadata. It must be longer than that of every tiered topic.',
    { check: atLeast(-1) },
  ),
] as const;

const OWN_CLIENT = 'brokers reach the topic as they reach each other';

/** The beginnings of further keys after `rlmm.config.`, each with the reason why they have no effect. */
export const UNUSED_CATALOG_KEYS: ReadonlyMap<string, string> = new Map([
  ['remote.log.metadata.common.client.', OWN_CLIENT],
  ['remote.log.metadata.producer.', OWN_CLIENT],
  ['remote.log.metadata.consumer.', OWN_CLIENT],
  ['remote.log.metadata.admin.', OWN_CLIENT],
  ['remote.log.metadata.consume.', 'a write of metadata waits until the broker has read it back'],
  ['remote.log.metadata.initialization.', 'the broker tries again until the topic can be read'],
]);
