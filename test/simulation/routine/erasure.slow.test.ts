import { expect, onTestFinished, test } from 'vitest';
import { uploadSizes } from '../../../src/broker/backup/upload/partition-uploader.ts';
import { RECENT_MS } from '../../../src/broker/backup/upload/upload-plan.ts';
import { deletedBytes } from '../../support/logs/leftovers.ts';
import { SharedStore, STORE_ROOT } from '../backup/shared-store.ts';
import { History } from '../checkers/history.ts';
import { Faults } from '../faults.ts';
import { SeedFailure, Stage } from '../stage.ts';
import type { World } from '../world.ts';
import { deletedBytesIn, topicIdsIn } from './end-state.ts';
import { drawRoutineOptions } from './routine-options.ts';
import { HOUSEKEEPER_TOPICS, SimHousekeeper } from './sim-housekeeper.ts';

const SEEDS = Number(process.env['SEEDS'] ?? 1);
const INTERVAL_MS = 2_000;
const HISTORY_MS = 6_000;
/** The backup keeps deleted records for {@link RECENT_MS}. The rest is for compaction, the points and their sweep. */
const STATED_MS = RECENT_MS + HISTORY_MS + 15 * INTERVAL_MS;
const PROPERTIES = {
  'remote.log.storage.system.enable': true,
  'remote.log.storage.url': STORE_ROOT,
  'rlmm.config.remote.log.metadata.topic.num.partitions': 1,
  'backup.key': 'the key of a simulated backup, which is no secret',
  'backup.interval.ms': INTERVAL_MS,
  'backup.history.ms': HISTORY_MS,
  // An idle cluster must be cheap, because these seeds wait for minutes.
  'replica.fetch.wait.max.ms': 1_000,
  'replica.lag.time.max.ms': 4_000,
  'replica.socket.timeout.ms': 5_000,
  'broker.heartbeat.interval.ms': 1_000,
  'broker.session.timeout.ms': 4_000,
  'controller.quorum.fetch.timeout.ms': 3_000,
};

/** A cluster with a backup, in which a housekeeper deletes keys, records and topics amid routine events. */
class ErasureStage extends Stage {
  private readonly store: SharedStore;
  private readonly world: World;

  constructor(seed: number) {
    super(seed, 'erasure');
    const { random, scheduler } = this;
    this.store = new SharedStore(scheduler, random.fork('store'), random.pick(['bucket', 'directory']), 1);
    const drawn = drawRoutineOptions(random.fork('options'));
    const own = Object.entries(PROPERTIES).map(([key, value]) => [key, String(value)] as const);
    const faults = new Set([...drawn.faults].filter(kind => kind !== 'longAbsence'));
    const options = {
      ...drawn,
      faults,
      theme: undefined,
      properties: new Map([...drawn.properties, ...own]),
    };
    this.world = this.addWorld('A', options, { store: this.store });
  }

  async story(): Promise<void> {
    const { world, store } = this;
    for (const node of world.nodes) world.start(node);
    await this.untilWhole(world);
    const brokers = world.nodes.filter(({ isBroker }) => isBroker).map(({ id }) => id);
    const client = this.connect(world, 'housekeeper', HOUSEKEEPER_TOPICS, 500);
    const housekeeper = new SimHousekeeper(client, { thinkMs: 60, brokers }, new History(() => world.nowMs));
    housekeeper.start();
    // The backup begins when the catalog of the tier exists.
    await this.pass(60_000, () => store.keys().some(key => key.includes('/points/')));
    const faults = new Faults(world);
    faults.start();
    await this.pass(world.options.safetyMs);
    faults.heal();
    world.phase = 'liveness';
    await this.untilWhole(world);
    await this.finish(housekeeper.stop(), () => 'the housekeeper has not finished');
    const deleted = housekeeper.deletedTracers(topicIdsIn(world));
    const inStore = () => {
      const files = store.keys().map(path => ({ path, read: () => store.contentOf(path) }));
      return deletedBytes([{ broker: 0, root: STORE_ROOT, directories: [], files }], deleted);
    };
    if (inStore().length > 0) this.sometimes('the store had deleted records');
    await this.pass(STATED_MS);
    const [message] = [...deletedBytesIn(world, deleted), ...inStore()];
    if (message !== undefined) throw new SeedFailure([{ invariant: 'leftover', message }]);
  }
}

async function play(seed: number) {
  const usualSizes = { ...uploadSizes };
  onTestFinished(() => void Object.assign(uploadSizes, usualSizes));
  // Every second seed has pieces with objects of their own.
  if (seed % 2 === 0) Object.assign(uploadSizes, { objectBytes: 1_000, sealedMinBytes: 500 });
  const stage = new ErasureStage(seed);
  return await stage.play(() => stage.story(), `erasure seed ${seed}`);
}

test.each(Array.from({ length: SEEDS }, (_, index) => index + 1))(
  'after deletions, routine events and the stated time, no disk and no object of seed %i has the bytes',
  { timeout: 600_000 },
  async seed => {
    const { violations, timeline, reached } = await play(seed);
    expect(violations, timeline.join('\n')).toEqual([]);
    expect(reached.get('the store had deleted records')).toBe(1);
  },
);
