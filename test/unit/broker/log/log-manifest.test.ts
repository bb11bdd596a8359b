import { expect, test } from 'vitest';
import { MANIFEST } from '../../../../src/broker/log/log-file-names.ts';
import { parseFacts } from '../../../../src/broker/log/log-manifest.ts';
import { batchOf, closeManager, DIRECTORY, openLog } from './log-fixture.ts';

const FILE = `${DIRECTORY}/${MANIFEST}`;

test('a clean stop writes a manifest only if the log has changed, and without an fsync', async () => {
  let opened = await openLog();
  const { runtime } = opened;
  for (const [appends, expected] of [
    [0, []],
    [1, ['write']],
    [0, []],
  ] as const) {
    const changes: string[] = [];
    runtime.disk.fault = (operation, path) => {
      if (path.startsWith(FILE) && (operation === 'write' || operation === 'sync')) changes.push(operation);
      return undefined;
    };
    if (appends > 0) opened.log.appendAsLeader(batchOf(), 0);
    await closeManager(opened);
    opened = await openLog({}, runtime);
    expect(changes).toEqual(expected);
  }
});

test('a manifest keeps offsets beyond 53 bits, and is ignored if any bit is flipped', async () => {
  const opened = await openLog();
  opened.log.truncateFullyAndStartAt(2n ** 60n);
  opened.log.appendAsLeader(batchOf(), 0);
  await closeManager(opened);
  const content = opened.runtime.disk.contentOf(FILE);
  expect(parseFacts(content)?.syncedOffset).toBe(2n ** 60n + 1n);
  for (let bit = 0; bit < content.length * 8; bit++) {
    const flipped = Buffer.from(content);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    expect(parseFacts(flipped)).toBeUndefined();
  }
});
