import { beforeEach, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { incarnationIdAt } from '../../../../../src/broker/metadata/incarnation-id.ts';
import { CheckpointFile } from '../../../../../src/broker/log/disk/checkpoint-file.ts';
import { StoreClaim } from '../../../../../src/programs/restore/store-claim.ts';
import { LEASE_MS, OwnerRecords } from '../../../../../src/broker/tiered/owner/owner-records.ts';
import { StoreOwnership } from '../../../../../src/broker/tiered/owner/store-ownership.ts';
import { OWNER_FILE, TOKEN_INTERVAL_MAX_MS } from '../../../../../src/broker/tiered/owner/token-chain.ts';
import { guardedStore } from '../../../../../src/broker/tiered/store/read-only-guard.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { MemoryStore } from '../../../../support/tier/memory-store.ts';

const INTERVAL_MS = TOKEN_INTERVAL_MAX_MS;
const KEEP_MS = 60 * INTERVAL_MS;
const config = brokerConfig(`healing.keep.ms=${KEEP_MS}`);
let runtime: ManualRuntime;
let bucket: MemoryStore;
let starts: number;

beforeEach(() => {
  runtime = new ManualRuntime();
  bucket = new MemoryStore(runtime.timers);
  starts = 0;
});

async function pass(ms: number): Promise<void> {
  await runtime.settle();
  for (let leftMs = ms; leftMs > 0; leftMs -= 2_000) await runtime.pass(Math.min(2_000, leftMs));
}

function newDisk(): MemoryDisk {
  const disk = new MemoryDisk();
  disk.makeDirectorySync('/data');
  disk.syncDirectorySync('/');
  return disk;
}

/** The metadata of a cluster. The first topic is the catalog. */
function clusterOf(clusterId: string, ...topicIds: string[]) {
  return { clusterId, topicIds, registered: new Map<number, { incarnationId: string; fenced: boolean }>() };
}

function start(cluster = clusterOf('original', 'catalog', 'orders'), disk = newDisk(), brokerId = 1) {
  const random = Buffer.alloc(16, ++starts).toString('base64url');
  const incarnationId = incarnationIdAt(disk.placeOfSync('/data'), random);
  const link = bucket.connect();
  const logger = new MemoryLogger();
  const state = { hasSession: true };
  cluster.registered.set(brokerId, { incarnationId, fenced: false });
  const ownership = new StoreOwnership({
    ...{ logger, brokerId, incarnationId, clusterId: cluster.clusterId, directory: '/data' },
    runtime: { ...runtime, disk },
    config: () => config,
    records: new OwnerRecords(link, ''),
    isReadOnly: () => false,
    hasSession: () => state.hasSession,
    catalogId: () => cluster.topicIds[0],
    topicIds: () => cluster.topicIds,
    registrations: () => cluster.registered,
  });
  ownership.start();
  const store = guardedStore(
    link,
    () => false,
    change => ownership.permit(change),
  );
  const outcome = async (work: Promise<void>): Promise<string> => {
    let result = 'waits';
    work.then(() => (result = 'done')).catch((error: Error) => (result = error.message));
    await runtime.settle();
    return result;
  };
  return {
    ...{ cluster, disk, link, logger, state, ownership, store, incarnationId },
    write: () => outcome(store.put('object', Buffer.from(incarnationId))),
    remove: () => outcome(store.remove(['object'])),
    stop: () => ownership.close(),
    /** Returns the disk as the next process finds it. */
    crash(): MemoryDisk {
      const left = disk.clone();
      left.crash('lose');
      ownership.close();
      return left;
    },
  };
}
type Broker = ReturnType<typeof start>;

const copyOf = ({ cluster }: Broker) => ({ ...cluster, registered: new Map(cluster.registered) });

function beginTakeOver(...brokers: Broker[]): Promise<StoreClaim> {
  const claiming = brokers.map(({ ownership, incarnationId }) => ({
    chain: ownership.chain!,
    incarnationId,
  }));
  return StoreClaim.begin(runtime, new OwnerRecords(bucket, ''), brokers[0]!.cluster.topicIds, claiming);
}

async function takeOver(...brokers: Broker[]): Promise<void> {
  const done = (await beginTakeOver(...brokers)).complete(brokers[0]!.cluster.clusterId);
  await Promise.all([done, pass(INTERVAL_MS + 2 * LEASE_MS)]);
}

async function expectOwner(broker: Broker): Promise<void> {
  expect([await broker.write(), await broker.remove()]).toEqual(['done', 'done']);
  expect(broker.ownership).toMatchObject({ problem: undefined, trustsCopies: true });
}

async function expectFenced(broker: Broker, reason: string): Promise<void> {
  expect(await broker.remove()).toContain(reason);
  expect(await broker.write()).toContain(reason);
  expect(broker.ownership).toMatchObject({ isFenced: true, trustsCopies: false });
  expect(broker.logger.messages('error')).not.toEqual([]);
}

describe('a take-over', () => {
  const startCopy = (id: string) => start(clusterOf(id, `catalog-of-${id}`, 'orders'));

  test('has fenced a running original when it resolves, and the original can take the store back', async () => {
    const [original, copy] = [start(), startCopy('copy')];
    await expectOwner(original);
    let removal: Promise<string> | undefined;
    void (await beginTakeOver(copy)).complete('copy').then(() => (removal = original.remove()));
    while (removal === undefined) await runtime.pass(100);
    expect(await removal).toContain('the cluster copy has taken the store over');
    await expectOwner(copy);
    await takeOver(original);
    await expectOwner(original);
    await expectFenced(copy, 'the cluster original');
  });

  test('fences an original that returns, and one that was cut off all the time', async () => {
    const [stopped, cutOff] = [start(), start(undefined, undefined, 2)];
    await pass(0);
    stopped.stop();
    cutOff.link.fault = () => ({ fail: 'unavailable' });
    await takeOver(startCopy('copy'));
    expect(await cutOff.remove()).toContain('unavailable');
    cutOff.link.fault = () => undefined;
    await expectFenced(cutOff, 'the cluster copy');
    await expectFenced(start(stopped.cluster, stopped.disk), 'the cluster copy');
  });

  test('leaves alone other clusters in the prefix, and a cluster that is formatted again with its id', async () => {
    const other = start(clusterOf('other', 'its-catalog', 'its-topic'));
    const original = start();
    await takeOver(startCopy('copy'));
    const formatted = start(clusterOf('original', 'new-catalog', 'new-orders'));
    await takeOver(formatted);
    await expectOwner(other);
    await expectOwner(formatted);
    await expectFenced(original, 'the cluster copy');
  });

  test.each([0, 1])('succeeds for one of two copies that try at once (lag %i)', async lag => {
    const copies = [startCopy('a'), startCopy('b')];
    const claims = await Promise.all(copies.map(copy => beginTakeOver(copy)));
    const results: Promise<boolean>[] = [];
    for (const [index, claim] of claims.entries()) {
      const done = claim.complete(copies[index]!.cluster.clusterId);
      results.push(done.then(() => true).catch(() => false));
      if (lag > 0) await pass(2 * LEASE_MS);
    }
    await pass(2 * LEASE_MS);
    const won = await Promise.all(results);
    expect(won.toSorted()).toEqual([false, true]);
    await expectOwner(copies[won.indexOf(true)]!);
    await expectFenced(copies[won.indexOf(false)]!, 'has taken the store over');
  });

  test('by a restore succeeds on each of its machines, at once or one after the other', async () => {
    const original = start();
    const begin = () => StoreClaim.begin(runtime, new OwnerRecords(bucket, ''), ['orders'], []);
    const [first, second, third] = [await begin(), await begin(), await begin()];
    await Promise.all([first.complete('copy'), second.complete('copy'), pass(2 * LEASE_MS)]);
    await Promise.all([third.complete('copy'), pass(2 * LEASE_MS)]);
    expect(bucket.keys().filter(key => key.includes('/claims/'))).toHaveLength(1);
    await expectOwner(startCopy('copy'));
    await expectFenced(original, 'the cluster copy');
  });

  test('sees an owner that runs and makes no backups, and not one that has stopped', async () => {
    const [original, copy] = [start(), start(clusterOf('copy', 'new-catalog', 'catalog', 'orders'))];
    const watch = async () => {
      const running = (await beginTakeOver(copy)).isOwnerRunning(2 * INTERVAL_MS, () => {});
      await pass(3 * INTERVAL_MS);
      return running;
    };
    await pass(0);
    expect(await watch()).toBe(true);
    original.stop();
    expect(await watch()).toBe(false);
  });

  test('ends a long removal of the original', async () => {
    const original = start();
    await pass(0);
    for (let i = 0; i < 500; i++) bucket.objects.set(`orders/${i}`, Buffer.alloc(1));
    original.link.fault = ({ operation }) => (operation === 'remove' ? { delayMs: LEASE_MS } : undefined);
    const removal = original.store.removeAll('orders/').catch((error: Error) => error.message);
    await takeOver(startCopy('copy'));
    expect(await removal).toContain('has taken the store over');
    expect(bucket.keys('orders/').length).toBeGreaterThanOrEqual(300);
  });
});

describe('an owner that cannot be read', () => {
  test('allows no deletion if its claim is corrupt, until the next take-over', async () => {
    const original = start();
    bucket.objects.set('odradek-check/owner/claims/4.copy', Buffer.from('{"topic'));
    await pass(INTERVAL_MS);
    expect([await original.write(), await original.remove()]).toEqual([
      'done',
      expect.stringContaining('claims/4.copy is corrupt'),
    ]);
    expect(original.ownership.trustsCopies).toBe(false);
    await takeOver(original);
    await expectOwner(original);
  });

  test('allows copies and no deletion without the right to list', async () => {
    bucket.fault = ({ operation }) => (operation === 'list' ? { fail: 'denied' } : undefined);
    const broker = start();
    expect([await broker.write(), await broker.remove()]).toEqual([
      'done',
      expect.stringContaining('denied'),
    ]);
  });

  test('allows no deletion on an answer that is older than the lease', async () => {
    const broker = start();
    await pass(LEASE_MS);
    bucket.fault = ({ operation }) => (operation === 'list' ? { delayMs: LEASE_MS } : undefined);
    const removal = broker.store.remove(['object']).catch((error: Error) => error.message);
    await pass(4 * LEASE_MS);
    expect(await removal).toContain('to name its owner');
  });
});

describe('a copy of a disk', () => {
  const COPY = 'one of the two disks is a copy';

  test.each([0, 5])(
    'is fenced if it starts %i intervals after it was made, and writes nothing',
    async age => {
      const original = start();
      await pass(INTERVAL_MS);
      const disk = original.disk.clone();
      await pass(age * INTERVAL_MS);
      const clone = start(copyOf(original), disk);
      expect(await clone.write()).not.toBe('done');
      await pass(4 * INTERVAL_MS);
      expect(bucket.keys().filter(key => key === 'object' || key.includes(clone.incarnationId))).toEqual([]);
      await expectFenced(clone, COPY);
      await expectOwner(original);

      original.stop();
      await expectFenced(start(clone.cluster, clone.crash()), COPY);
      await expectOwner(start(original.cluster, original.disk));
    },
  );

  test('of a stopped broker leaves one owner if both start at once', async () => {
    const first = start();
    await pass(0);
    first.stop();
    const twins = [start(copyOf(first), first.disk.clone()), start(copyOf(first), first.disk.clone())];
    await pass(2 * INTERVAL_MS);
    expect(twins.map(({ ownership }) => ownership.isFenced).sort()).toEqual([false, true]);
  });

  test('from before the first token is fenced while the original runs, also after its own restart', async () => {
    const original = start();
    await pass(INTERVAL_MS);
    const clone = start(copyOf(original));
    await pass(4 * INTERVAL_MS);
    await expectFenced(clone, COPY);
    original.stop();
    await expectFenced(start(clone.cluster, clone.crash()), COPY);
  });

  test('becomes the owner by a take-over, stays so after a crash, and fences the original', async () => {
    const original = start();
    await pass(0);
    const clone = start(copyOf(original), original.disk.clone());
    await pass(3 * INTERVAL_MS);
    await takeOver(clone);
    await expectOwner(clone);
    await expectFenced(original, COPY);
    const restarted = start(clone.cluster, clone.crash());
    await pass(3 * INTERVAL_MS);
    await expectOwner(restarted);
  });

  test('does not get at the store through a broker that is added to its cluster', async () => {
    const original = start();
    await pass(0);
    const clone = start(copyOf(original), original.disk.clone());
    const added = start(clone.cluster, newDisk(), 2);
    expect(await added.remove()).toBe('waits');
    await pass(4 * INTERVAL_MS);
    await expectFenced(added, 'a copy of this cluster');
    await expectOwner(original);
    await takeOver(clone, added);
    await expectOwner(added);
  });
});

describe('a cluster in a new place', () => {
  let machines = 0;
  const elsewhere = (disk: MemoryDisk): MemoryDisk =>
    Object.assign(disk.clone(), { machine: `machine-${++machines}` });

  async function stoppedCluster(): Promise<[Broker, Broker]> {
    const first = start();
    const brokers: [Broker, Broker] = [first, start(first.cluster, newDisk(), 2)];
    await pass(2 * INTERVAL_MS);
    for (const broker of brokers) broker.stop();
    return brokers;
  }

  async function copiedCluster(): Promise<Broker[]> {
    const originals = await stoppedCluster();
    const cluster = copyOf(originals[0]);
    const copies = originals.map(({ disk }, index) => start(cluster, elsewhere(disk), index + 1));
    await pass(4 * INTERVAL_MS);
    return copies;
  }

  async function expectProbation(broker: Broker): Promise<void> {
    expect([await broker.write(), await broker.remove()]).toEqual([
      'done',
      expect.stringContaining('new place'),
    ]);
    expect(broker.ownership).toMatchObject({ problem: undefined, trustsCopies: true });
    expect([...broker.logger.messages('warn'), ...broker.logger.messages('error')]).toEqual([]);
  }

  test('deletes nothing for healing.keep.ms of running time, also with a new broker or after a crash', async () => {
    const [first, second] = (await copiedCluster()) as [Broker, Broker];
    await pass(KEEP_MS / 2);
    const added = start(first.cluster, newDisk(), 3);
    await pass(4 * INTERVAL_MS);
    const disks = [first, second, added].map(broker => broker.crash());
    await pass(KEEP_MS);
    const brokers = disks.map((disk, index) => start(first.cluster, disk, index + 1));
    await pass(KEEP_MS / 2 - 10 * INTERVAL_MS);
    for (const broker of brokers) await expectProbation(broker);
    await pass(4 * INTERVAL_MS);
    for (const broker of brokers) await expectOwner(broker);
  });

  test('deletes after a take-over, also on a broker that was down then, and after a restart', async () => {
    const [first, second] = (await copiedCluster()) as [Broker, Broker];
    second.stop();
    await takeOver(first);
    await expectOwner(first);
    const late = start(first.cluster, second.disk, 2);
    await pass(4 * INTERVAL_MS);
    await expectOwner(late);
    for (const broker of [first, late]) broker.stop();
    await expectOwner(start(first.cluster, first.disk));
  });

  test('takes no confirmation from a broker of its original', async () => {
    const [first, second] = await stoppedCluster();
    const running = start(first.cluster, first.disk);
    const clone = start(copyOf(running), elsewhere(second.disk), 2);
    await pass(6 * INTERVAL_MS);
    await expectProbation(clone);
  });

  test('is not one whose brokers move one after the other', async () => {
    const [first, second] = await stoppedCluster();
    const staying = start(first.cluster, first.disk);
    const moved = start(first.cluster, elsewhere(second.disk), 2);
    await pass(2 * INTERVAL_MS);
    staying.stop();
    const last = start(first.cluster, elsewhere(first.disk));
    await pass(2 * INTERVAL_MS);
    for (const broker of [moved, last]) await expectOwner(broker);
  });

  test('is not one that has rebooted', async () => {
    const [{ cluster, disk }] = await stoppedCluster();
    const place = disk.placeOfSync('/data');
    disk.crash('lose');
    expect(disk.placeOfSync('/data')).not.toBe(place);
    const broker = start(cluster, disk);
    await pass(3 * INTERVAL_MS);
    await expectOwner(broker);
  });

  test('is told from an upgraded one by its place, if an earlier release has written its file', async () => {
    const [first, second] = await stoppedCluster();
    const path = `/data/${OWNER_FILE}`;
    for (const { disk } of [first, second]) {
      const lines = CheckpointFile.read(disk, path)!.filter(line => !line.startsWith('site '));
      disk.replaceFileSync(path, CheckpointFile.format(lines));
    }
    const upgraded = start(first.cluster, first.disk);
    await expectOwner(upgraded);
    upgraded.stop();
    await expectProbation(start(copyOf(second), elsewhere(second.disk), 2));
  });
});

describe('a broker that has been away', () => {
  /** Broker 1 runs, and broker 2 has been down for `intervals`. */
  async function withAbsentBroker(intervals: number, end: 'stop' | 'crash' = 'stop') {
    const running = start();
    const absent = start(running.cluster, newDisk(), 2);
    await pass(2 * INTERVAL_MS);
    if (end === 'stop') absent.stop();
    const disk = end === 'stop' ? absent.disk : absent.crash();
    await pass(intervals * INTERVAL_MS);
    return { running, disk };
  }

  test.each([
    ['stop', 'fenced', 0.5],
    ['stop', 'fenced', 1.9],
    ['stop', 'replaced', 0.5],
    ['crash', 'fenced', 0.5],
  ] as const)(
    'changes nothing in a copy of its cluster (after a %s; its peer is %s there after %d intervals)',
    async (end, fate, intervals) => {
      const { running, disk } = await withAbsentBroker(35, end);
      const copy = copyOf(running);
      const clone = start(copy, disk.clone(), 2);
      expect(await clone.write()).toBe('waits');
      await pass(intervals * INTERVAL_MS);
      if (fate === 'fenced') copy.registered.set(1, { incarnationId: running.incarnationId, fenced: true });
      else start(copy, running.disk.clone());
      await pass(8 * INTERVAL_MS);
      expect(bucket.keys().filter(key => key === 'object' || key.includes(clone.incarnationId))).toEqual([]);
      await expectFenced(clone, 'a copy of this cluster');
      await expectOwner(running);

      const returned = start(running.cluster, disk, 2);
      await pass(4 * INTERVAL_MS);
      await expectOwner(returned);
      expect([...running.logger.messages('error'), ...returned.logger.messages('error')]).toEqual([]);
    },
  );

  test('becomes the owner with its copied cluster by a take-over', async () => {
    const { running, disk } = await withAbsentBroker(35);
    const first = start(copyOf(running), running.disk.clone());
    const second = start(first.cluster, disk, 2);
    await pass(6 * INTERVAL_MS);
    await takeOver(first, second);
    await expectOwner(second);
    await expectFenced(running, 'one of the two disks is a copy');
  });

  test('goes on after one watch while its peer is down, and at once after its next restart', async () => {
    const { running, disk } = await withAbsentBroker(35);
    running.stop();
    running.cluster.registered.set(1, { incarnationId: running.incarnationId, fenced: true });
    const returned = start(running.cluster, disk, 2);
    await pass(3 * INTERVAL_MS);
    await expectOwner(returned);
    returned.stop();
    await expectOwner(start(running.cluster, disk, 2));
  });

  test('goes on at once if it was only for a reboot', async () => {
    const { running, disk } = await withAbsentBroker(25);
    await expectOwner(start(running.cluster, disk, 2));
  });
});

describe('the rightful broker', () => {
  const isTokenPut = ({ operation, key }: { operation: string; key: string }) =>
    operation === 'put' && key.includes('/tokens/');

  test('goes on at once in a store without an owner and after a stop, and leaves few tokens', async () => {
    const first = start();
    await expectOwner(first);
    await pass(20 * INTERVAL_MS);
    first.stop();
    await expectOwner(start(first.cluster, first.disk));
    expect(bucket.keys().length).toBeLessThan(10);
  });

  test.each(['lost', 'late', 'unanswered'])('goes on after crashes at which its token is %s', async fate => {
    let broker = start();
    await pass(0);
    const late: string[] = [];
    bucket.fault = request => {
      if (!isTokenPut(request)) return undefined;
      if (fate === 'late') late.push(request.key);
      return fate === 'unanswered' ? { loseAnswer: true } : { fail: 'unavailable' };
    };
    for (let crashes = 0; crashes < 3; crashes++) {
      await pass(3 * INTERVAL_MS);
      broker = start(broker.cluster, broker.crash());
    }
    bucket.fault = () => undefined;
    for (const key of new Set(late)) {
      bucket.objects.set(key, Buffer.alloc(1));
      await pass(INTERVAL_MS);
    }
    await pass(3 * INTERVAL_MS);
    await expectOwner(broker);
    expect(broker.logger.messages('error')).toEqual([]);
  });

  test.each(['replaced', 'corrupt'])(
    'goes on with a %s disk, beside a process without a session',
    async kind => {
      const old = start();
      const peer = start(old.cluster, newDisk(), 2);
      await pass(4 * INTERVAL_MS);
      old.state.hasSession = false;
      const disk = newDisk();
      if (kind === 'corrupt') disk.replaceFileSync(`/data/${OWNER_FILE}`, Buffer.from('0\n7\nx'));
      const broker = start(old.cluster, disk);
      await pass(5 * INTERVAL_MS);
      await expectOwner(broker);
      expect([...broker.logger.messages('error'), ...peer.logger.messages('error')]).toEqual([]);
      expect(broker.logger.messages('warn')).toEqual(
        kind === 'corrupt' ? [expect.stringContaining('cannot be read')] : [],
      );
    },
  );

  test('goes on if the store goes back to an earlier state', async () => {
    const first = start();
    await pass(0);
    const earlier = new Map(bucket.objects);
    first.stop();
    const second = start(first.cluster, first.disk);
    await pass(5 * INTERVAL_MS);
    bucket.objects.clear();
    for (const [key, content] of earlier) bucket.objects.set(key, content);
    await pass(5 * INTERVAL_MS);
    await expectOwner(second);
  });

  test('deletes while the store is full, and copies while its disk is full', async () => {
    bucket.fault = ({ operation }) => (operation === 'put' ? { fail: 'unavailable' } : undefined);
    const first = start();
    expect(await first.remove()).toBe('done');
    bucket.fault = () => undefined;
    await pass(INTERVAL_MS);
    const disk = first.crash();
    disk.capacityBytes = 0;
    const second = start(first.cluster, disk);
    await pass(5 * INTERVAL_MS);
    await expectOwner(second);
    const third = start(first.cluster, second.crash());
    await pass(3 * INTERVAL_MS);
    await expectOwner(third);
  });
});
