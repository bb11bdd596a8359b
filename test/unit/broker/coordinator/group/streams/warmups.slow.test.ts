import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { INT64_MAX, type Int64 } from '../../../../../../src/common/base/int64.ts';
import { subtopology } from '../../../../../support/groups/subtopology.ts';
import { type StreamsBeat, StreamsMembers, type Tasks } from './streams-members.ts';

const END = 1_000_000;
const LAG = 10_000;

const upTo = (value: number) => ({ value, min: 0, max: 20 });
const partitionsOf = (tasks: readonly string[] = []): number[] =>
  tasks.flatMap(text => text.split(':')[1]!.split(',').map(Number));

interface Thread {
  readonly processId: string;
  readonly version: number;
  epoch: number;
  tasks: Tasks;
  /** How far it has the state of tasks, by partition. */
  readonly offsets: Map<number, Int64>;
}

/** Threads of an application with one subtopology, which do at once what they are told. */
class Application {
  readonly threads = new Map<string, Thread>();
  readonly s: StreamsMembers;

  private constructor(s: StreamsMembers) {
    this.s = s;
  }

  static async started(tasks: number, warmups: number, standbys = 0): Promise<Application> {
    const s = await StreamsMembers.started({
      warmupReplicas: upTo(warmups),
      standbyReplicas: upTo(standbys),
    });
    s.m.topic('t', tasks);
    s.m.topic('log', tasks);
    return new Application(s);
  }

  async join(id: string, processId = id, version = 1): Promise<void> {
    this.threads.set(id, { processId, version, epoch: 0, tasks: {}, offsets: new Map() });
    await this.beat(id);
  }

  async leave(id: string): Promise<void> {
    this.threads.delete(id);
    await this.s.beat(id, { epoch: -1 });
  }

  async beat(id: string): Promise<void> {
    const thread = this.threads.get(id)!;
    const { epoch, version, processId, tasks, offsets } = thread;
    const taskOffsets = Array.from(offsets, ([partition, offset]) => ({
      subtopologyId: '0',
      partition,
      offset,
    }));
    const taskEndOffsets = taskOffsets.map(task => ({ ...task, offset: END }));
    const beat: StreamsBeat = { epoch, version, processId, owned: tasks, taskOffsets, taskEndOffsets };
    const answer = await this.s.beat(id, beat);
    expect(answer.error).toBe('NONE');
    thread.epoch = answer.epoch!;
    thread.tasks = answer.tasks ?? tasks;
    const copied = [...this.of(id, 'standby'), ...this.of(id, 'warmup')];
    for (const partition of offsets.keys()) if (!copied.includes(partition)) offsets.delete(partition);
    this.checkOwners();
  }

  private checkOwners(): void {
    const active = this.all('active');
    expect(new Set(active).size, 'a task has two owners').toBe(active.length);
    const held = [...this.threads.values()].flatMap(({ processId, tasks }) =>
      partitionsOf(Object.values(tasks).flat()).map(partition => `${processId} ${partition}`),
    );
    expect(new Set(held).size, 'a process has a task twice').toBe(held.length);
  }

  /** Heartbeats until two rounds of them have changed nothing. */
  async settle(): Promise<void> {
    const state = () => JSON.stringify([...this.threads]);
    for (let round = 0, quiet = 0; quiet < 2; round++) {
      expect(round, 'the group does not come to rest').toBeLessThan(30);
      const before = state();
      for (const id of this.threads.keys()) await this.beat(id);
      quiet = state() === before ? quiet + 1 : 0;
    }
  }

  restore(id: string, offset: Int64 = END): void {
    for (const partition of [...this.of(id, 'warmup'), ...this.of(id, 'standby')])
      this.threads.get(id)!.offsets.set(partition, offset);
  }

  of(id: string, role: keyof Tasks): number[] {
    return partitionsOf(this.threads.get(id)!.tasks[role]);
  }

  all(role: keyof Tasks): number[] {
    return [...this.threads.keys()].flatMap(id => this.of(id, role));
  }
}

describe('a task with state that is to move', () => {
  async function twoProcesses(): Promise<Application> {
    const app = await Application.started(4, 1);
    await app.join('a');
    await app.join('b');
    await app.settle();
    return app;
  }

  test('stays with its owner until the next one has caught up, one task after the other', async () => {
    const app = await twoProcesses();
    const tasksAt = async (offset: Int64) => {
      app.restore('b', offset);
      await app.settle();
      return [app.of('a', 'active'), app.of('b', 'warmup'), app.of('b', 'active')];
    };
    expect(await tasksAt(INT64_MAX)).toEqual([[0, 1, 2, 3], [2], []]);
    expect(await tasksAt(END - LAG - 1)).toEqual([[0, 1, 2, 3], [2], []]);
    expect(await tasksAt(END - LAG)).toEqual([[0, 1, 3], [3], [2]]);
    expect(await tasksAt(END)).toEqual([[0, 1], [], [2, 3]]);
  });

  test('moves at once when its owner goes', async () => {
    const app = await twoProcesses();
    await app.leave('a');
    await app.settle();
    expect(app.of('b', 'active')).toEqual([0, 1, 2, 3]);
  });

  test('moves at once when warm-ups are turned off', async () => {
    const app = await twoProcesses();
    app.s.configure({ warmupReplicas: upTo(0) });
    await app.settle();
    expect([app.of('b', 'warmup'), app.of('b', 'active')]).toEqual([[], [2, 3]]);
  });
});

test.each([
  ['within a process', 'a', 1, ['log']],
  ['to a client that reports no offsets', 'b', 0, ['log']],
  ['without state', 'b', 1, []],
])('a task moves at once %s', async (_, processId, version, changelogs) => {
  const app = await Application.started(4, 2);
  app.s.topology = { epoch: 0, subtopologies: [subtopology('0', ['t'], { changelogs })] };
  await app.join('a');
  await app.join('b', processId, version);
  await app.settle();
  expect(app.of('b', 'active')).toEqual([2, 3]);
});

test('whoever joins, leaves and catches up in between, the tasks end up even and with all standbys', async () => {
  const step = fc.tuple(fc.constantFrom('beat', 'beat', 'beat', 'restore', 'leave'), fc.nat(5));
  const steps = fc.array(step, { minLength: 10, maxLength: 60, size: 'max' });
  const sizes = fc.tuple(fc.integer({ min: 1, max: 14 }), fc.integer({ min: 1, max: 3 }), fc.nat(2));
  const property = fc.property(sizes, steps, async ([tasks, warmups, standbys], drawn) => {
    const app = await Application.started(tasks, warmups, standbys);
    await app.join('first');
    for (const [what, thread] of drawn) {
      const id = `thread-${thread}`;
      if (app.threads.has(id)) await app[what](id);
      else await app.join(id, `process-${thread % 4}`);
      if (thread === 0) await app.beat('first');
    }
    await app.settle();
    for (let round = 0; app.all('warmup').length > 0; round++) {
      expect(round, 'warm-ups do not end').toBeLessThan(2 * tasks);
      expect(app.all('active')).toHaveLength(tasks);
      if (standbys === 0) expect(app.all('warmup').length).toBeLessThanOrEqual(warmups);
      for (const id of app.threads.keys()) app.restore(id);
      await app.settle();
    }
    const counts = [...app.threads.keys()].map(id => app.of(id, 'active').length);
    const processes = new Set([...app.threads.values()].map(({ processId }) => processId));
    expect(app.all('active')).toHaveLength(tasks);
    expect(Math.max(...counts)).toBe(Math.ceil(tasks / counts.length));
    expect(app.all('standby')).toHaveLength(tasks * Math.min(standbys, processes.size - 1));
  });
  await fc.assert(property, { numRuns: 60 });
});
