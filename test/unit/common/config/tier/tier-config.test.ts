import { describe, expect, test } from 'vitest';
import { tierConfigOf, whyNoTier } from '../../../../../src/common/config/tier/tier-config.ts';
import { logConfigOf, validateTopicConfigs } from '../../../../../src/common/config/topic/topic-config.ts';
import { describeBrokerConfigs } from '../../../../../src/broker/controller/configs/config-describer.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { MINIMAL_LINES, machineWith, readConfig } from '../../../../support/config/config-of-text.ts';

const ON = 'remote.log.storage.system.enable=true\n';
const DIRECTORY = `${ON}remote.log.storage.url=/mnt/tier\n`;
const KEYS =
  'rsm.config.storage.aws.access.key.id=hidden-id\nrsm.config.storage.aws.secret.access.key=hidden-secret\n';
const AIVEN = `${ON}remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager\n`;
const BACKEND = 'rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.';
const AIVEN_S3 = `${AIVEN}${BACKEND}s3.S3Storage\nrsm.config.storage.s3.bucket.name=logs\n${KEYS}`;

function read(lines: string, variables: Record<string, string> = {}) {
  const result = readConfig(MINIMAL_LINES + lines, machineWith({}, variables));
  return { ...result, tier: result.config && tierConfigOf(result.config) };
}

describe('remote.log.storage.url', () => {
  test.each([
    ['/mnt/tier', '/mnt/tier'],
    ['tier/', '/srv/tier'],
    ['file:///mnt/my%20tier', '/mnt/my tier'],
  ])('%s is a directory', (url, root) => {
    const { tier, warningLines } = read(`${ON}remote.log.storage.url=${url}`);
    expect([tier?.store, tier?.keyPrefix, warningLines]).toEqual([{ kind: 'directory', root }, '', []]);
  });

  test.each([
    ['s3://logs', '', { AWS_REGION: 'eu-west-1' }, 'https://logs.s3.eu-west-1.amazonaws.com', ''],
    ['s3://my.logs/a/b/', '', {}, 'https://s3.us-east-1.amazonaws.com/my.logs', 'a/b/'],
    ['s3://logs/a', '', { AWS_ENDPOINT_URL: 'http://store.test:9000/' }, 'http://store.test:9000/logs', 'a/'],
    [
      's3://logs',
      'rsm.config.storage.s3.endpoint.url=https://store.test\nrsm.config.storage.s3.path.style.access.enabled=false',
      { AWS_ENDPOINT_URL: 'http://other.test' },
      'https://logs.store.test',
      '',
    ],
  ])('%s is a bucket', (url, lines, variables, bucketUrl, keyPrefix) => {
    const { tier, warningLines } = read(`${ON}${KEYS}remote.log.storage.url=${url}\n${lines}`, variables);
    expect(tier).toMatchObject({ store: { kind: 's3', bucketUrl }, keyPrefix, layout: { kind: 'aiven' } });
    expect(warningLines).toEqual([]);
  });

  test.each([
    ['https://store.test/logs', 'goes into rsm.config.storage.s3.endpoint.url'],
    ['gs://logs', 'must be s3://bucket'],
    ['s3:/logs', 'must be s3://bucket'],
    ['s3://', 'must be s3://bucket'],
    ['file:///a%ff', 'must be s3://bucket'],
    ['s3://id:hidden-secret@logs', 'must be s3://bucket'],
    ['s3://logs/a/../b', 'must not have . or ..'],
    ['/data/tier\nlog.dirs=/data', 'outside of the log directory /data'],
    ['/a\nremote.log.storage.manager.class.name=a.B', 'both choose the store'],
    ['s3://logs\nrsm.config.storage.s3.endpoint.url=store.test', "endpoint.url: 'store.test' must be a URL"],
    ['s3://logs\nrsm.config.storage.aws.access.key.id=hidden-id', 'secret.access.key: is missing'],
    [`s3://logs\n${KEYS}rsm.config.storage.aws.credentials.file=f`, 'only one of these'],
    [`s3://logs\n${KEYS}rsm.config.storage.aws.session.token=\${env:NONE}`, 'cannot be resolved'],
    ['/a\nrlmm.config.remote.log.metadata.topic.min.isr=0', 'must be at least 1'],
  ])('%j does not start', (url, expected) => {
    const { errorLines } = read(`${ON}remote.log.storage.url=${url}`);
    expect(errorLines).toEqual([expect.stringContaining(expected)]);
    expect(errorLines[0]).not.toContain('hidden-');
  });

  test.each([
    ['remote.log.storage.url=/a', 'has no effect: remote.log.storage.system.enable is false'],
    [`${ON}remote.log.storage.url=s3://logs`, 'the store has no credentials'],
    [`${DIRECTORY}rsm.config.storage.s3.region=a`, 'the chosen store does not use it'],
    [`${DIRECTORY}rsm.config.chunk.sise=1`, 'the nearest known one is rsm.config.chunk.size'],
    [
      `${DIRECTORY}rlmm.config.remote.log.metadata.topic.min.irs=1`,
      'is rlmm.config.remote.log.metadata.topic.min.isr',
    ],
  ])('%j starts with a warning', (lines, expected) => {
    expect(read(lines)).toMatchObject({ errorLines: [], warningLines: [expect.stringContaining(expected)] });
  });

  test('is needed by a backup, and not by a controller', () => {
    expect(read('backup.key.file=key').errorLines).toEqual([
      expect.stringContaining('needs the store of the tier'),
    ]);
    const controller = read(`${ON}process.roles=controller\nlisteners=CONTROLLER://:9093`);
    expect(controller.warningLines.join()).not.toContain('remote');
    expect(
      validateTopicConfigs(new Map([['remote.storage.enable', 'true']]), controller.config),
    ).toBeUndefined();
  });
});

describe('a file of Apache Kafka', () => {
  test("with Aiven's plug-in works, and names the keys without effect", () => {
    const { tier, warningLines } = read(
      `${AIVEN_S3}rsm.config.storage.s3.region=eu-north-1\nrsm.config.key.prefix=prod-\nrsm.config.chunk.size=1000\n` +
        'rsm.config.compression.enabled=true\nrsm.config.fetch.chunk.cache.size=1\nrsm.config.key.prefix.mask=false',
    );
    expect(tier).toMatchObject({
      store: { bucketUrl: 'https://logs.s3.eu-north-1.amazonaws.com', credentials: { kind: 'keys' } },
      keyPrefix: 'prod-',
      layout: { kind: 'aiven', chunkBytes: 1000 },
    });
    expect(warningLines).toEqual([
      expect.stringContaining('compression.enabled: has no effect: compressed segments are read'),
      expect.stringContaining('cache.size: has no effect: the broker has its own caches'),
    ]);
  });

  test('with a directory works, under any prefix of keys', () => {
    const aiven = read(`${AIVEN}${BACKEND}filesystem.FileSystemStorage\nrsm.config.storage.root=/a`);
    expect(aiven.tier).toMatchObject({ store: { root: '/a' }, layout: { kind: 'aiven' } });
    const local = read(
      `${ON}remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage\n` +
        'remote.log.storage.manager.impl.prefix=my.store.\nmy.store.dir=/b',
    );
    expect(local.tier).toMatchObject({ store: { root: '/b' }, keyPrefix: 'kafka-tiered-storage/' });
    expect([...aiven.warningLines, ...local.warningLines]).toEqual([]);
  });

  test.each([
    [ON, 'needs a store'],
    [`${ON}remote.log.storage.manager.class.name=com.example.Store`, 'com.example.Store is not supported'],
    [`${AIVEN}${BACKEND}gcs.GcsStorage`, 'GcsStorage is not supported'],
    [`${AIVEN}${BACKEND}azure.AzureBlobStorage`, 'AzureBlobStorage is not supported'],
    [`${AIVEN_S3}rsm.config.encryption.enabled=true`, "the encryption of Aiven's plug-in is not supported"],
    [`${AIVEN_S3}rsm.config.segment.format=iceberg`, 'iceberg is not supported'],
    [`${AIVEN_S3}rsm.config.chunk.size=4MB`, 'must be a whole number'],
    [`${AIVEN_S3}rsm.config.storage.s3.storage.class=GLACIER`, "'GLACIER' must be one of"],
    [
      `${AIVEN_S3}remote.log.metadata.manager.class.name=com.example.Catalog`,
      'com.example.Catalog is not supported',
    ],
    [
      `${AIVEN_S3.replace(KEYS, '')}rsm.config.storage.aws.credentials.provider.class=a.B`,
      'a.B is not supported',
    ],
  ])(
    'without a usable store starts, says why, and deletes nothing of a tiered topic (%#)',
    (lines, expected) => {
      const { config, tier, warningLines } = read(lines);
      expect([tier, whyNoTier(config!)]).toEqual([undefined, expect.stringContaining(expected)]);
      expect(warningLines).toEqual([expect.stringMatching(`${expected}.*leaves their files unchanged`)]);
      const tiered = new Map([['remote.storage.enable', 'true']]);
      expect(logConfigOf(config!, tiered)).toMatchObject({ retentionMs: -1, localRetentionMs: -1 });
      expect(validateTopicConfigs(tiered, config)).toContain(expected);
    },
  );
});

test('the settings of a bucket come from their keys', () => {
  const values: Record<string, string> = {
    'storage.s3.region': 'a',
    'storage.s3.endpoint.url': 'http://a.test',
    'storage.s3.path.style.access.enabled': 'true',
    'storage.s3.ca.file': 'a',
    'storage.s3.storage.class': 'GLACIER_IR',
    'storage.s3.multipart.upload.part.size': '6000000',
    'storage.s3.api.call.attempt.timeout': '1',
    'storage.s3.api.call.timeout': '2',
    'storage.aws.session.token': 't',
  };
  const given = Object.entries(values).map(([name, value]) => `rsm.config.${name}=${value}\n`);
  const { tier, warningLines } = read(AIVEN_S3 + given.join(''));
  expect(warningLines).toEqual([]);
  expect(tier?.store).toEqual({
    kind: 's3',
    bucket: 'logs',
    region: 'a',
    bucketUrl: 'http://a.test/logs',
    credentials: expect.objectContaining({
      credentials: { accessKeyId: 'hidden-id', secretAccessKey: 'hidden-secret', sessionToken: 't' },
    }),
    caPath: '/srv/a',
    proxies: { exceptions: [], unusable: [] },
    storageClass: 'GLACIER_IR',
    partBytes: 6000000,
    attemptTimeoutMs: 1,
    callTimeoutMs: 2,
  });
});

test('clients see no secret of the store, and cannot redirect it with a dynamic value', () => {
  const config = read(`${AIVEN_S3}backup.key=hidden-backup-key`).config!;
  expect(JSON.stringify(describeBrokerConfigs(config))).not.toContain('hidden-');
  const changed = config.withDynamic(
    new Map([['rsm.config.storage.s3.endpoint.url', 'http://other.test']]),
    new Map(),
  );
  expect(tierConfigOf(changed)).toEqual(tierConfigOf(config));
});

describe('a tiered topic', () => {
  const broker = brokerConfig(DIRECTORY);
  const valuesOf = (text: string) =>
    new Map(
      `remote.storage.enable=true ${text}`
        .trim()
        .split(' ')
        .map(pair => pair.split('=') as [string, string]),
    );

  test.each([
    ['cleanup.policy=compact,delete', 'cleanup.policy=compact'],
    [
      'retention.ms=10 local.retention.ms=11',
      'local.retention.ms, 11, must not be more than retention.ms, 10',
    ],
    ['local.retention.ms=-1', '-1 (no limit), must not be more than retention.ms, 604800000'],
    ['retention.bytes=10 local.retention.bytes=11', 'must not be more than retention.bytes'],
    ['remote.log.copy.disable=true local.retention.ms=5', 'must be -2 or equal to retention.ms'],
    ['remote.log.copy.disable=true local.retention.bytes=5', 'must be -2 or equal to retention.bytes'],
    ['local.retention.ms=5 remote.copy.lag.ms=6', 'remote.copy.lag.ms, 6, must not be more'],
    ['retention.bytes=5 remote.copy.lag.bytes=6', 'remote.copy.lag.bytes, 6, must not be more'],
  ])('must not have %s', (text, expected) => {
    expect(validateTopicConfigs(valuesOf(text), broker)).toContain(expected);
    expect(validateTopicConfigs(valuesOf(text), broker, valuesOf(''))).toContain(expected);
    expect(validateTopicConfigs(valuesOf(`${text} segment.ms=5`), broker, valuesOf(text))).toBeUndefined();
  });

  test.each([
    'retention.ms=-1 local.retention.ms=-1',
    'retention.ms=10 local.retention.ms=10 remote.log.copy.disable=true',
    'local.retention.bytes=5 remote.copy.lag.bytes=5 remote.copy.lag.ms=-1',
  ])('may have %s', text => {
    expect(validateTopicConfigs(valuesOf(text), broker)).toBeUndefined();
  });

  test('needs the switch of the node, unless it is tiered already', () => {
    expect(validateTopicConfigs(valuesOf(''), brokerConfig())).toContain(
      'remote.log.storage.system.enable is false',
    );
    expect(validateTopicConfigs(valuesOf('retention.ms=5'), brokerConfig(), valuesOf(''))).toBeUndefined();
  });

  test('expires on a broker with a tier, unless one of its values cannot be read', () => {
    const values = valuesOf('retention.ms=10 local.retention.ms=5');
    expect(logConfigOf(broker, values)).toMatchObject({ retentionMs: 10, localRetentionMs: 5 });
    expect(logConfigOf(broker, values.set('local.retention.bytes', 'x'))).toMatchObject({
      retentionMs: -1,
      localRetentionMs: -1,
    });
  });
});
