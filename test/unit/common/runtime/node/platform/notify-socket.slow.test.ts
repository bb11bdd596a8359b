import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  notifyWithKoffi,
  notifyWithProgram,
} from '../../../../../../src/common/runtime/node/platform/notify-socket.ts';
import { listenForNotifications } from '../../../../../support/notify-listener.ts';

describe.for([
  ['koffi', notifyWithKoffi, process.platform === 'linux'],
  ['systemd-notify', notifyWithProgram, spawnSync('systemd-notify', ['--version']).status === 0],
] as const)('a notification by %s', ([, notify, isAvailable]) => {
  test.runIf(isAvailable).for([`${tmpdir()}/`, '@'])('is one datagram to an address in %s', async place => {
    const address = `${place}odradek-${randomUUID()}`;
    onTestFinished(() => rmSync(address, { force: true }));
    const messages = await listenForNotifications(address);
    await notify(address, ['READY=1', 'STATUS=größer -- $HOME']);
    await expect.poll(() => messages[0]).toBe('READY=1\nSTATUS=größer -- $HOME');
  });

  test.runIf(isAvailable)('fails if nobody listens', async () => {
    await expect(notify(`@odradek-${randomUUID()}`, ['READY=1'])).rejects.toThrow(
      /does not take the message|Failed to notify/,
    );
  });
});
