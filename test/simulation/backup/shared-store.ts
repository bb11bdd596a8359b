import type { Disk, Runtime } from '../../../src/common/runtime/runtime.ts';
import type { StoreRuntime } from '../../../src/broker/tiered/layout/open-segment-store.ts';
import { MemoryStore, type StoreFault } from '../../support/tier/memory-store.ts';
import { Bandwidth } from '../bandwidth.ts';
import { MountedDisk, SimDisk } from '../sim-disk.ts';
import type { NodeStore } from '../sim-node.ts';
import { type SimProcess, WALL_START_MS } from '../sim-process.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { SimScheduler } from '../sim-scheduler.ts';
import type { World } from '../world.ts';

export const STORE_ROOT = '/store';

/**
 * | fault | effect |
 * |---|---|
 * | `storeAway` | every request fails |
 * | `storeFlaky` | a request fails, or takes effect and loses its answer, or works |
 * | `storeSlow` | a request takes up to a second |
 * | `slowUpload` | an upload takes up to two seconds |
 * | `storeFull` | every upload fails |
 */
const STORE_FAULTS = [
  'storeAway',
  'storeFlaky',
  'storeSlow',
  'slowUpload',
  'slowUpload',
  'storeFull',
] as const;
const LOOK_MS = 250;
const BACKLOG_MS = 500;
const NEVER = new Promise<void>(() => {});

interface ActiveFault {
  readonly kind: (typeof STORE_FAULTS)[number];
  readonly world: World;
  readonly processes: readonly SimProcess[];
  readonly untilMs: number;
}

/**
 * The store of all clusters of a backup seed: a bucket in memory, or a disk that every machine has mounted, on which
 * the production code of the directory store runs.
 */
export class SharedStore implements NodeStore {
  private readonly scheduler: SimScheduler;
  private readonly random: SimRandom;
  private readonly pace: number;
  private readonly place: MemoryStore | SimDisk;
  private readonly latencyMaxMs: number;
  private readonly faults = new Map<World, ActiveFault>();
  private readonly lines = new Map<World, Bandwidth>();
  /** `endMs` is the right time at which a broker began to write the manifest of its round. */
  private readonly rounds: { backup: string; capturedMs: number; endMs: number }[] = [];

  constructor(scheduler: SimScheduler, random: SimRandom, kind: 'bucket' | 'directory', pace: number) {
    this.scheduler = scheduler;
    this.random = random;
    this.pace = pace;
    this.latencyMaxMs = random.scaled(2, 30);
    this.place =
      kind === 'bucket'
        ? new MemoryStore()
        : new SimDisk(random, () => WALL_START_MS + Math.floor(scheduler.nowMs));
    if (this.place instanceof SimDisk) this.place.storage.makeDirectorySync(STORE_ROOT);
  }

  /** Gives the nodes of a cluster faults of the store, until its safety phase ends. */
  disturb(world: World, prefersSlowUploads: boolean): void {
    const { random, pace, scheduler } = this;
    const chance = prefersSlowUploads ? 0.5 : random.pick([0.03, 0.1, 0.3]);
    world.onPeriod(pace * LOOK_MS, () => {
      const isBusy = scheduler.nowMs < (this.faults.get(world)?.untilMs ?? 0);
      if (world.phase !== 'safety' || isBusy || !random.chance(chance)) return;
      const kind = prefersSlowUploads && random.chance(0.8) ? 'slowUpload' : random.pick(STORE_FAULTS);
      const nodes = random.chance(0.5) ? [random.pick(world.nodes)] : world.nodes;
      const processes = nodes.map(({ process }) => process);
      const ms = pace * random.scaled(300, 6_000);
      this.faults.set(world, { kind, world, processes, untilMs: scheduler.nowMs + ms });
      world.note(`${kind} for ${processes.map(({ name }) => name).join(' ')}, for ${Math.round(ms)} ms`);
      world.sometimes(`fault ${kind}`);
    });
  }

  /** All uploads of a cluster share this bandwidth, until its safety phase ends. */
  limit(world: World, bytesPerMs: number): void {
    this.lines.set(world, new Bandwidth(bytesPerMs));
  }

  /** The time until the uploads of a cluster that wait for its bandwidth have arrived. */
  backlogMs(world: World): number {
    return this.lines.get(world)?.delayMs(0, this.scheduler.nowMs) ?? 0;
  }

  attach(process: SimProcess, runtime: Runtime): StoreRuntime {
    const { place } = this;
    if (place instanceof SimDisk) return { ...runtime, disk: this.mount(process, runtime, place) };
    const { incarnation } = process;
    const objectStore = (): MemoryStore => {
      const connection = place.connect(runtime.timers);
      connection.fault = ({ operation, key }, uploadBytes) => {
        if (!process.isCurrent(incarnation)) return { until: NEVER };
        if (operation === 'put') this.onUpload(key);
        return this.fateOf(process, operation === 'put' ? uploadBytes : undefined);
      };
      return connection;
    };
    return { ...runtime, objectStore };
  }

  /** The keys of all objects, sorted. */
  keys(): string[] {
    const { place } = this;
    if (place instanceof MemoryStore) return place.keys();
    return place
      .paths()
      .flatMap(path => (path.includes('/.uploads/') ? [] : path.slice(STORE_ROOT.length + 1)));
  }

  contentOf(key: string): Buffer {
    const { place } = this;
    return place instanceof MemoryStore ? place.objects.get(key)! : place.contentOf(`${STORE_ROOT}/${key}`);
  }

  /** When the rounds of a backup that began up to `capturedMs` had all read their logs. */
  endOfRounds(backup: string, capturedMs: number): number {
    const rounds = this.rounds.filter(each => each.backup === backup && each.capturedMs <= capturedMs);
    return rounds.at(-1)?.endMs ?? -Infinity;
  }

  remove(key: string): void {
    const { place } = this;
    if (place instanceof MemoryStore) place.objects.delete(key);
    else place.storage.removeFileSync(`${STORE_ROOT}/${key}`);
  }

  /** Replaces the content of an object by the result of `change`. */
  rewrite(key: string, change: (content: Buffer) => Buffer): void {
    const { place } = this;
    const path = `${STORE_ROOT}/${key}`;
    const content = change(Buffer.from(this.contentOf(key)));
    if (place instanceof MemoryStore) place.objects.set(key, content);
    else place.storage.setContent(path, content);
  }

  private onUpload(key: string): void {
    const [, backup, time] = /([^/]+)\/manifests\/\d+-\d+-(\d+)$/.exec(key) ?? [];
    if (backup !== undefined)
      this.rounds.push({ backup, capturedMs: Number(time), endMs: WALL_START_MS + this.scheduler.nowMs });
  }

  /** The fault of a request. An upload also waits for the bandwidth. */
  private fateOf(
    process: SimProcess,
    uploadBytes: number | undefined,
  ): StoreFault & { readonly delayMs: number } {
    const fault = this.faultOf(process, uploadBytes !== undefined);
    const [world, line] =
      [...this.lines].find(([{ nodes }]) => nodes.some(node => node.process === process)) ?? [];
    if (uploadBytes === undefined || world?.phase !== 'safety') return fault;
    const queuedMs = line!.delayMs(uploadBytes, this.scheduler.nowMs);
    if (queuedMs > this.pace * BACKLOG_MS) world.sometimes('uploads queued on a full link');
    return { ...fault, delayMs: fault.delayMs + queuedMs };
  }

  private faultOf(process: SimProcess, isUpload: boolean): StoreFault & { readonly delayMs: number } {
    const { random, scheduler } = this;
    const { kind } =
      [...this.faults.values()].find(
        ({ world, processes, untilMs }) =>
          world.phase === 'safety' && scheduler.nowMs < untilMs && processes.includes(process),
      ) ?? {};
    if (kind === 'storeSlow') return { delayMs: Math.sqrt(this.pace) * random.scaled(100, 1_000) };
    if (kind === 'slowUpload' && isUpload) return { delayMs: this.pace * random.scaled(300, 2_000) };
    const delayMs = this.place instanceof SimDisk ? 0 : random.scaled(0.5, this.latencyMaxMs);
    if (
      kind === 'storeAway' ||
      (kind === 'storeFull' && isUpload) ||
      (kind === 'storeFlaky' && random.chance(0.15))
    )
      return { delayMs, fail: 'unavailable' };
    return { delayMs, loseAnswer: kind === 'storeFlaky' && random.chance(0.2) };
  }

  /** The disk of a process, with the shared disk below {@link STORE_ROOT}. */
  private mount(process: SimProcess, { disk: own, timers }: Runtime, place: SimDisk): Disk {
    const shared = new MountedDisk(process, place, process.incarnation);
    const failure = (path: string): Error => Object.assign(new Error(`EIO: ${path}`), { code: 'EIO' });
    const disturbed = async (path: string, isUpload: boolean, call: () => unknown): Promise<unknown> => {
      const uploadBytes = isUpload
        ? place.paths().includes(path)
          ? place.contentOf(path).length
          : 0
        : undefined;
      const { delayMs, fail, loseAnswer } = this.fateOf(process, uploadBytes);
      if (delayMs > 0) await new Promise<void>(resolve => timers.after(delayMs, resolve));
      if (fail !== undefined) throw failure(path);
      const result = await call();
      if (loseAnswer && result === undefined) throw failure(path);
      return result;
    };
    return new Proxy(own, {
      get: (_, name: string) => {
        const member: unknown = Reflect.get(own, name);
        if (typeof member !== 'function') return member;
        return (...args: unknown[]) => {
          const [path] = args;
          if (typeof path !== 'string' || !`${path}/`.startsWith(`${STORE_ROOT}/`))
            return member.apply(own, args);
          if (name === 'rename') this.onUpload(String(args[1]));
          const call = (): unknown => member.apply(shared, args);
          return ['open', 'rename', 'removeTree'].includes(name)
            ? disturbed(path, name === 'rename', call)
            : call();
        };
      },
    });
  }
}
