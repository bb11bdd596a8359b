/*
 * The first process of the sandbox of the case `mirror-distance`. Its arguments are the name of the scale, and the
 * settings of the brokers as JSON.
 */
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { FULL_LINK, TwoRegions } from '../support/distance/two-regions.ts';
import { serveSandbox } from '../support/faults/serve-sandbox.ts';
import { until } from '../support/runner/until.ts';
import { type Figures, percentiles } from './bench-case.ts';
import { mirrorMaker } from './copiers.ts';

const MB = 1e6;
const LOSSY_LINK = { roundTripMs: 80, loss: 0.0005 };
const TASKS = 8;

await serveSandbox(async ([scale, properties]): Promise<Figures> => {
  // No copy reaches the end of the backlog in its time.
  const [warmUpMs, measuredMs, backlogBytes] =
    scale === 'full' ? [15_000, 15_000, 800 * MB] : [0, 1_000, 100 * MB];
  const regions = await TwoRegions.start(backlogBytes, JSON.parse(properties!));
  const deleteMirror = () => regions.inWest('mirror delete east --discard-copies');
  const steadyRate = async (): Promise<number> => {
    const look = () => regions.rateOf(() => sleep(500));
    await until('the copy has begun', look, { holds: rate => rate > MB, timeout: 120_000 });
    await sleep(warmUpMs);
    return (await regions.rateOf(() => sleep(measuredMs))) / MB;
  };

  await regions.separate(LOSSY_LINK, { isHomeInWest: true });
  await regions.inWest('mirror create east --topic big');
  const own = await steadyRate();
  await deleteMirror();

  const closers: (() => unknown)[] = [];
  const target = { bootstrap: regions.west.bootstrap, folder: tmpdir(), deleteTopics: async () => {} };
  const rival = await mirrorMaker(regions.east.bootstrap, target, close => closers.push(close), TASKS);
  const theirs = await rival.withCopy('big', steadyRate);
  for (const close of closers) await close();
  await regions.inWest('topic delete big');

  await regions.separate(FULL_LINK);
  const { lagsMs, linkShare } = await regions.liveBesideBacklog(warmUpMs + measuredMs);
  const [median, p99] = percentiles(lagsMs, [0.5, 0.99]);
  return {
    'rate with 0.05 % loss': own,
    'rate of MirrorMaker 2 with eight tasks': theirs,
    'rate beside MirrorMaker 2': own / theirs,
    'use of a link of 100 Mbit/s': 100 * linkShare,
    'median lag of a live topic meanwhile': median,
    'lag p99 of a live topic meanwhile': p99,
  };
});
