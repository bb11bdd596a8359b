import { describe, expect, test } from 'vitest';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { SUPPORTED_FEATURES } from '../../../../../src/broker/metadata/features.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import {
  API_VERSIONS,
  type ApiVersionsRequest,
} from '../../../../../src/common/protocol/messages/18-api-versions.ts';
import type { Input } from '../../../../../src/common/protocol/schema.ts';
import type { BrokerServices } from '../../../../../src/broker/server/services/broker-services.ts';
import { HandlerTable } from '../../../../../src/broker/server/network/handler-table.ts';
import { metadata } from '../../../../../src/broker/server/handlers/03-metadata.ts';
import { apiVersions } from '../../../../../src/broker/server/handlers/18-api-versions.ts';
import { unregisterController } from '../../../../../src/broker/server/handlers/94-unregister-controller.ts';
import { ownHandlers } from '../../../../../src/broker/server/handlers/index.ts';
import { forwarded } from '../../../../../src/broker/server/handlers/handler.ts';
import type { Handler } from '../../../../../src/broker/server/network/served-api.ts';
import { ask, imageOf } from './handler-harness.ts';

let kraftLevel = 0;
const image = imageOf(
  metadataRecord('FeatureLevelRecord', { name: 'metadata.version', featureLevel: 25 }),
  metadataRecord('FeatureLevelRecord', { name: 'group.version', featureLevel: 1 }),
);

async function request(
  version: number,
  body: Input<typeof ApiVersionsRequest> = {},
  served: readonly Handler<BrokerServices>[] = [apiVersions, metadata],
) {
  const client = version >= 3 ? { clientSoftwareName: 'test', clientSoftwareVersion: '1.0-x' } : {};
  const services = {
    apis: new HandlerTable(served),
    metadata: () => image,
    kraftVersion: () => kraftLevel,
    clusterId: 'cluster',
    nodeId: 1,
  };
  return (await ask(apiVersions, services, API_VERSIONS, version, { ...client, ...body }))!;
}

describe('ApiVersions', () => {
  test.each([0, 1, 2, 3, 4, 5])('version %i lists what is served on the listener', async version => {
    const answer = await request(version);
    expect(answer.errorCode).toBe(0);
    expect(answer.apiKeys).toEqual([
      { apiKey: 3, minVersion: 0, maxVersion: 13 },
      { apiKey: 18, minVersion: 0, maxVersion: 5 },
    ]);
  });

  test('an API that came with version 5 is listed from there on, because older clients fail on its key', async () => {
    const keys = async (version: number) =>
      (await request(version, {}, [forwarded(unregisterController)])).apiKeys;
    expect(await keys(4)).toEqual([]);
    expect(await keys(5)).toEqual([{ apiKey: 94, minVersion: 0, maxVersion: 0 }]);
  });

  test('an API of our own is listed for our own clients only, because others may fail on its key', async () => {
    const keys = async (clientSoftwareName: string) =>
      (await request(5, { clientSoftwareName }, ownHandlers)).apiKeys.map(({ apiKey }) => apiKey);
    expect(await keys('apache-kafka-java')).toEqual([]);
    expect(await keys('odradek')).toEqual([
      30_000, 30_001, 30_002, 30_003, 30_004, 30_005, 30_006, 30_007, 30_008, 30_009, 30_011, 30_012, 30_014,
      30_015, 30_016,
    ]);
  });

  test('version 3 leaves out features whose lowest level is 0, which its clients cannot read', async () => {
    expect((await request(2)).supportedFeatures).toEqual([]);
    expect((await request(3)).supportedFeatures.map(each => each.name)).toEqual(['metadata.version']);
    expect((await request(4)).supportedFeatures.map(each => each.name)).toEqual([
      ...SUPPORTED_FEATURES.keys(),
    ]);
  });

  test('finalized features come with the offset of the image', async () => {
    const answer = await request(3);
    expect(answer.finalizedFeaturesEpoch).toBe(1);
    expect([...answer.finalizedFeatures].sort((a, b) => (a.name < b.name ? -1 : 1))).toEqual([
      { name: 'group.version', maxVersionLevel: 1, minVersionLevel: 1 },
      { name: 'metadata.version', maxVersionLevel: 25, minVersionLevel: 25 },
    ]);
    expect(answer.zkMigrationReady).toBe(false);
    kraftLevel = 1;
    expect((await request(3)).finalizedFeatures).toContainEqual({
      name: 'kraft.version',
      maxVersionLevel: 1,
      minVersionLevel: 1,
    });
    kraftLevel = 0;
  });

  test.each(['', '-x', 'x-', 'a b', 'a/b', '😀', 'x'.repeat(30_000) + '!'])(
    'software that calls itself %j is INVALID_REQUEST from version 3 on',
    async name => {
      expect((await request(3, { clientSoftwareName: name })).errorCode).toBe(Errors.INVALID_REQUEST);
      expect((await request(4, { clientSoftwareVersion: name })).errorCode).toBe(Errors.INVALID_REQUEST);
    },
  );

  test('version 5 tells a client that it has reached another node than it means', async () => {
    expect((await request(5, { clusterId: 'cluster', nodeId: 1 })).errorCode).toBe(0);
    const reached = async (clusterId: string, nodeId: number) =>
      (await request(5, { clusterId, nodeId })).errorCode;
    expect(await reached('other', 1)).toBe(Errors.REBOOTSTRAP_REQUIRED);
    expect(await reached('cluster', 2)).toBe(Errors.REBOOTSTRAP_REQUIRED);
  });

  test('version 5 refuses a client that names only the cluster or only the node', async () => {
    expect((await request(5, { clusterId: 'cluster' })).errorCode).toBe(Errors.INVALID_REQUEST);
    expect((await request(5, { nodeId: 1 })).errorCode).toBe(Errors.INVALID_REQUEST);
  });
});
