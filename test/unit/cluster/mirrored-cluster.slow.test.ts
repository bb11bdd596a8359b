import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { describeMirror } from '../../../src/common/client/admin/mirrors.ts';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { ODRADEK, startWithDev } from '../../support/commands/dev-process.ts';
import { PATIENCE, ClusterWithClients } from '../../support/in-process/mirrored-clusters.ts';
import { askRegistry } from '../../support/schemas/test-registry.ts';

const order = (value: string) => ({ topic: 'orders', messages: [{ value }] });

describe('createCluster with mirror', { timeout: 120_000 }, () => {
  test('has the first copy when it resolves, and its registry has the schemas', async () => {
    const east = await ClusterWithClients.start({ topics: { orders: 1 }, registry: true });
    await askRegistry(east.cluster.registryUrl!, 'POST', '/subjects/a/versions', { schema: '"int"' });
    await east.must('produce orders a b');
    await commitOffsets(east.client, 'billing', [{ topic: 'orders', partition: 0, offset: 1 }]);
    const west = await ClusterWithClients.start({
      mirror: { 'bootstrap.servers': east.cluster.bootstrapServers },
      registry: true,
    });
    expect(await west.offsetsOf('billing')).toEqual({ 'orders-0': 1 });
    expect(await west.must('consume orders --from beginning -e')).toBe('a\nb\n');
    expect((await askRegistry(west.cluster.registryUrl!, 'GET', '/subjects')).json).toEqual(['a']);

    await east.must('produce orders c');
    expect(await west.cluster.promote()).toContainEqual({
      topic: 'orders',
      partition: 0,
      endOffset: 3,
      abortedFrom: null,
      completeMs: expect.any(Number),
      groupsMs: expect.any(Number),
    });
    await west.must('produce orders d');
    await expect(west.cluster.caughtUp()).rejects.toThrow('the mirror was promoted');
  });

  test('fails over between secured clusters', async () => {
    const east = await ClusterWithClients.start({ topics: { orders: 1 }, security: true });
    const west = await ClusterWithClients.start({ mirror: east.cluster, security: true });
    await (await east.producer()).send(order('kept'));
    await west.cluster.caughtUp();
    await east.cluster.brokers[0]!.kill();
    expect(await west.cluster.promote({ force: true })).toMatchObject([{ topic: 'orders', endOffset: 1 }]);
    expect(await (await west.producer()).send(order('next'))).toMatchObject([{ baseOffset: '1' }]);
  });

  test('goes on in the same directory without its source, and names the aborted transactions', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'odradek-west-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const east = await ClusterWithClients.start({ topics: { orders: 1 } });
    const first = await ClusterWithClients.start({ mirror: east.cluster, directory });
    await (await (await east.producer('writer')).transaction()).send(order('open'));
    await expect
      .poll(() => describeMirror(first.client, 'source'), PATIENCE)
      .toMatchObject({ partitions: [{ endOffset: 1 }] });
    await first.cluster.close();
    await east.cluster.brokers[0]!.kill();
    const { cluster } = await ClusterWithClients.start({ mirror: east.cluster, directory });
    expect(await cluster.promote({ force: true })).toMatchObject([{ endOffset: 1, abortedFrom: 0 }]);
  });

  test('is also an option of odradek dev, with its methods over HTTP', async () => {
    const { cluster } = await ClusterWithClients.start({ topics: { orders: 1 } });
    const words = `dev --brokers 1 --port 0 --mirror ${cluster.bootstrapServers}`.split(' ');
    const { controlUrl } = JSON.parse(await startWithDev([process.execPath, ODRADEK, ...words]).firstLine());
    const call = async (method: string, body: object) => {
      const headers = { 'content-type': 'application/json' };
      return (
        await fetch(`${controlUrl}/${method}`, { method: 'POST', headers, body: JSON.stringify(body) })
      ).json();
    };
    expect(await call('caughtUp', {})).toEqual({});
    expect(await call('promote', { force: true })).toMatchObject([{ topic: 'orders', endOffset: 0 }]);
  });

  test('names what is wrong', async () => {
    const { cluster } = await ClusterWithClients.start({ topics: { orders: 1 } });
    await expect(cluster.promote()).rejects.toThrow('promote: the cluster was started without mirror');
    await expect(createCluster({ mirror: {} })).rejects.toThrow('mirror: it is another cluster, or');
    await expect(createCluster({ brokers: 1, mirror: cluster, topics: { orders: 1 } })).rejects.toThrow(
      'orders: this cluster has another topic of that name',
    );
  });
});
