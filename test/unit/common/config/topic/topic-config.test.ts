import { describe, expect, test } from 'vitest';
import { allowsCompaction, type LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import type { KafkaConfig } from '../../../../../src/common/config/kafka-config.ts';
import {
  logConfigOf,
  topicDefaultText,
  validateTopicConfig,
  validateTopicConfigs,
} from '../../../../../src/common/config/topic/topic-config.ts';
import { TOPIC_KEYS } from '../../../../../src/common/config/keys/topic-keys.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';

function defaultLogConfig(changes: Partial<LogConfig> = {}): LogConfig {
  return { ...logConfigOf(brokerConfig(), new Map()), ...changes };
}

describe('the configuration of a log', () => {
  test('is that of Kafka by default', () => {
    expect(defaultLogConfig()).toMatchObject({
      segmentBytes: 1073741824,
      segmentMs: 604800000,
      segmentJitterMs: 0,
      maxIndexSize: 10485760,
      flushMessages: 2 ** 63,
      flushMs: 2 ** 63,
      retentionBytes: -1,
      retentionMs: 604800000,
      localRetentionBytes: -2,
      localRetentionMs: -2,
      remoteStorageEnable: false,
      remoteCopyDisable: false,
      remoteDeleteOnDisable: false,
      remoteCopyLagMs: 0,
      remoteCopyLagBytes: -1,
      maxMessageBytes: 1048588,
      maxDecompressedMessageBytes: 2147483639,
      indexIntervalBytes: 4096,
      fileDeleteDelayMs: 60000,
      deleteRetentionMs: 86400000,
      minCompactionLagMs: 0,
      maxCompactionLagMs: 2 ** 63,
      minCleanableDirtyRatio: 0.5,
      cleanupPolicy: new Set(['delete']),
      uncleanLeaderElection: false,
      minInsyncReplicas: 1,
      compressionType: 'producer',
      compressionGzipLevel: -1,
      compressionLz4Level: 9,
      compressionZstdLevel: 3,
      preallocate: false,
      messageTimestampType: 'CreateTime',
      messageTimestampBeforeMaxMs: 2 ** 63,
      messageTimestampAfterMaxMs: 3600000,
      leaderReplicationThrottledReplicas: [],
      followerReplicationThrottledReplicas: [],
      durability: 'fsync',
      compressedBatchValidation: 'full',
      maxDecompressedBatchBytes: 134217728,
      unreadableKeys: [],
    });
  });

  test('has a value in every field', () => {
    expect(Object.entries(defaultLogConfig()).filter(([, value]) => value == null)).toEqual([]);
  });

  // Appends read these objects, and an engine reads them fastest if all have one shape.
  test('has the same fields in the same order, whatever the topic sets', () => {
    const broker = brokerConfig();
    const settings = [{ 'retention.ms': 'x' }, { 'internal.segment.bytes': '99' }, { 'flush.ms': '1' }];
    const fieldsOf = (own: object) => Object.keys(logConfigOf(broker, new Map(Object.entries(own))));
    expect(settings.map(fieldsOf)).toEqual(settings.map(() => fieldsOf({})));
  });

  test('comes from the broker where the topic says nothing', () => {
    const config = brokerConfig(
      'log.retention.minutes=1\nlog.roll.hours=2\nlog.flush.scheduler.interval.ms=7\ncompression.type=lz4\n',
    );
    expect(logConfigOf(config, new Map([['compression.type', 'zstd']]))).toEqual(
      defaultLogConfig({
        retentionMs: 60_000,
        isRetentionSet: true,
        segmentMs: 7_200_000,
        flushMs: 7,
        compressionType: 'zstd',
      }),
    );
  });

  test('takes all that a topic says', () => {
    const config = logConfigOf(
      brokerConfig('log.durability=fsync\n'),
      new Map([
        ['cleanup.policy', 'compact, delete'],
        ['segment.bytes', '1048576'],
        ['retention.ms', '-1'],
        ['min.insync.replicas', '2'],
        ['preallocate', 'TRUE'],
        ['message.timestamp.type', 'LogAppendTime'],
        ['min.cleanable.dirty.ratio', '0.25'],
        ['internal.segment.bytes', '4096'],
      ]),
    );
    expect(config).toEqual(
      defaultLogConfig({
        cleanupPolicy: new Set(['compact', 'delete']),
        segmentBytes: 4096,
        retentionMs: -1,
        isRetentionSet: true,
        minInsyncReplicas: 2,
        preallocate: true,
        messageTimestampType: 'LogAppendTime',
        minCleanableDirtyRatio: 0.25,
        durability: 'fsync',
      }),
    );
  });
});

describe('a value that is stored for a topic', () => {
  test.each([
    ['cleanup.policy', 'compact,compact', { cleanupPolicy: new Set(['compact']) }],
    ['cleanup.policy', ' delete , compact,delete', { cleanupPolicy: new Set(['compact', 'delete']) }],
    ['segment.bytes', '14', { segmentBytes: 14 }],
    ['segment.index.bytes', '0', { maxIndexSize: 0 }],
    ['flush.messages', '0', { flushMessages: 1 }],
    ['min.cleanable.dirty.ratio', '0.25d', { minCleanableDirtyRatio: 0.25 }],
    ['leader.replication.throttled.replicas', ',0:1', { leaderReplicationThrottledReplicas: ['0:1'] }],
    ['leader.replication.throttled.replicas', '*,0:1', { leaderReplicationThrottledReplicas: ['*'] }],
    ['message.format.version', '2.8-IV1', { retentionMs: 604_800_000 }],
  ])('is read as Apache Kafka reads it: %s=%s', (name, value, expected) => {
    expect(logConfigOf(brokerConfig(), new Map([[name, value]]))).toMatchObject({
      ...expected,
      unreadableKeys: [],
    });
  });

  test.each([
    ['retention.ms', '1d'],
    ['cleanup.policy', 'archive'],
    ['segment.ms', ''],
  ])('keeps all records if it cannot be read: %s=%s', (name, value) => {
    const broker = brokerConfig('log.retention.bytes=9\nlog.cleanup.policy=compact,delete\n');
    const config = logConfigOf(broker, new Map([[name, value]]));
    expect(config).toMatchObject({ retentionMs: -1, retentionBytes: -1, unreadableKeys: [name] });
    expect(allowsCompaction(config)).toBe(false);
  });

  test.each([
    [5_000, 25_000],
    [20_000, 40_000],
    [30_000, 30_000],
    [-1, -1],
  ])('with a delay of 20 s and a default retention of %i ms is kept for %i ms', (inherited, retentionMs) => {
    const broker = brokerConfig(`log.retention.ms=${inherited}\n`);
    expect(logConfigOf(broker, new Map([['delivery.delay.ms', '20000']]))).toMatchObject({ retentionMs });
  });

  test.each(['30s', '', '-1', '1e99'])('delivers no waiting record if delivery.delay.ms is "%s"', value => {
    expect(logConfigOf(brokerConfig(), new Map([['delivery.delay.ms', value]]))).toMatchObject({
      deliveryDelayMs: 365 * 86_400_000,
      messageTimestampType: 'LogAppendTime',
    });
  });
});

describe('checking what a client sets on a topic', () => {
  test.each([
    ['retention.ms', '1000'],
    ['retention.ms', '-1'],
    ['cleanup.policy', 'compact'],
    ['cleanup.policy', 'compact,compact'],
    ['cleanup.policy', ''],
    ['remote.storage.enable', 'false'],
    ['leader.replication.throttled.replicas', '*'],
    ['leader.replication.throttled.replicas', '0:1,1:2'],
    ['segment.bytes', null],
    ['flush.ms', '0'],
  ])('%s=%s is right', (name, value) => {
    expect(validateTopicConfig(name, value)).toBeUndefined();
  });

  test.each([
    ['retention.ms', '-2'],
    ['retention.ms', '1d'],
    ['retention.ms', ''],
    ['cleanup.policy', 'archive'],
    ['segment.bytes', '1000'],
    ['compression.type', 'none'],
    ['min.insync.replicas', '0'],
    ['remote.storage.enable', 'yes'],
    ['leader.replication.throttled.replicas', '0:x'],
    ['preallocate', '1'],
    ['__proto__', '1'],
    ['log.retention.ms', '1'],
  ])('%s=%s is wrong', (name, value) => {
    expect(validateTopicConfig(name, value)).toContain(name);
  });

  test('finds values that contradict each other, with what the broker adds', () => {
    const configs = new Map([
      ['min.compaction.lag.ms', '10'],
      ['max.compaction.lag.ms', '5'],
    ]);
    expect(validateTopicConfigs(configs)).toContain('must not be more than max.compaction.lag.ms, 5');
    configs.delete('max.compaction.lag.ms');
    expect(validateTopicConfigs(configs)).toBeUndefined();
    expect(validateTopicConfigs(configs, brokerConfig('log.cleaner.max.compaction.lag.ms=7\n'))).toContain(
      ', 7',
    );
  });
});

describe('the value of a topic without one of its own', () => {
  test('is a default in the units of the topic', () => {
    const text = (config: KafkaConfig, name: string): string | null =>
      topicDefaultText(config, TOPIC_KEYS.get(name)!);
    expect(text(brokerConfig(), 'retention.ms')).toBe('604800000');
    expect(text(brokerConfig('log.retention.minutes=5\n'), 'retention.ms')).toBe('300000');
    expect(text(brokerConfig('log.retention.hours=-1\n'), 'retention.ms')).toBe('-1');
    expect(text(brokerConfig(), 'flush.ms')).toBe('9223372036854775807');
    expect(text(brokerConfig(), 'internal.segment.bytes')).toBeNull();
  });
});
