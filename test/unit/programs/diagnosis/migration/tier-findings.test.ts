import { expect, test } from 'vitest';
import { loadKafkaConfig } from '../../../../../src/common/config/loader/config-loader.ts';
import { tierFindings } from '../../../../../src/programs/diagnosis/migration/tier-findings.ts';

const AIVEN = {
  'remote.log.storage.system.enable': 'true',
  'remote.log.storage.manager.class.name': 'io.aiven.kafka.tieredstorage.RemoteStorageManager',
  'rsm.config.storage.backend.class': 'io.aiven.kafka.tieredstorage.storage.s3.S3Storage',
  'rsm.config.storage.s3.bucket.name': 'archive',
  'rsm.config.storage.s3.endpoint.url': 'http://127.0.0.1:9',
};
const KEYS = {
  'rsm.config.storage.aws.access.key.id': 'id',
  'rsm.config.storage.aws.secret.access.key': 'secret',
};

function configOf(properties: Record<string, string>) {
  const overrides = Object.entries({
    'process.roles': 'broker',
    'node.id': '1',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': '2@127.0.0.1:9093',
    ...properties,
  });
  return loadKafkaConfig({ file: undefined, overrides, workingDirectory: '/', hostName: 'localhost' }).config;
}

test.each([
  ['a store that Odradek knows', { ...AIVEN, ...KEYS }, 'ok', 'orders'],
  ["Amazon's chain of credentials", AIVEN, 'ok', 'has not connected'],
  [
    'no credentials',
    {
      ...AIVEN,
      'rsm.config.storage.aws.credentials.provider.class': 'EnvironmentVariableCredentialsProvider',
    },
    'blocker',
    'AWS_ACCESS_KEY_ID',
  ],
  [
    'encrypted objects',
    { ...AIVEN, ...KEYS, 'rsm.config.encryption.enabled': 'true' },
    'blocker',
    'encryption',
  ],
  [
    'another plug-in',
    { ...AIVEN, 'remote.log.storage.manager.class.name': 'com.example.Store' },
    'blocker',
    'example',
  ],
  ['no tier', {}, 'blocker', 'remote.log.storage.system.enable is false'],
])('a broker with %s', (_, properties, result, word) => {
  expect(tierFindings(['orders'], configOf(properties))).toMatchObject([
    { result, names: ['orders'], detail: expect.stringContaining(word) },
  ]);
});

test('without a file, tiered topics are a warning, and a cluster without them needs no store', () => {
  expect(tierFindings(['orders'], undefined)).toMatchObject([{ result: 'warning' }]);
  expect(tierFindings([], configOf({}))).toEqual([]);
});
