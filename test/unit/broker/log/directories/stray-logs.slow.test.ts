import { execSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { TestBroker } from '../../../../support/test-broker.ts';
import { runTool } from '../../../../support/tool-runner.ts';

test('new and old strays are reported with their size until the advised command has removed them', {
  timeout: 30_000,
}, async () => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  const { directory } = broker;
  const odradek = async (line: string) =>
    (await runTool([...line.split(' '), '-b', broker.bootstrap])).stdout;
  const open = async () => JSON.parse(await odradek('why healing --json')).open;
  await odradek('topic create orders');
  await broker.stop();
  cpSync(`${directory}/orders-0`, `${directory}/orders-7`, { recursive: true });
  for (const name of ['old-0.1-stray', '__cluster_metadata-0.1-stray']) {
    mkdirSync(`${directory}/${name}`);
    writeFileSync(`${directory}/${name}/0.log`, Buffer.alloc(3 * 1024 * 1024));
  }
  await broker.restart();
  const details = { directories: '2', size: expect.stringMatching(/^3(\.\d+)? M/) };
  await expect.poll(open, { timeout: 10_000 }).toMatchObject([{ state: 'blocked', details }]);
  execSync(/find .*/.exec((await open())[0].advice)![0]);
  expect(readdirSync(directory).filter(name => /orders|stray/.test(name))).toEqual([
    '__cluster_metadata-0.1-stray',
    'orders-0',
  ]);
  await expect.poll(open, { timeout: 15_000, interval: 500 }).toEqual([]);
});
