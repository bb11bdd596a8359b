import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { BACKUP_KEY, RestoreSite } from '../../../../../support/tier/restore-site.ts';

test('a broker that does not answer stops a take-over, and --force goes on with a warning', async () => {
  const site = new RestoreSite();
  onTestFinished(() => site.close());
  mkdirSync(join(site.root, 'store'));
  // The node of another test could take a port that is merely free.
  const mute = createServer(socket => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void mute.close());
  await once(mute, 'listening');
  const address = await site.configure(['server.properties'], 'data', [
    'remote.log.storage.system.enable=true',
    `remote.log.storage.url=${join(site.root, 'store')}`,
    `backup.key=${BACKUP_KEY}`,
    `advertised.listeners=PLAINTEXT://127.0.0.1:${(mute.address() as AddressInfo).port}`,
  ]);
  site.format('server.properties');
  await site.start('server.properties');
  const line = `odradek cluster take-over server.properties -b ${address}`;

  expect(await site.run(line)).toMatchObject({
    exitCode: 1,
    stdout: '',
    stderr: expect.stringMatching(/broker 1 does not answer.*--force/),
  });
  expect(await site.run(`${line} --force`)).toMatchObject({
    exitCode: 0,
    stdout: 'The store is taken over, but these brokers have not confirmed it: 1.\n',
    stderr: expect.stringMatching(/Warning: broker 1 does not answer/),
  });
});
