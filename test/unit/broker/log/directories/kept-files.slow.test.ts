import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

test('kept files are shown, and the advised commands remove them and nothing else', {
  timeout: 60_000,
}, async () => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  const { directory } = broker;
  const run = (line: string) =>
    runTool([...line.split(' '), ...(/ -b /.test(line) ? [] : ['-b', broker.bootstrap])]);
  const json = async (line: string) => JSON.parse((await run(`${line} --json`)).stdout);
  const commandIn = (advice: string) => /odradek (log-dir clean .*)/.exec(advice)![1]!;
  const left = () => readdirSync(directory).filter(name => /orders|stray/.test(name));
  await run('topic create orders');
  await broker.stop();
  cpSync(`${directory}/orders-0`, `${directory}/orders-7`, { recursive: true });
  const lost = `lost-0.${'a'.repeat(32)}held-stray`;
  for (const path of [
    'old-0.1-stray/0.log',
    '__cluster_metadata-0.1-stray/0.log',
    `${lost}/lost-0-1.bytes`,
  ]) {
    mkdirSync(`${directory}/${path.split('/')[0]}`);
    writeFileSync(`${directory}/${path}`, Buffer.alloc(3 * 1024 * 1024));
  }
  await broker.restart();

  const [{ kept, broker: id }] = await json('log-dir list');
  expect(kept.map(({ kind }: { kind: string }) => kind).sort()).toEqual(['earlier', 'held', 'held']);
  expect((await run('log-dir list')).stdout).toMatch(/old-0\.1-stray +3\.1 M.*earlier release/);
  const { advice, ...figures } = await json('why disk');
  expect(JSON.stringify(figures)).toContain('old-0.1-stray');
  const { open } = await json('why healing');
  expect(open).toMatchObject([{ state: 'blocked', details: { path: `${directory}/${lost}` } }]);

  const before = left();
  expect((await run(commandIn(advice[0]))).stdout).toContain('add --execute');
  expect((await run(`log-dir clean ${directory}/orders-0 --broker ${id} --execute`)).exitCode).toBe(1);
  expect(left()).toEqual(before);
  expect((await run(`${commandIn(advice[0])} --execute`)).exitCode).toBe(0);
  expect(left()).toEqual(['__cluster_metadata-0.1-stray', lost, 'orders-0']);
  expect((await run(commandIn(open[0].advice))).exitCode).toBe(0);
  expect([left(), (await json('why healing')).open]).toEqual([
    ['__cluster_metadata-0.1-stray', 'orders-0'],
    [],
  ]);
});
