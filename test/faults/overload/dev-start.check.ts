import { once } from 'node:events';
import { expect, test } from 'vitest';
import { ODRADEK, startWithDev } from '../../support/commands/dev-process.ts';

test('odradek dev serves with three brokers within 1.5 s, in the median of five starts', async () => {
  const timesMs: number[] = [];
  for (let start = 0; start < 5; start++) {
    const startMs = performance.now();
    const dev = startWithDev([process.execPath, ODRADEK, 'dev', '--port', '0']);
    await once(dev.child.stdout!, 'data');
    timesMs.push(performance.now() - startMs);
    expect(JSON.parse(await dev.firstLine()).brokers).toHaveLength(3);
    dev.child.kill('SIGTERM');
    expect(await dev.result).toMatchObject({ exitCode: 0 });
  }
  expect(timesMs.sort((a, b) => a - b)[2], timesMs.join(' ')).toBeLessThan(1_500);
});
