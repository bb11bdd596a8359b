import { expect, test } from 'vitest';
import { OffsetCheckpointFile } from '../../../../../src/broker/log/disk/checkpoint-file.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { COMPACT, keyedBatch } from '../cleaner/cleaner-fixture.ts';
import { LOG_DIR, readAll, TP } from '../log-fixture.ts';
import { Replica } from '../../healing/repair/repair-fixture.ts';

test.each([
  'log-start-offset-checkpoint',
  'recovery-point-offset-checkpoint',
  'replication-offset-checkpoint',
  'cleaner-offset-checkpoint',
])('a changed digit in %s is noticed, and no record is hidden', async name => {
  const before = await Replica.open(COMPACT);
  before.append(Array.from({ length: 40 }, (_, slot) => keyedBatch([[`k${slot}`, 'v']])));
  before.log.maybeIncrementLogStartOffset(12, 'test');
  before.log.compaction.cleanerCheckpoint = 13;
  const { disk } = before.runtime;
  const path = `${LOG_DIR}/${name}`;
  const own = await before.restart('stop', () =>
    disk.setContent(path, Buffer.from(String(disk.contentOf(path)).replace(/\norders 0 \d/, '\norders 0 9'))),
  );
  expect(own.logger.messages('warn')).toEqual(['a checkpoint is corrupt and is treated as empty']);
  expect(await readAll(own.log, 12)).toHaveLength(28);
  expect(own.log.compaction.cleanerCheckpoint ?? 0).toBeLessThanOrEqual(13);
});

test('no flipped bit changes the offset of a partition unnoticed', async () => {
  const disk = new MemoryDisk();
  await new OffsetCheckpointFile(disk, '/file').write(async add => add(TP, 1234));
  const written = Buffer.from(disk.contentOf('/file'));
  // Apache Kafka takes every line for a topic, a partition and an offset.
  expect(String(written)).toMatch(/^0\n2\norders 0 1234\n#checksum \d+ \d+\n$/);
  for (let bit = 0; bit < written.length * 8; bit++) {
    const flipped = Buffer.from(written);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    disk.setContent('/file', flipped);
    const read = Promise.resolve().then(() => new OffsetCheckpointFile(disk, '/file').read().get('orders-0'));
    expect([1234, 'CorruptCheckpointError']).toContain(await read.catch(error => error.name));
  }
});

test('a file without a checksum is read', () => {
  const disk = new MemoryDisk();
  disk.setContent('/file', Buffer.from('0\n1\norders 0 7\n'));
  expect([...new OffsetCheckpointFile(disk, '/file').read()]).toEqual([['orders-0', 7]]);
});

test('the checksums of two log directories are different partitions for Apache Kafka', async () => {
  const disk = new MemoryDisk();
  for (const path of ['/one', '/two'])
    await new OffsetCheckpointFile(disk, path).write(async add => add(TP, 1));
  const keyIn = (path: string) => /#\S+ \d+/.exec(String(disk.contentOf(path)))![0];
  expect(keyIn('/one')).not.toBe(keyIn('/two'));
});

test('the checksum of an earlier release is checked', () => {
  const disk = new MemoryDisk();
  disk.setContent('/file', Buffer.from('0\n2\norders 0 7\n#crc32c 0 1\n'));
  expect(() => new OffsetCheckpointFile(disk, '/file').read()).toThrow('its checksum is wrong');
});
