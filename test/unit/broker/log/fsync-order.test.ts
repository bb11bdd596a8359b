import { describe, expect, it } from 'vitest';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import type { MemoryDisk } from '../../../support/runtime/memory-disk.ts';
import { batchOf, closeManager, DIRECTORY, openLog, readAll } from './log-fixture.ts';
import { Replica } from '../healing/repair/repair-fixture.ts';

const FIRST_FILE = `${DIRECTORY}/00000000000000000000.log`;
const SIZE = batchOf().length;

/** Offsets 0 to 3 in the first segment and 4 in the second, all on disk. */
async function filled(): Promise<Replica> {
  const replica = await Replica.open({ segmentBytes: 4 * SIZE });
  replica.append(Array.from({ length: 5 }, (_, offset) => batchOf({ text: `v${offset}` })));
  await replica.until(replica.log.flush());
  await replica.runtime.pass(60_000);
  return replica;
}

// A file system may write a file or a directory at any time, without the others. Random torn writes seldom draw these cases.
describe.each<[string, (disk: MemoryDisk) => void]>([
  ['the file names', disk => disk.syncDirectorySync(DIRECTORY)],
  ['the bytes of the first segment', disk => disk.openSync(FIRST_FILE, 'existing').syncSync()],
])('a power failure that spares only %s', (_, spare) => {
  /** Yields the disks that are left if the power fails before each disk operation of `work`, and after the last one. */
  async function* failures(prepare: () => Promise<Replica>, work: (replica: Replica) => Promise<unknown>) {
    for (let steps = 0, left = -1; left < 0; steps++) {
      const replica = await prepare();
      const { disk } = replica.runtime;
      left = steps;
      disk.fault = operation => (operation !== 'read' && left-- <= 0 ? { code: 'EIO' } : undefined);
      await work(replica).catch(error => {
        if (left >= 0) throw error;
      });
      replica.runtime.die();
      disk.crash('keep');
      spare(disk);
      disk.crash('lose');
      yield disk.clone();
    }
  }

  const start = (disk: MemoryDisk) => Replica.open({}, new ManualRuntime({ disk }));

  it('leaves the old or the repaired segment, at each step of a repair', async () => {
    const other = await filled();
    const corrupt = async (): Promise<Replica> => {
      const own = await filled();
      own.flip(1);
      await own.scrub();
      return own;
    };
    const repair = (own: Replica): Promise<void> => {
      own.sources = [other.source];
      own.repairer.start();
      return own.runtime.pass(1);
    };
    const found = new Set<string>();
    for await (const disk of failures(corrupt, repair)) found.add((await start(disk)).bytes.toString('hex'));
    expect([...found]).toEqual([await corrupt(), other].map(({ bytes }) => bytes.toString('hex')));
  });

  it('keeps the records below the cut, at each step of a truncation that copies the segment', async () => {
    // An earlier process may have given the pages of the file to a socket.
    const restarted = async (): Promise<Replica> => {
      const replica = await Replica.open({ segmentBytes: 1_000_000 });
      replica.append(Array.from({ length: 8 }, () => batchOf({ valueBytes: 20_000 })));
      return replica.restart('stop');
    };
    const truncate = async ({ log, runtime }: Replica): Promise<void> => {
      log.truncateTo(3);
      await runtime.settle();
    };
    const counts = new Set<number>();
    for await (const disk of failures(restarted, truncate))
      counts.add((await readAll((await start(disk)).log)).length);
    expect([...counts]).toEqual([8, 3]);
  });

  it('keeps the bytes of an incomplete batch, at each step of the start that sets them aside', async () => {
    const rest = (await filled()).bytes.subarray(2 * SIZE, 3 * SIZE - 1);
    const shortened = async (): Promise<Replica> => {
      const replica = await filled();
      await closeManager(replica.opened);
      replica.runtime.disk.setContent(FIRST_FILE, replica.bytes.subarray(0, 3 * SIZE - 1));
      return replica;
    };
    const places = new Set<string | undefined>();
    for await (const disk of failures(shortened, ({ runtime }) => start(runtime.disk)))
      places.add(disk.paths().find(path => disk.contentOf(path).includes(rest)));
    expect([...places]).toEqual([FIRST_FILE, expect.stringContaining('/aside-')]);
  });
});

describe('a flush', () => {
  it('syncs the names first, since the fsync of a segment may make its name durable without the earlier ones', async () => {
    const { log, runtime } = await openLog();
    log.appendAsLeader(batchOf(), 0);
    const synced: string[] = [];
    runtime.disk.fault = (operation, path) => {
      if (operation.startsWith('sync') && [DIRECTORY, FIRST_FILE].includes(path)) synced.push(path);
      return undefined;
    };
    await Promise.all([log.flush(), runtime.settle()]);
    expect(synced.slice(0, 2)).toEqual([DIRECTORY, FIRST_FILE]);
  });
});
