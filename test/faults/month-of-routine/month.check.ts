import { beforeAll, test } from 'vitest';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { buildFranzGo, fetchKcat, fetchPrometheus } from '../../support/clients/client-tools.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { LAST_RELEASE, releasedOdradek } from '../../support/checkout/released-odradek.ts';
import { SEED } from '../../support/runner/seed.ts';
import { Month } from './month.ts';
import { MONTH_MS } from './fleet.ts';

/*
 * Routine events need no operator. Four or five brokers with a backup live through all of them in about three minutes,
 * while franz-go and kcat use plain, compacted and transactional topics. fleet.ts shortens the configured times to seconds.
 * Each day has one of the machine-events.ts, sometimes a second one on another node, and some chores.ts of an operator. A
 * node loses data only while two other replicas of each of its partitions are in sync, and no day kills all replicas
 * in sync. Then the cluster is left alone, and end-state.ts demands this:
 *
 * - Each replica leads once, and serves all acknowledged records, committed transactions, last values of keys and
 *   committed offsets.
 * - The topics that the cluster has mirrored since its upgrade are promoted, and then pass the same checks.
 * - No shipped alert has fired in a real Prometheus, and no expression of one is true at the end.
 * - Every directory and file belongs to a replica, and no file has bytes of a deleted topic or key.
 * - Each broker has made a backup since the last write.
 *
 * KafkaDiskFull watches the real file system, so `.ci/run routine` gives the check one of its own.
 *
 * `SEEDS=n` runs n seeds from `SEED` on. A seed fixes the calendar, but not the timing. `KEEP=1` keeps the timeline, the
 * logs and the disks. `UPGRADE=0` leaves all nodes on the last release.
 */

const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 1) }, (_, index) => SEED + index);
const current = process.env['UPGRADE'] === '0' ? undefined : odradek();

let release: BrokerLaunch;

beforeAll(async () => {
  release = await releasedOdradek(LAST_RELEASE);
  await fetchPrometheus();
  await Promise.all([fetchKcat(), buildFranzGo('traffic'), buildFranzGo('numbered')]);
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
