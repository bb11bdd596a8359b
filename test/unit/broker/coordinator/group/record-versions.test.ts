import { expect, test } from 'vitest';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { metadataVersionNamed } from '../../../../../src/broker/metadata/metadata-version.ts';
import { imageOf } from '../../server/handlers/handler-harness.ts';
import { GroupHarness } from './group-harness.ts';

// Apache Kafka 3.3 and 3.4.0 read version 3 of offsets and groups at most, and fail on other types of key.
test.each([
  ['3.3-IV3', 3],
  ['3.4-IV0', 3],
  ['3.5-IV0', 4],
  ['4.4-IV2', 4],
])('at metadata.version %s, offsets are written in version %i', async (name, version) => {
  const h = await GroupHarness.started();
  const featureLevel = metadataVersionNamed(name)!.level;
  h.metadata = imageOf(metadataRecord('FeatureLevelRecord', { name: 'metadata.version', featureLevel }));
  await h.commit(5, { group: 'simple' });
  await h.commitIn(9, 6, { group: 'simple', partition: 1 });
  await h.end(9, true);
  await h.stable(1);
  const written = h.partitions
    .records()
    .filter(({ key }) => key.length > 4)
    .map(({ key, value }) => `key ${key.readInt16BE(0)}, value ${value!.readInt16BE(0)}`);
  expect(new Set(written)).toEqual(new Set([`key 1, value ${version}`, 'key 2, value 3']));
  await h.failOver();
  expect(await h.fetchAll('simple')).toEqual({ 't-0': 5, 't-1': 6 });
});
