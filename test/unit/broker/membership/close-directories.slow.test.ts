import { chmodSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { closeDirectories } from '../../../../src/broker/membership/close-directories.ts';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import { brokerConfig } from '../../../support/config/broker-config.ts';
import { MemoryDisk } from '../../../support/runtime/memory-disk.ts';
import { ClusterWithClients } from '../../../support/in-process/mirrored-clusters.ts';
import { until } from '../../../support/runner/until.ts';

const isOpen = (path: string): boolean =>
  ((statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & 0o006) !== 0;

test('a cluster in a process with a generous umask creates nothing that others can read, and closes what it finds open', async () => {
  const { path: directory, remove } = temporaryFolder('permissions');
  onTestFinished(remove);
  const umask = process.umask(0);
  onTestFinished(() => void process.umask(umask));
  const site = await ClusterWithClients.start({ directory, tiered: true, topics: { orders: 1 } });
  await site.must('produce orders secret');
  const [broker] = site.cluster.brokers;
  await broker!.stop();
  const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' }).map(name =>
    join(directory, name),
  );
  expect(paths.filter(path => path.includes('orders-0'))).not.toEqual([]);
  expect(paths.filter(isOpen)).toEqual([]);
  expect(process.umask(0)).toBe(0);

  const [backup, segments, foreign] = ['odradek', 'orders-lZ6vvmajTWKDBUTV6SQAtQ', 'photos'].map(name =>
    join(directory, 'tier', name),
  ) as [string, string, string];
  const logDir = join(paths.find(path => path.endsWith('orders-0'))!, '..');
  for (const path of [backup, segments, foreign, logDir]) {
    mkdirSync(path, { recursive: true });
    chmodSync(path, 0o775);
  }
  await broker!.restart();
  await until('the directories are closed', () => ![backup, segments, logDir].some(isOpen));
  expect([logDir, foreign].map(path => statSync(path).mode & 0o777)).toEqual([0o770, 0o775]);
});

test('in a log directory of another owner the entries are closed, and one that stays open is named', async () => {
  const closed: string[] = [];
  const disk = Object.assign(new MemoryDisk(), {
    closeToOthers: async (path: string) => path === '/data/own-0' && closed.push(path) > 0,
  });
  for (const name of ['own-0', 'lost+found', 'other-0']) disk.makeDirectorySync(`/data/${name}`);
  const logger = new MemoryLogger();
  await closeDirectories(disk, logger, brokerConfig('log.dirs=/data,/missing'));
  expect(closed).toEqual(['/data/own-0']);
  expect(logger.entries).toMatchObject([{ fields: { directory: '/data', example: 'other-0' } }]);
});
