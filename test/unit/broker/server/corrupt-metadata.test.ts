import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import {
  BOOTSTRAP_CHECKPOINT,
  defaultBootstrapRecords,
} from '../../../../src/broker/metadata/records/bootstrap-metadata.ts';
import { encodeMetadataRecord } from '../../../../src/broker/metadata/records/metadata-record-serde.ts';
import {
  bufferSnapshot,
  encodeSnapshot,
  readSnapshotHeader,
} from '../../../../src/broker/raft/storage/snapshot-file.ts';
import { ConfigType } from '../../../../src/common/client/admin/configs.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import type { Disk, Runtime } from '../../../../src/common/runtime/runtime.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { TestCluster } from '../../../support/in-process/test-cluster.ts';
import { until, untilPasses } from '../../../support/runner/until.ts';
import { sendOnce } from '../../../support/wire/wire-client.ts';

const FIRST_SNAPSHOT = '__cluster_metadata-0/00000000000000000000-0000000000.checkpoint';

const open: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  for (const close of open.splice(0).reverse()) await close();
});

function corrupt(path: string): void {
  const bytes = readFileSync(path);
  bytes.fill(0xff, bytes.length >> 1);
  writeFileSync(path, bytes);
}

describe('a controller with corrupt files', () => {
  test('names a corrupt first snapshot that it needs, and the remedy', async () => {
    const cluster = await TestCluster.create({ roles: ['broker,controller'] });
    open.push(() => cluster.close());
    const path = join(cluster.node(1).directory, FIRST_SNAPSHOT);
    corrupt(path);
    const started = cluster.node(1).server.start();
    await expect(started).rejects.toThrow(`${path} is corrupt`);
    await expect(started).rejects.toThrow('format it as before');
  });

  test('starts without a corrupt snapshot whose records are in its log', { timeout: 60_000 }, async () => {
    const properties = { 'metadata.log.max.record.bytes.between.snapshots': '1' };
    const broker = await TestBroker.start({ properties });
    open.push(() => broker.close());
    const folder = join(broker.directory, '__cluster_metadata-0');
    const snapshots = () => readdirSync(folder).filter(name => name.endsWith('.checkpoint'));
    await expect.poll(snapshots).not.toEqual([]);
    await broker.stop();
    for (const name of snapshots()) corrupt(join(folder, name));
    await broker.restart();
    expect(readdirSync(folder).some(name => name.endsWith('.damaged'))).toBe(true);
  });

  test.each([
    ['has the records', '-1'],
    ['has deleted the records', '1'],
  ])('lets a new broker join past a corrupt snapshot if it %s', { timeout: 60_000 }, async (_, retention) => {
    const properties = {
      'metadata.log.max.record.bytes.between.snapshots': '1',
      'metadata.max.idle.interval.ms': '0',
      'metadata.max.retention.bytes': retention,
    };
    const cluster = await TestCluster.create({ roles: ['controller', 'broker'], properties });
    open.push(() => cluster.close());
    const { server, directory, logger } = cluster.node(1);
    await server.start();
    const folder = join(directory, '__cluster_metadata-0');
    const newest = () =>
      readdirSync(folder)
        .filter(name => name.endsWith('.checkpoint'))
        .sort()
        .at(-1)!;
    // Nothing else is committed before the broker has the metadata, so the new snapshot must replace this one.
    const { loader, raft } = server.sharedServer!;
    await until('the controller is registered', () => loader.image().cluster.controllers.size > 0);
    let changes = 0;
    await untilPasses(async () => {
      // A record that comes while a snapshot is written starts none, so each attempt commits another.
      const configs = [{ name: 'log.retention.ms', value: `${++changes}000000` }];
      const resources = [{ resourceType: ConfigType.broker, resourceName: '', configs }];
      await sendOnce(server.port('CONTROLLER')!, INCREMENTAL_ALTER_CONFIGS, 1, { resources });
      const isAtEnd = () => Number.parseInt(newest(), 10) === raft.logEndOffset();
      await until('the newest snapshot has all records', isAtEnd, { timeout: 300 * changes });
    });
    corrupt(join(folder, newest()));
    const count = (start: string) => logger.entries.filter(({ message }) => message.startsWith(start)).length;
    await cluster.node(2).server.start();
    expect(count('a metadata snapshot is corrupt')).toBe(1);
    expect(cluster.node(2).logger.entries.filter(({ level }) => level === 'error')).toEqual([]);
  });
});

describe('storage that was formatted before Kafka 4.4', () => {
  /** As formatting left it then: the feature levels beside the metadata log, only the voters in its first snapshot. */
  async function formattedBefore(): Promise<{ cluster: TestCluster; bootstrap: string }> {
    const cluster = await TestCluster.create({ roles: ['broker,controller'] });
    open.push(() => cluster.close());
    const { directory } = cluster.node(1);
    const bytes = readFileSync(join(directory, FIRST_SNAPSHOT));
    const header = readSnapshotHeader(bufferSnapshot(bytes));
    writeFileSync(
      join(directory, FIRST_SNAPSHOT),
      encodeSnapshot(0, header, [], () => 5),
    );
    const bootstrap = join(directory, BOOTSTRAP_CHECKPOINT);
    const levels = { lastContainedLogTimestamp: 0, kraftVersion: 0, voters: undefined };
    const records = defaultBootstrapRecords(30).map(encodeMetadataRecord);
    writeFileSync(
      bootstrap,
      encodeSnapshot(0, levels, [records], () => 5),
    );
    return { cluster, bootstrap };
  }

  test('begins a cluster at the levels that it names, and needs them only then', async () => {
    const { cluster, bootstrap } = await formattedBefore();
    const node = cluster.node(1);
    await node.server.start();
    expect(node.server.metadata()?.features.metadataVersion).toBe(30);
    corrupt(bootstrap);
    await node.restart();
    expect(node.server.metadata()?.features.metadataVersion).toBe(30);
  });

  test('names a corrupt bootstrap.checkpoint that is needed, and the remedy', async () => {
    const { cluster, bootstrap } = await formattedBefore();
    corrupt(bootstrap);
    const started = cluster.node(1).server.start();
    await expect(started).rejects.toThrow(`${bootstrap} is corrupt`);
    await expect(started).rejects.toThrow('copy the file from another controller, or remove it');
  });
});

test('a start on a full disk says which directories are full and what to do', async () => {
  const real = new NodeRuntime();
  let isFull = false;
  const disk = new Proxy(real.disk, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name);
      if (name === 'replaceFileSync' && isFull) {
        return () => {
          throw Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' });
        };
      }
      return typeof value === 'function' ? value.bind(target) : value;
    },
  }) as Disk;
  const runtime: Runtime = new Proxy(real, {
    get: (target, name) => (name === 'disk' ? disk : Reflect.get(target, name)),
  });
  const broker = await TestBroker.start({ runtime });
  open.push(() => broker.close());
  await broker.stop();
  isFull = true;
  await expect(broker.restart()).rejects.toThrow(
    new RegExp(`a disk is full.*${broker.directory} \\(\\d+ bytes are free\\).*Free 10 MB there`),
  );
  isFull = false;
});
