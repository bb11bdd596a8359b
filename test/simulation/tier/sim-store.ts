import type { Runtime, Timers } from '../../../src/common/runtime/runtime.ts';
import type { StoreRuntime } from '../../../src/broker/tiered/layout/open-segment-store.ts';
import type { ObjectStore } from '../../../src/broker/tiered/store/object-store.ts';
import { MemoryStore, type StoreFault, type StoreRequest } from '../../support/tier/memory-store.ts';
import type { SimProcess } from '../sim-process.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { WorldView } from '../simulation-types.ts';

/**
 * | fault | a request |
 * |---|---|
 * | `storeAway` | fails |
 * | `storeFlaky` | fails, or takes effect and loses its answer, or works |
 * | `storeSlow` | takes up to a second |
 */
const STORE_FAULTS = ['storeAway', 'storeFlaky', 'storeSlow'] as const;
const LOOK_MS = 250;
const NEVER = new Promise<void>(() => {});

interface ActiveFault {
  readonly kind: (typeof STORE_FAULTS)[number];
  /** The only process that has the fault; `undefined` for all. */
  readonly process: SimProcess | undefined;
  readonly untilMs: number;
}

/** The bucket of a tiered world. Its faults come beside those of the cluster, and end with the safety phase. */
export class SimStore {
  readonly bucket = new MemoryStore();
  private readonly world: WorldView;
  private readonly random: SimRandom;
  private readonly latencyMaxMs: number;
  private active: ActiveFault | undefined;

  constructor(world: WorldView) {
    this.world = world;
    this.random = world.randomFor('store');
    this.latencyMaxMs = this.random.scaled(2, 30);
    const chance = this.random.pick([0.05, 0.1, 0.3]);
    world.onPeriod(LOOK_MS, () => {
      if (world.phase === 'safety' && this.fault === undefined && this.random.chance(chance)) this.begin();
    });
  }

  private get fault(): ActiveFault | undefined {
    const { active, world } = this;
    return world.phase === 'safety' && active !== undefined && world.nowMs < active.untilMs
      ? active
      : undefined;
  }

  private begin(): void {
    const { world, random } = this;
    const kind = random.pick(STORE_FAULTS);
    const ms = random.scaled(100, 2_000);
    const process = random.chance(0.3) ? random.pick(world.nodes).process : undefined;
    this.active = { kind, process, untilMs: world.nowMs + ms };
    world.note(`${kind} for ${process?.name ?? 'all nodes'}, for ${Math.round(ms)} ms`);
    world.sometimes(`fault ${kind}`);
  }

  attach(process: SimProcess, runtime: Runtime): StoreRuntime {
    return { ...runtime, objectStore: () => this.connect(process, runtime.timers) };
  }

  /** The client of the running process. Its requests end with that process. */
  private connect(process: SimProcess, timers: Timers): ObjectStore {
    const { incarnation } = process;
    const connection = this.bucket.connect(timers);
    connection.fault = request =>
      process.isCurrent(incarnation) ? this.faultOf(process, request) : { until: NEVER };
    return connection;
  }

  private faultOf(process: SimProcess, { operation, key }: StoreRequest): StoreFault {
    const { random, fault, world } = this;
    if (operation === 'readRange' && key.endsWith('.log')) world.sometimes('records were read from the tier');
    if (operation === 'put' && key.endsWith('.log')) world.sometimes('a segment was uploaded');
    if (operation === 'remove' && !key.includes('odradek/')) world.sometimes('a remote segment was removed');
    if (operation === 'removeAll') world.sometimes('a deleted partition was swept');
    const delayMs = random.scaled(0.5, this.latencyMaxMs);
    const kind = (fault?.process ?? process) === process ? fault?.kind : undefined;
    if (kind === 'storeSlow') return { delayMs: random.scaled(50, 1_000) };
    if (kind === 'storeAway' || (kind === 'storeFlaky' && random.chance(0.25)))
      return { delayMs, fail: 'unavailable' };
    return { delayMs, loseAnswer: kind === 'storeFlaky' && random.chance(0.3) };
  }
}
