import { describe, expect, it } from 'vitest';
import type { PartitionFacts } from '../../../../../src/broker/log/directories/kept-fate.ts';
import type { LogManager } from '../../../../../src/broker/log/directories/log-manager.ts';
import type { StrayMark } from '../../../../../src/broker/log/format/log-file-names.ts';
import type { OpenHealingSource } from '../../../../../src/common/base/healing.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, DIRECTORY, LOG_CONFIG, openManager, TP } from '../log-fixture.ts';

const ID = '4sYNNVlkRVWWN2t2xZ0lpg';
const KEEP_MS = 20_000;
const MIB = 1024 * 1024;
const IN_SYNC: PartitionFacts = { isTopicDeleted: false, isInSync: true, here: 'unassigned' };
const DELETED = { ...IN_SYNC, isTopicDeleted: true };
const CONFIG = { ...LOG_CONFIG, segmentBytes: 500, fileDeleteDelayMs: 100 };

class Scene {
  runtime = new ManualRuntime();
  readonly disk = this.runtime.disk;
  manager!: LogManager;
  facts: PartitionFacts | undefined = IN_SYNC;
  private sources: OpenHealingSource[] = [];

  /** Starts a broker with a replica of three records and the given set-aside files. */
  static async with(...files: string[]): Promise<Scene> {
    const scene = new Scene();
    await scene.start();
    const log = scene.manager.getOrCreateLog(TP, ID);
    for (let count = 0; count < 3; count++) log.appendAsLeader(batchOf({ valueBytes: 200 }), 0);
    await scene.pass(500);
    for (const name of files) scene.disk.replaceFileSync(`${DIRECTORY}/${name}`, Buffer.from('records'));
    scene.announce();
    return scene;
  }

  async start(): Promise<void> {
    this.sources = [];
    const healing = { note() {}, addSource: (source: OpenHealingSource) => this.sources.push(source) };
    this.manager = await openManager(this.runtime, CONFIG, { healing, minFreeBytes: () => MIB });
    this.announce();
    this.manager.startExpiry({ nodeId: 1, keepMs: () => KEEP_MS, factsOf: () => this.facts });
  }

  private announce(): void {
    for (const path of this.disk.paths())
      if (path.endsWith('.bytes')) this.manager.environment.onSetAside!(path);
  }

  async restart(wallMs = this.runtime.clock.wallMs()): Promise<void> {
    this.runtime.die();
    this.disk.crash('keep');
    this.runtime = new ManualRuntime({ disk: this.disk, startMs: wallMs, seed: wallMs % 1_000_003 });
    await this.start();
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 500) await this.runtime.pass(500);
  }

  retire(stray?: StrayMark): void {
    this.manager.asyncDelete(TP, { stray });
  }

  /** The names of the set-aside files, and `log` if there are segments. */
  get left(): string[] {
    const names = this.disk.paths().flatMap(path => /([^/]*\.bytes|log)$/.exec(path)?.[1] ?? []);
    return [...new Set(names)].sort();
  }

  /** Everything in the log directory that concerns the partition. */
  get entries(): string[] {
    return this.disk
      .readDirectorySync('/data')
      .flatMap(({ name }) => (/orders|kept-checkpoint$/.test(name) ? name : []));
  }

  get alerts(): string[] {
    return this.sources.flatMap(source => [...source()]).map(({ state }) => state);
  }
}

const [ASIDE, LOST, EARLIER] = ['aside-0-1.bytes', 'lost-0-1.bytes', 'set-aside-0-1.bytes'];

describe('set-aside files', () => {
  it('expire, except for last copies and those of earlier releases', async () => {
    const scene = await Scene.with(ASIDE, LOST, EARLIER);
    await scene.pass(KEEP_MS - 1_000);
    expect(scene.left).toEqual([ASIDE, 'log', LOST, EARLIER]);
    await scene.pass(2_000);
    expect([scene.left, scene.alerts, scene.entries]).toEqual([
      ['log', LOST, EARLIER],
      ['blocked'],
      ['orders-0'],
    ]);
  });

  it('do not pass their age to a later file of the same name', async () => {
    const scene = await Scene.with(ASIDE);
    await scene.pass(KEEP_MS - 2_000);
    scene.retire();
    scene.manager.getOrCreateLog(TP, ID);
    scene.disk.replaceFileSync(`${DIRECTORY}/${ASIDE}`, Buffer.from('later'));
    scene.manager.environment.onSetAside!(`${DIRECTORY}/${ASIDE}`);
    await scene.pass(5_000);
    expect(scene.left).toEqual([ASIDE]);
  });

  it('raise the alert only for a last copy, and until it is removed by hand', async () => {
    const scene = await Scene.with(ASIDE, LOST, EARLIER);
    await scene.pass(1_000);
    expect(scene.alerts).toEqual(['blocked']);
    scene.disk.removeFileSync(`${DIRECTORY}/${LOST}`);
    await scene.pass(6_000);
    expect(scene.alerts).toEqual([]);
  });

  it.each([undefined, 'spare'] as const)(
    'a last copy outlives its replica (%s), but not its topic',
    async mark => {
      const scene = await Scene.with(ASIDE, LOST);
      scene.retire(mark);
      await scene.pass(2 * KEEP_MS);
      await scene.restart();
      await scene.pass(1_000);
      expect([scene.left, scene.alerts]).toEqual([[LOST], ['blocked']]);
      scene.facts = DELETED;
      await scene.pass(1_000);
      expect([scene.entries, scene.alerts]).toEqual([[], []]);
    },
  );
});

describe('a stray replica', () => {
  it('keeps its age over restarts, whatever the clock says', async () => {
    const scene = await Scene.with();
    scene.retire('spare');
    for (const days of [400, -800, 400]) {
      await scene.pass(KEEP_MS * 0.3);
      await scene.restart(scene.runtime.clock.wallMs() + days * 86_400_000);
    }
    await scene.pass(1_000);
    expect([scene.left, scene.alerts]).toEqual([['log'], []]);
    await scene.pass(KEEP_MS * 0.3);
    expect(scene.entries).toEqual([]);
  });

  it.each<[StrayMark, PartitionFacts | undefined, string[]]>([
    ['spare', IN_SYNC, []],
    ['spare', { ...IN_SYNC, isInSync: false }, ['log']],
    ['spare', undefined, ['log']],
    ['held', IN_SYNC, ['log']],
  ])('marked %s, with %j, leaves %j on a disk that is short of space', async (mark, facts, left) => {
    const scene = await Scene.with();
    scene.facts = facts;
    scene.retire(mark);
    scene.disk.capacityBytes = MIB;
    await scene.pass(3_000);
    expect(scene.left).toEqual(left);
  });

  it.each(['', 's0e3l0waiting'])('of an earlier release (%s) goes only at a request', async facts => {
    const scene = await Scene.with();
    const path = `${DIRECTORY}.${'a'.repeat(32)}${facts}-stray`;
    scene.disk.renameSync(DIRECTORY, path);
    scene.facts = DELETED;
    await scene.restart();
    await scene.pass(2 * KEEP_MS);
    expect([scene.left, scene.alerts]).toEqual([['log'], []]);
    void scene.manager.keptAt(path)!.remove(path);
    await scene.pass(500);
    expect(scene.entries).toEqual([]);
  });

  it('is described from memory while its disk hangs', async () => {
    const scene = await Scene.with();
    scene.retire('held');
    await scene.pass(1_000);
    scene.disk.hangs = () => true;
    let kinds: string[] = [];
    void scene.manager
      .keptAt('/data')!
      .describe()
      .then(all => (kinds = all.map(({ kind }) => kind)));
    await scene.pass(4_000);
    expect(kinds).toEqual(['held']);
  });

  it('that cannot be deleted takes no log directory offline, and goes later', async () => {
    const scene = await Scene.with();
    scene.disk.fault = (operation, path) =>
      operation === 'remove' && path.includes('-stray') ? { code: 'EACCES' } : undefined;
    scene.facts = DELETED;
    scene.retire('held');
    await scene.pass(2_000);
    expect([scene.left, scene.manager.hasOfflineLogDirs]).toEqual([['log'], false]);
    scene.disk.fault = undefined;
    await scene.pass(6_000);
    expect(scene.entries).toEqual([]);
  });

  it.each<[StrayMark | undefined, PartitionFacts, string[]]>([
    [undefined, IN_SYNC, [LOST]],
    ['old', IN_SYNC, [LOST]],
    ['held', DELETED, []],
    [undefined, DELETED, []],
  ])('marked %s, with %j, leaves %j after a kill at any step of its removal', async (mark, facts, left) => {
    for (let steps = 0; ; steps++) {
      const scene = await Scene.with(LOST);
      scene.facts = facts;
      scene.retire(mark);
      let count = 0;
      scene.disk.fault = (operation, path) =>
        /remove|rename/.test(operation) && path.includes('orders') && count++ >= steps
          ? { code: 'EIO' }
          : undefined;
      await scene.pass(2_000);
      await scene.restart();
      await scene.pass(2_000);
      expect([steps, scene.left, scene.entries.length]).toEqual([steps, left, left.length]);
      if (count <= steps) return expect(steps).toBeGreaterThan(3);
    }
  });
});

describe('a log directory with room for two copies', () => {
  it('admits a third when one is done, and is full only if nothing can free room', async () => {
    const scene = await Scene.with();
    const { manager, disk } = scene;
    const { replacements } = manager;
    const [one, two, three] = [1, 2, 3].map(partition => manager.getOrCreateLog({ ...TP, partition }, ID));
    disk.capacityBytes = 26 * MIB;
    await scene.pass(1_000);
    expect([one, two, three].map(log => replacements.admit(log!, 10 * MIB))).toEqual([
      'admitted',
      'admitted',
      'wait',
    ]);
    replacements.discard(one!);
    expect(replacements.admit(three!, 10 * MIB)).toBe('admitted');
    for (const log of [two, three]) replacements.discard(log!);
    scene.retire('spare');
    expect(replacements.admit(one!, 30 * MIB)).toBe('wait');
    await scene.pass(1_000);
    expect([replacements.admit(one!, 30 * MIB), scene.entries.join()]).toEqual([
      'full',
      expect.not.stringMatching('stray'),
    ]);
  });
});
