import { describe, expect, test } from 'vitest';
import { AclControlManager } from '../../../../../src/broker/controller/access/acl-control-manager.ts';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { errorName } from '../../../../../src/common/protocol/errors.ts';
import { NodeRandom } from '../../../../../src/common/runtime/node/node-random.ts';
import type { Acl } from '../../../../../src/common/security/acl/acl.ts';
import type { AclFilter } from '../../../../../src/common/security/acl/acl-filter.ts';

const manager = new AclControlManager(new NodeRandom());

const acl: Acl = {
  resourceType: 2,
  resourceName: 'orders',
  patternType: 3,
  principal: 'User:app',
  host: '*',
  operation: 3,
  permissionType: 3,
};
const all: AclFilter = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};

function after(image: MetadataImage, records: readonly MetadataRecord[]): MetadataImage {
  const delta = new MetadataDelta(image);
  for (const record of records) delta.replay(record);
  return delta.apply(image.provenance);
}

const atLevel = (featureLevel: number) =>
  after(MetadataImage.EMPTY, [
    metadataRecord('FeatureLevelRecord', { name: 'metadata.version', featureLevel }),
  ]);

function imageOf(...acls: readonly Partial<Acl>[]): MetadataImage {
  const { records } = manager.createAcls(
    MetadataImage.EMPTY,
    acls.map(changes => ({ ...acl, ...changes })),
  );
  return after(MetadataImage.EMPTY, records);
}

describe('creating ACLs', () => {
  test('writes one record for each that is new', () => {
    const acls = [acl, acl, { ...acl, host: '10.0.0.1' }];
    const { records, response } = manager.createAcls(MetadataImage.EMPTY, acls);
    expect(records.map(record => record.data)).toMatchObject([acl, { ...acl, host: '10.0.0.1' }]);
    expect(response.map(({ error, changed }) => [error, changed.length])).toEqual([
      [undefined, 1],
      [undefined, 0],
      [undefined, 1],
    ]);
    expect(manager.createAcls(after(MetadataImage.EMPTY, records), acls).records).toEqual([]);
  });

  test.each<[string, Partial<Acl>]>([
    ['a resource type that there is not', { resourceType: 8 }],
    ['any resource type', { resourceType: 1 }],
    ['no resource name', { resourceName: '' }],
    ['a cluster of another name', { resourceType: 4 }],
    ['a pattern type of filters', { patternType: 2 }],
    ['any operation', { operation: 1 }],
    ['an operation that there is not', { operation: 16 }],
    ['any permission', { permissionType: 1 }],
    ['a principal without a type', { principal: 'app' }],
    ['no host', { host: '' }],
  ])('refuses %s, and creates the others', (_name, changes) => {
    const { records, response } = manager.createAcls(atLevel(30), [{ ...acl, ...changes }, acl]);
    expect(response.map(({ error }) => error && errorName(error.code))).toEqual([
      'INVALID_REQUEST',
      undefined,
    ]);
    expect(records).toHaveLength(1);
  });

  test('takes a range of addresses from metadata.version 32 on', () => {
    const errorOf = (level: number, host: string) => {
      const [result] = manager.createAcls(atLevel(level), [{ ...acl, host }]).response;
      return result!.error && errorName(result!.error.code);
    };
    expect(errorOf(31, '10.0.0.0/8')).toBe('UNSUPPORTED_VERSION');
    expect(errorOf(32, '10.0.0.0/8')).toBeUndefined();
    expect(errorOf(32, 'fd00::/8')).toBeUndefined();
    expect(errorOf(32, '10.0.0.0/33')).toBe('INVALID_REQUEST');
  });
});

describe('deleting ACLs', () => {
  const names = ['*', 'a', 'ab', 'b'];
  const image = imageOf(
    ...names.flatMap(resourceName => [3, 4].map(patternType => ({ resourceName, patternType }))),
  );
  const deleted = (filter: Partial<AclFilter>) =>
    manager
      .deleteAcls(image, [{ ...all, ...filter }])
      .response[0]!.changed.map(({ resourceName, patternType }) => `${resourceName}${patternType}`)
      .sort();

  test('finds those that a filter matches', () => {
    expect(deleted({})).toHaveLength(8);
    expect(deleted({ resourceNameFilter: 'ab' })).toEqual(['ab3', 'ab4']);
    expect(deleted({ resourceNameFilter: 'ab', patternTypeFilter: 3 })).toEqual(['ab3']);
    expect(deleted({ resourceNameFilter: 'ab', patternTypeFilter: 2 })).toEqual(['*3', 'a4', 'ab3', 'ab4']);
    expect(deleted({ principalFilter: 'User:other' })).toEqual([]);
  });

  test('finds the one ACL that a filter describes whole', () => {
    const only = {
      resourceTypeFilter: 2,
      resourceNameFilter: 'a',
      patternTypeFilter: 4,
      principalFilter: 'User:app',
      hostFilter: '*',
      operation: 3,
      permissionType: 3,
    };
    expect(deleted(only)).toEqual(['a4']);
    expect(deleted({ ...only, hostFilter: '10.0.0.1' })).toEqual([]);
  });

  test('removes each once, however many filters match it, and can create it again', () => {
    const { records, response } = manager.deleteAcls(image, [all, { ...all, operation: 99 }, all]);
    expect(records).toHaveLength(8);
    expect(response.map(({ changed }) => changed.length)).toEqual([8, 0, 8]);
    expect(errorName(response[1]!.error!.code)).toBe('INVALID_REQUEST');
    const empty = after(image, records);
    expect(empty.acls.acls.size).toBe(0);
    expect(manager.createAcls(empty, [{ ...acl, resourceName: 'a' }]).records).toHaveLength(1);
  });
});
