import { expect, test } from 'vitest';
import { MANIFEST } from '../../../../../src/broker/log/format/log-file-names.ts';
import { parseFacts } from '../../../../../src/broker/log/state/log-manifest.ts';
import { batchOf, closeManager, DIRECTORY, openLog } from '../log-fixture.ts';

const FILE = `${DIRECTORY}/${MANIFEST}`;

test('a clean stop writes a manifest only if the log has changed, and never in place', async () => {
  let opened = await openLog();
  const { runtime } = opened;
  for (const [appends, expected] of [
    [0, []],
    [1, ['write.next', 'sync.next']],
    [0, []],
  ] as const) {
    const changes: string[] = [];
    runtime.disk.fault = (operation, path) => {
      if (path.startsWith(FILE) && ['write', 'sync', 'replace'].includes(operation))
        changes.push(operation + path.slice(FILE.length));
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

test.each([MANIFEST, 'recovery-point'])('appends after a truncation wait until %s is written', async name => {
  const first = await openLog();
  for (let count = 0; count < 3; count++) first.log.appendAsLeader(batchOf(), 0);
  await closeManager(first);
  const { runtime, log } = await openLog({}, first.runtime);
  runtime.disk.fault = (operation, path) =>
    operation === 'write' && path.includes(name) ? { code: 'ENOSPC' } : undefined;
  log.truncateTo(1);
  log.appendAsLeader(batchOf(), 1);
  await runtime.pass(2_000);
  expect(log.logEndOffset).toBe(1);
  runtime.disk.fault = undefined;
  await runtime.pass(2_000);
  expect([log.logEndOffset, parseFacts(runtime.disk.contentOf(FILE))?.syncedOffset]).toEqual([2, 1]);
});
