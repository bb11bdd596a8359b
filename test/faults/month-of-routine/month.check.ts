import { beforeAll, test } from 'vitest';
import type { BrokerLaunch } from '../../support/broker-process.ts';
import { temporaryFolder } from '../../support/broker-target.ts';
import { buildFranzGo, fetchKcat, fetchPrometheus } from '../../support/client-tools.ts';
import { odradek } from '../../support/odradek-process.ts';
import { releasedOdradek } from '../../support/released-odradek.ts';
import { SEED } from '../../support/seed.ts';
import { Month } from './month.ts';
import { MONTH_MS } from './site.ts';

/*
 * Routine needs nobody. `SEEDS=n` runs n seeds from `SEED` on. `UPGRADE=0` leaves all nodes on the release, which does
 * not keep that promise, and so shows that the check can fail.
 */

const RELEASE = 'f678fee8';
const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 1) }, (_, index) => SEED + index);
const current = process.env['UPGRADE'] === '0' ? undefined : odradek();

let release: BrokerLaunch;

beforeAll(async () => {
  release = await releasedOdradek(RELEASE);
  await fetchPrometheus();
  await Promise.all([fetchKcat(), buildFranzGo('traffic'), buildFranzGo('ledger')]);
});

test.concurrent.for(seeds)(
  'after the month of seed %i nothing is lost, left over or alerting',
  { timeout: MONTH_MS },
  async seed => {
    const folder = temporaryFolder(`routine-${seed}`);
    try {
      const month = await Month.create(seed, { folder: folder.path, release, current });
      if (await month.live()) return;
      const again = `To repeat it and keep the logs and disks, run: SEED=${seed} KEEP=1 npm run check -- test/faults/month-of-routine`;
      throw new Error([`seed ${seed} in ${folder.path}`, ...month.timeline, again].join('\n'));
    } finally {
      folder.remove();
    }
  },
);
