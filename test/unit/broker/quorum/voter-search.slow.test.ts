import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../support/processes/free-ports.ts';
import { RestoreSite } from '../../../support/tier/restore-site.ts';

const ID = 'bW92ZWQtdm90ZXJzLXRlcw';

test('dynamic voters find each other after all have got new addresses, and after they have swapped them', async () => {
  const site = new RestoreSite();
  onTestFinished(() => site.close());
  const files = [1, 2, 3].map(id => `nodes/${id}.properties`);
  const brokers = await site.configure(files, 'data', []);
  const [, servers] = /bootstrap\.servers=(.*)/.exec(readFileSync(join(site.root, files[0]!), 'utf8'))!;
  const voters = servers!.split(',').map((server, slot) => `${slot + 1}@${server}:${slot}${ID.slice(1)}`);
  writeFileSync(
    join(site.root, 'nodes/format.args'),
    `--cluster-id\n${ID}\n--initial-controllers\n${voters}\n`,
  );
  site.format('nodes');
  await site.start('nodes');
  await site.run(`odradek topic create kept -b ${brokers}`);
  const moved = (await freePorts(3)).map(port => `127.0.0.1:${port}`);
  for (const addresses of [moved, [...moved.slice(1), moved[0]]]) {
    await site.stop();
    for (const [slot, file] of files.entries()) {
      const listeners = `PLAINTEXT://${brokers.split(',')[slot]},CONTROLLER://${addresses[slot]}`;
      appendFileSync(
        join(site.root, file),
        `listeners=${listeners}\ncontroller.quorum.bootstrap.servers=${moved}\n`,
      );
    }
    await site.start('nodes');
    expect((await site.run(`odradek topic list -b ${brokers}`)).stdout).toContain('kept');
    await expect
      .poll(async () => (await site.run(`odradek quorum describe -b ${brokers}`)).stdout)
      .toMatch(
        new RegExp(addresses.map((address, slot) => `(?=[^]*\\n +${slot + 1} .*${address})`).join('')),
      );
  }
});
