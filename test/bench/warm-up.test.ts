import { expect, onTestFinished, test } from 'vitest';
import { odradek } from '../support/processes/odradek-process.ts';
import { FULL, type WarmCase } from './bench-case.ts';
import { ONE_BROKER, WarmBrokers } from './warm-brokers.ts';
import { hasSettled, warmUp } from './warm-up.ts';

test('a warm-up goes on while the CPU time falls, or is flat because compilers fill the machine', () => {
  expect(hasSettled([172, 171, 173, 172], 2, 2)).toBe(false);
  expect(hasSettled([172, 110, 90, 75, 66], 2, 2)).toBe(false);
  expect(hasSettled([61, 61, 61], 2, 2)).toBe(false);
  expect(hasSettled([172, 90, 62, 60, 61, 60], 2, 2)).toBe(true);
});

test('earlier rounds count towards a fixed warm-up, until a broker restarts', {
  timeout: 60_000,
}, async () => {
  const brokers = await WarmBrokers.start(odradek(), ONE_BROKER);
  onTestFinished(() => brokers.dispose());
  const round = () => Promise.reject(new Error('a round began'));
  const bench: WarmCase = {
    name: 'example',
    about: 'a fixed warm-up',
    setup: ONE_BROKER,
    warmUpSeconds: 600,
    figures: { time: { unit: 'ms', better: 'less' } },
    prepare: async () => round,
  };
  brokers.countRound(400);
  await expect(warmUp(bench, brokers, round, FULL)).rejects.toThrow('a round began');
  brokers.countRound(200);
  await expect(warmUp(bench, brokers, round, FULL)).resolves.toBeUndefined();
  await brokers.nodes[0]!.stop();
  await brokers.nodes[0]!.start();
  await expect(warmUp(bench, brokers, round, FULL)).rejects.toThrow('a round began');
});
