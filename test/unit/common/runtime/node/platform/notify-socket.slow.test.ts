import { randomUUID } from 'node:crypto';
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { describe, expect, onTestFinished, test } from 'vitest';
import { notifySystemd } from '../../../../../../src/common/runtime/node/platform/notify-socket.ts';
import { listenForNotifications } from '../../../../../support/commands/notify-listener.ts';

describe.runIf(process.platform === 'linux')('a notification', () => {
  test.for([`${tmpdir()}/`, '@'])('is one datagram to an address in %s', async place => {
    const address = `${place}odradek-${randomUUID()}`;
    onTestFinished(() => rmSync(address, { force: true }));
    const messages = await listenForNotifications(address);
    await notifySystemd(address, ['READY=1', 'STATUS=größer -- $HOME']);
    await expect.poll(() => messages[0]).toBe('READY=1\nSTATUS=größer -- $HOME');
  });

  test('fails if nobody listens', async () => {
    await expect(notifySystemd(`@odradek-${randomUUID()}`, ['READY=1'])).rejects.toThrow(
      'does not take the message',
    );
  });
});
