import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { listTopicFiles } from '../../../../../src/broker/log/erasure/topic-files.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';

test('the files of a topic are looked at a few at a time, and one that disappears meanwhile is noticed', async () => {
  const broker = await TestBroker.start();
  onTestFinished(() => broker.close());
  const odradek = (line: string) => runTool([...line.split(' '), '-b', broker.bootstrap]);
  await odradek('topic create jobs -p 6');
  const names = [0, 1, 2, 3, 4, 5].map(partition => `jobs-${partition}/00000000000000000007.log.deleted`);
  for (const [partition, name] of names.entries()) {
    // The write waits for the partition's folder.
    await odradek(`produce jobs -p ${partition} job`);
    writeFileSync(join(broker.directory, name), 'bytes');
  }
  const logs = broker.services.logManager;
  const { disk } = logs.environment.runtime;
  const stat = disk.stat!.bind(disk);
  let [running, most] = [0, 0];
  let onStat = (_path: string): void => {};
  vi.spyOn(disk, 'stat').mockImplementation(path => {
    if (!path.includes('/jobs-')) return stat(path);
    onStat(path);
    most = Math.max(most, ++running);
    return stat(path).finally(() => running--);
  });
  const list = async () => {
    const { files, hasChanged } = await listTopicFiles(logs, 'jobs');
    return {
      hasChanged,
      names: files
        .map(({ name }) => name)
        .filter(name => name.endsWith('.deleted'))
        .sort(),
    };
  };

  expect(await list()).toEqual({ hasChanged: false, names });
  expect(most).toBe(4);
  onStat = path => void (path.endsWith(names[0]!) && rmSync(path));
  expect(await list()).toEqual({ hasChanged: true, names: names.slice(1) });
});
