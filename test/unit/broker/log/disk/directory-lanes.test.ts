import { describe, expect, it } from 'vitest';
import { DirectoryLane } from '../../../../../src/broker/log/disk/directory-lane.ts';
import { DirectoryLanes } from '../../../../../src/broker/log/disk/directory-lanes.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

/** Operations that end when the test says so. */
class Operations {
  readonly begun: string[] = [];
  private readonly ends = new Map<string, () => void>();

  begin(name: string): () => Promise<void> {
    return () => {
      this.begun.push(name);
      return new Promise(resolve => this.ends.set(name, resolve));
    };
  }

  async end(name: string): Promise<void> {
    this.ends.get(name)!();
    await new Promise(resolve => setImmediate(resolve));
  }
}

describe('the lane of a log directory', () => {
  it('runs a few operations at a time, the others in order, and always has room for a write', async () => {
    const { clock, timers } = new ManualRuntime();
    const lane = new DirectoryLane(clock, timers, 3);
    const operations = new Operations();
    for (const name of ['a', 'b', 'c', 'd']) void lane.run(operations.begin(name));
    expect(operations.begun).toEqual(['a', 'b']);
    void lane.run(operations.begin('write'), 'write');
    void lane.run(operations.begin('next write'), 'write');
    expect(operations.begun).toEqual(['a', 'b', 'write']);
    await operations.end('a');
    expect(operations.begun.slice(3)).toEqual(['c']);
    await operations.end('write');
    expect(operations.begun.slice(4)).toEqual(['next write']);
    await operations.end('b');
    expect(operations.begun.slice(5)).toEqual(['d']);
  });

  it.each([1, 3, 15])(
    'gives reads, fsyncs and changes a turn while writes keep coming (%i slots)',
    async slots => {
      const runtime = new ManualRuntime();
      const { disk } = runtime;
      Object.assign(disk, { parallelOperations: slots + 1 });
      disk.makeDirectorySync('/logs');
      const lanes = new DirectoryLanes(runtime, ['/logs']);
      const file = lanes.openSync('/logs/file', 'write');
      const done = new Set<string>();
      disk.hangs = () => true;
      for (let i = 0; i < 200; i++) void file.write([Buffer.from('x')], 0);
      for (let i = 0; i < 200; i++) void file.sync().then(() => done.add('fsync'));
      void file.read(Buffer.alloc(1), 0, 1, 0).then(() => done.add('read'));
      void lanes.space('/logs').then(() => done.add('space'));
      const run = async () => void done.add('change');
      lanes.laneOf('/logs').changes.add({ kind: 'remove', path: '/logs/other', run });
      for (let round = 0; round < 5; round++) {
        disk.release();
        disk.hangs = () => true;
        await runtime.settle();
      }
      expect([...done].sort()).toEqual(['change', 'fsync', 'read', 'space']);
    },
  );

  describe('is not slow because', () => {
    function busyMachine() {
      const runtime = new ManualRuntime();
      let waitedMs = 0;
      const clock = { ...runtime.clock, coreWaitMs: () => waitedMs };
      const lane = new DirectoryLane(clock, runtime.timers, 3);
      const waitForCore = (ms: number): void => {
        runtime.nowMs += ms;
        waitedMs += ms;
      };
      return { runtime, lane, waitForCore, file: runtime.disk.openSync('/file', 'write') };
    }

    it('a call on the event loop waited for a core', () => {
      const { runtime, lane, waitForCore, file } = busyMachine();
      runtime.disk.fault = () => void waitForCore(80);
      lane.writeNow(file, [Buffer.from('x')], 0);
      lane.timed(() => waitForCore(80));
      expect(lane.isSlow).toBe(false);
      // A wait before the call does not excuse the disk.
      waitForCore(500);
      lane.timed(() => {
        runtime.nowMs += 60;
      });
      expect(lane.isSlow).toBe(true);
    });

    it('the process waited for a core during an operation', async () => {
      const { runtime, lane, waitForCore } = busyMachine();
      void lane.run(() => new Promise(() => {}));
      await runtime.settle();
      waitForCore(300);
      await runtime.pass(0);
      expect(lane.isSlow).toBe(false);
      await runtime.pass(300);
      expect(lane.isSlow).toBe(true);
    });

    it.each([
      ['a busy event loop notices the ends of writes late', false],
      ['of anything but writes that take long', true],
    ])('%s', async (_, isDiskSlow) => {
      const { runtime, lane, file } = busyMachine();
      lane.timed(() => {
        runtime.nowMs += 60;
      });
      for (let i = 0; i < 20; i++) {
        runtime.disk.hangs = () => true;
        const write = lane.write([Buffer.from('x')], () => file.write([Buffer.from('x')], 0));
        if (isDiskSlow) await runtime.pass(100);
        else runtime.nowMs += 100;
        runtime.disk.release();
        await write;
        await runtime.pass(0);
      }
      expect(lane.isSlow).toBe(isDiskSlow);
    });
  });

  it('is slow while something takes long and some time after, not when the process itself stood still', async () => {
    const runtime = new ManualRuntime();
    const lane = new DirectoryLane(runtime.clock, runtime.timers, 3);
    const operations = new Operations();
    let warnings = 0;
    lane.onSlowForLong = () => warnings++;
    void lane.run(operations.begin('quick'));
    await runtime.settle();
    runtime.nowMs += 60_000;
    await operations.end('quick');
    await runtime.pass(1_000);
    expect(lane.isSlow).toBe(false);
    void lane.run(operations.begin('slow'));
    await runtime.pass(100);
    expect(lane.isSlow).toBe(false);
    await runtime.pass(400);
    expect([lane.isSlow, warnings]).toEqual([true, 0]);
    for (let i = 0; i < 100; i++) await runtime.pass(300);
    expect([lane.isSlow, warnings > 0]).toEqual([true, true]);
    await operations.end('slow');
    await runtime.pass(9_000);
    expect(lane.isSlow).toBe(true);
    await runtime.pass(2_000);
    expect(lane.isSlow).toBe(false);
    lane.close();
    expect(runtime.pendingTimers).toBe(0);
  });

  it('is slow after a write that kept the event loop', () => {
    const runtime = new ManualRuntime();
    runtime.disk.makeDirectorySync('/a');
    const lanes = new DirectoryLanes(runtime, ['/a', '/b']);
    const file = lanes.openSync('/a/file', 'write');
    runtime.disk.fault = () => {
      runtime.nowMs += 30;
      return undefined;
    };
    file.writeSync([Buffer.from('x')], 0);
    expect([lanes.laneOf('/a/file').isSlow, lanes.laneOf('/b').isSlow]).toEqual([true, false]);
  });

  it('leaves threads of the pool to others however many directories hang', async () => {
    for (const [threads, directories, each] of [
      [4, 1, 3],
      [4, 2, 1],
      [16, 2, 7],
      [16, 5, 3],
    ] as const) {
      const runtime = new ManualRuntime();
      Object.assign(runtime.disk, { parallelOperations: threads });
      runtime.disk.hangs = () => true;
      const paths = Array.from({ length: directories }, (_, i) => `/d${i}`);
      const lanes = new DirectoryLanes(runtime, paths);
      for (const path of paths) {
        runtime.disk.makeDirectorySync(path);
        const file = lanes.openSync(`${path}/file`, 'write');
        for (let i = 0; i < 20; i++) {
          void file.sync();
          void file.write([Buffer.from('x')], 0);
        }
      }
      await runtime.settle();
      expect(runtime.disk.hanging.length).toBe(each * directories);
      expect(runtime.disk.hanging.length).toBeLessThan(threads);
    }
  });
});

it('the free space of a slow disk falls with each write, also before the disk has answered', async () => {
  const runtime = new ManualRuntime();
  runtime.disk.makeDirectorySync('/logs');
  runtime.disk.capacityBytes = 10_000;
  const disk = new DirectoryLanes(runtime, ['/logs']);
  const lane = disk.laneOf('/logs');
  const file = disk.openSync('/logs/file', 'create');
  expect(disk.spaceSync('/logs').usableBytes).toBe(10_000);
  file.writeSync([Buffer.alloc(1000)], 0);
  lane.mayDefer = () => true;
  lane.timed(() => {
    runtime.nowMs += 100;
  });
  expect(lane.stateAt('/logs').defers).toBe(true);
  for (let written = 1000; written < 5000; written += 1000) {
    expect(disk.spaceSync('/logs').usableBytes).toBe(10_000 - written);
    await runtime.settle();
    const write = file.write([Buffer.alloc(1000)], written);
    await runtime.settle();
    await write;
  }
  disk.close();
});
