import { describe, expect, it } from 'vitest';
import {
  decodeBootstrapRecords,
  defaultBootstrapRecords,
} from '../../../../src/broker/metadata/records/bootstrap-metadata.ts';
import { defaultFeatureLevels, SUPPORTED_FEATURES } from '../../../../src/broker/metadata/features.ts';
import {
  METADATA_VERSION_LATEST,
  METADATA_VERSIONS,
  metadataVersionNamed,
  metadataVersionOf,
} from '../../../../src/broker/metadata/metadata-version.ts';

describe('feature levels', () => {
  it('number metadata.version without a gap up to that of Kafka 4.4', () => {
    expect(METADATA_VERSIONS.map(version => version.level)).toEqual(
      Array.from({ length: 27 }, (_, i) => i + 7),
    );
    expect(metadataVersionOf(METADATA_VERSION_LATEST)?.name).toBe('4.4-IV2');
    expect(metadataVersionOf(6)).toBeUndefined();
    expect(metadataVersionOf(34)).toBeUndefined();
  });

  it.each([
    ['4.4-IV2', 33],
    ['4.4', 33],
    ['4.3-IV0', 30],
    ['4.3', 30],
    ['4.0.1', 25],
    ['3.7', 19],
    ['3.3', 7],
    ['2.8', undefined],
    ['', undefined],
  ])('finds %s', (name, level) => {
    expect(metadataVersionNamed(name)?.level).toBe(level);
  });

  it.each<[number, Record<string, number>]>([
    [7, {}],
    [21, {}],
    [22, { 'group.version': 1 }],
    [25, { 'group.version': 1, 'transaction.version': 2 }],
    [26, { 'eligible.leader.replicas.version': 1, 'group.version': 1, 'transaction.version': 2 }],
    [
      30,
      {
        'eligible.leader.replicas.version': 1,
        'group.version': 1,
        'share.version': 1,
        'streams.version': 1,
        'transaction.version': 2,
      },
    ],
    [
      31,
      {
        'eligible.leader.replicas.version': 1,
        'group.version': 1,
        'share.version': 2,
        'streams.version': 1,
        'transaction.version': 2,
      },
    ],
  ])('start a cluster at metadata.version %i as Kafka does', (level, others) => {
    expect(Object.fromEntries(defaultFeatureLevels(level))).toEqual({ 'metadata.version': level, ...others });
  });

  it('are all supported', () => {
    for (const [name, level] of defaultFeatureLevels(METADATA_VERSION_LATEST)) {
      expect(SUPPORTED_FEATURES.get(name)!.max).toBeGreaterThanOrEqual(level);
    }
  });
});

describe('bootstrap.checkpoint', () => {
  it('is refused where it is corrupt', () => {
    const bytes = Buffer.from(KAFKA_FILE, 'hex');
    for (let i = 0; i < bytes.length; i += 7) {
      expect(() => decodeBootstrapRecords(bytes.subarray(0, i))).toThrow(
        expect.objectContaining({ name: 'MalformedError' }),
      );
    }
  });

  it('is read as Apache Kafka 4.3 wrote it', () => {
    expect(decodeBootstrapRecords(Buffer.from(KAFKA_FILE, 'hex'))).toEqual(defaultBootstrapRecords(30));
  });
});

/** Written by the format command of Apache Kafka 4.3.0. */
const KAFKA_FILE =
  '00000000000000000000004700000000023e831116002000000000000001a1fcdd6ddc000001a1fcdd6ddcffffffffff' +
  'ffffffffffffffffff000000012a0000000800000003160000000000000000000000000000000000000001000000f100' +
  '00000002c9e7b9bf000000000005000001a1fcdd6df2000001a1fcdd6df2ffffffffffffffffffffffffffff00000006' +
  '3a000000012e010c00116d657461646174612e76657273696f6e001e00005a000002014e010c0021656c696769626c65' +
  '2e6c65616465722e7265706c696361732e76657273696f6e00010000340000040128010c000e67726f75702e76657273' +
  '696f6e00010000340000060128010c000e73686172652e76657273696f6e0001000038000008012c010c001073747265' +
  '616d732e76657273696f6e000100004000000a0134010c00147472616e73616374696f6e2e76657273696f6e00020000' +
  '00000000000000070000003f0000000002bc0b1740002000000000000001a1fcdd6df3000001a1fcdd6df3ffffffffff' +
  'ffffffffffffffffff000000011a00000008000000040600000000';
