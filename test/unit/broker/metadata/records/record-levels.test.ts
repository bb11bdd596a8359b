import { describe, expect, it } from 'vitest';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage, NO_PROVENANCE } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import {
  METADATA_RECORDS,
  type MetadataRecordType,
  metadataRecord,
} from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { METADATA_VERSIONS } from '../../../../../src/broker/metadata/metadata-version.ts';
import { checkRecordLevel, RECORD_LEVELS } from '../../../../../src/broker/metadata/records/record-levels.ts';
import type { Message } from '../../../../../src/common/protocol/schema.ts';
import { sampleRecords } from '../support/sample-records.ts';

/** Records that stay in an image, and so are in its snapshots. */
const LASTING: readonly MetadataRecordType[] = [
  'RegisterBrokerRecord',
  'RegisterControllerRecord',
  'TopicRecord',
  'PartitionRecord',
  'ConfigRecord',
  'ClientQuotaRecord',
  'ProducerIdsRecord',
  'AccessControlEntryRecord',
  'UserScramCredentialRecord',
  'DelegationTokenRecord',
];

describe('the levels of metadata.version at which records are written', () => {
  it('are known of every version of every record', () => {
    const known = Object.entries(RECORD_LEVELS).map(([type, levels]) => [type, levels.length]);
    const defined = Object.entries<Message>(METADATA_RECORDS).map(([type, each]) => [
      type,
      each.maxVersion + 1,
    ]);
    expect(known.sort()).toEqual(defined.sort());
    for (const levels of Object.values(RECORD_LEVELS))
      expect(levels).toEqual(levels.toSorted((a, b) => a - b));
  });

  it.each(METADATA_VERSIONS)('hold for a snapshot at $name', ({ level }) => {
    const delta = new MetadataDelta(MetadataImage.EMPTY);
    delta.replay(metadataRecord('FeatureLevelRecord', { name: 'metadata.version', featureLevel: level }));
    for (const type of LASTING) {
      const record = sampleRecords.find(each => each.type === type)!;
      if (record.type !== 'PartitionRecord') delta.replay(record);
      else delta.replay({ ...record, data: { ...record.data, partitionId: 0 } });
    }
    const records = [...delta.apply(NO_PROVENANCE).records()];
    expect(records.length).toBeGreaterThan(5);
    for (const record of records) checkRecordLevel(record, level);
  });

  it('are named where a record needs a higher one', () => {
    const record = metadataRecord('RegisterControllerRecord', {
      controllerId: 1,
      incarnationId: 'AbcdefghQijklmnopqrstw',
      zkMigrationReady: false,
      endPoints: [],
      features: [],
    });
    expect(() => checkRecordLevel(record, 14)).toThrow('needs metadata.version 15, raise it first');
    expect(() =>
      checkRecordLevel(metadataRecord('UnregisterControllerRecord', { controllerId: 1 }), 30),
    ).toThrow('needs metadata.version 33, raise it first');
  });
});
