import {
  BATCH_LENGTH_POSITION,
  CRC_POSITION,
  type RecordBatch,
} from '../../../src/common/record/record-batch.ts';
import { batchesIn } from '../disk-batches.ts';
import { leads } from '../move-leader.ts';
import type { ClusterNode } from '../sim-node.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { World } from '../world.ts';
import { logOf, PLACE, type WrittenLog } from './written-log.ts';

const STEP_MS = 20;
const DIRECTORY = `/disk1/${PLACE.topic}-${PLACE.partition}`;
const OFFSET_BYTES = 8;

/** A truncation reads from the index entry before its cut, and also cuts corruption that it meets there. */
const INDEXED_BATCHES = 8;

/** Each step waits until its condition holds. */
type Steps<Result = void> = Generator<() => boolean, Result, void>;

interface Target {
  readonly path: string;
  readonly batch: RecordBatch;
}

/**
 * Corruptions replicas at the moments when a broker draws conclusions from bytes that no check has read: before a start,
 * and before a truncation. Up to four bytes of a batch change. An episode begins when
 * all earlier corruption is repaired, and each batch stays sound on two replicas.
 */
export class CorruptionEpisodes {
  private readonly world: World;
  private readonly written: WrittenLog;
  private readonly random: SimRandom;
  private readonly brokers: readonly ClusterNode[];
  /** The corrupt batches that are still on a disk. */
  private spoilt: { node: ClusterNode; path: string; bytes: Buffer; offset: number }[] = [];

  constructor(world: World, written: WrittenLog) {
    this.world = world;
    this.written = written;
    this.random = world.randomFor('corruption episodes');
    this.brokers = world.nodes.filter(({ isBroker }) => isBroker);
    world.restartDelayMs = () => undefined;
    const steps = this.run();
    let isDue = steps.next().value!;
    world.onPeriod(STEP_MS, () => {
      this.spoilt = this.spoilt.filter(
        ({ node, path, bytes }) =>
          node.disk.paths().includes(path) && node.disk.contentOf(path).includes(bytes),
      );
      for (const node of this.brokers) node.isRotten = this.spoilt.some(each => each.node === node);
      if (world.phase === 'safety' && isDue()) isDue = steps.next().value!;
    });
  }

  get lack(): string | undefined {
    const [first] = this.spoilt;
    return first && `offset ${first.offset} of ${first.node.process.name} is still corrupt`;
  }

  private *run(): Steps {
    const episodes = [
      this.stopOne,
      this.deposeLeader,
      this.tearTail,
      this.stopOne,
      this.killAll,
      this.moveLast,
    ];
    for (let count = 0; ; count++) {
      yield () => this.isAtRest;
      yield* episodes[count % episodes.length]!.call(this);
    }
  }

  /** Also waits for an active segment with batches to corruption. */
  private get isAtRest(): boolean {
    if (this.written.firstUnexpired === undefined || (this.lack ?? this.world.lack()) !== undefined)
      return false;
    return this.brokers.every(node => {
      const log = logOf(node);
      return (
        log?.corruption.all.length === 0 &&
        Number(log.highWatermark) - Number(log.segments.active.baseOffset) > 15
      );
    });
  }

  /** The oldest segment decides about retention, and the last one about the end of the log. */
  private *stopOne(): Steps {
    const { world, random } = this;
    const node = random.pick(this.brokers);
    const log = logOf(node)!;
    node.process.schedule(node.process.incarnation, 0, 'stop', () => node.stop());
    yield () => !node.process.isAlive;
    const targets = this.targetsOn(node, Number(log.highWatermark));
    const unexpired = this.written.firstUnexpired!;
    this.spoil(node, targets.filter(({ batch }) => batch.baseOffset <= unexpired).slice(-3));
    this.spoil(
      node,
      targets.filter(({ path }) => path === log.segments.active.log.path),
    );
    if (random.chance(0.5)) this.changeEpochDigit(node);
    yield* this.restart([node], Number(log.logEndOffset));
    world.sometimes('a stopped broker was corrupted');
  }

  /** The corruption is in unsynced bytes. A second kill follows before it is repaired. */
  private *killAll(): Steps {
    const { world, brokers, random } = this;
    const endOffset = Math.min(...brokers.map(node => Number(logOf(node)!.logEndOffset)));
    for (const node of brokers) world.kill(node);
    for (const node of brokers) {
      const isMarker = random.chance(0.7);
      const targets = this.targetsOn(node, endOffset);
      this.spoil(node, targets.filter(({ batch }) => batch.isControlBatch === isMarker).slice(-4));
    }
    for (const node of brokers) world.start(node);
    yield () => brokers.every(({ server }) => server?.services !== undefined);
    for (const node of brokers) world.kill(node);
    yield* this.restart(brokers, endOffset);
    world.sometimes('three killed brokers were corrupted');
  }

  /** No batch behind it shows that its base offset is too high. */
  private *moveLast(): Steps {
    const { world, random } = this;
    const node = random.pick(this.brokers);
    const { path } = logOf(node)!.segments.active.log;
    world.kill(node);
    const batch = batchesIn(node.disk, path).at(-1)!;
    const offset = Number(batch.baseOffset);
    const bit = random.pick(
      [0, 1, 2, 3, 4, 5, 20, 40].filter(each => (offset >> each) % 2 === 0 || each > 31),
    );
    const bytes = Buffer.from(batch.bytes);
    bytes.writeBigInt64BE(BigInt(offset + 2 ** bit));
    world.corrupt(node, path, batch.position, bytes.subarray(0, OFFSET_BYTES));
    this.spoilt.push({ node, path, bytes, offset });
    yield* this.restart([node], offset, offset + batch.count);
    world.sometimes('the last batch of a killed broker was moved');
  }

  private *deposeLeader(): Steps {
    const { world } = this;
    const node = this.brokers.find(each => leads(each, PLACE));
    if (node === undefined) return;
    const log = logOf(node)!;
    const reconnect = yield* this.cutOff(node);
    const { life, highWatermark, segments } = log;
    const { path } = segments.floor(highWatermark)!.log;
    this.spoil(
      node,
      this.targetsOn(node, Number(highWatermark) - INDEXED_BATCHES).filter(each => each.path === path),
    );
    reconnect();
    yield () => log.life !== life;
    world.sometimes('a corrupt replica was truncated');
  }

  /** No other replica has the torn batch, nor the valid ones behind it. */
  private *tearTail(): Steps {
    const { world } = this;
    const node = this.brokers.find(each => leads(each, PLACE));
    if (node === undefined) return;
    const log = logOf(node)!;
    const sharedEnd = Number(log.stagedEndOffset);
    const reconnect = yield* this.cutOff(node);
    yield () => Number(log.logEndOffset) - Number(log.segments.active.baseOffset) > 2;
    world.kill(node);
    this.spoil(node, this.targetsOn(node, Infinity).slice(-2));
    reconnect();
    yield* this.restart([node], sharedEnd);
  }

  /** Cuts a leader off, and waits until another broker leads. Returns a function that ends the fault. */
  private *cutOff(node: ClusterNode): Steps<() => void> {
    const { network, nodes } = this.world;
    const links = nodes
      .filter(each => each !== node)
      .flatMap(({ host }) => [[node.host, host] as const, [host, node.host] as const]);
    for (const link of links) network.block(...link);
    yield () => this.brokers.some(each => each !== node && leads(each, PLACE));
    return () => {
      for (const link of links) network.unblock(...link);
    };
  }

  /** A start must keep all records below `endOffset`, and find none from `endMax` on. */
  private *restart(nodes: readonly ClusterNode[], endOffset: number, endMax = Infinity): Steps {
    const { world } = this;
    const loading = new Set(nodes);
    for (const node of nodes) world.start(node);
    // The log is looked at before it can fetch what it has cut.
    world.onTick(() => {
      for (const node of loading) {
        const end = node.server?.services?.logManager.getLog(PLACE)?.logEndOffset;
        if (end === undefined) continue;
        loading.delete(node);
        const message = `the start of ${node.process.name} has cut the offsets ${end} to ${endOffset - 1}`;
        if (end < endOffset) world.violation({ invariant: 'S4', message });
        if (end > endMax)
          world.violation({ invariant: 'S4', message: `${node.process.name} ends at ${end}, not ${endMax}` });
      }
    });
    yield () => nodes.every(({ isUp }) => isUp);
  }

  /** The batches below `end` that are sound everywhere, and have a sound batch behind them in their file. */
  private targetsOn({ disk }: ClusterNode, end: number): Target[] {
    const isNearCorruption = ({ baseOffset }: RecordBatch): boolean =>
      this.spoilt.some(({ offset }) => Math.abs(offset - Number(baseOffset)) <= 1);
    return disk
      .paths()
      .filter(path => path.startsWith(`${DIRECTORY}/`) && path.endsWith('.log'))
      .sort()
      .flatMap(path =>
        batchesIn(disk, path)
          .slice(0, -1)
          .map(batch => ({ path, batch })),
      )
      .filter(({ batch }) => batch.nextOffset < end && !isNearCorruption(batch));
  }

  /** Corrupts one of `targets`: its length, or bytes that the checksum covers. */
  private spoil(node: ClusterNode, targets: readonly Target[]): void {
    const { world, random } = this;
    if (targets.length === 0) return;
    const { path, batch } = random.pick(targets);
    const bytes = Buffer.from(batch.bytes);
    const at = random.chance(0.6) ? BATCH_LENGTH_POSITION : random.between(CRC_POSITION, bytes.length - 4);
    bytes.writeInt32BE(bytes.readInt32BE(at) ^ random.between(1, 2 ** 31 - 1), at);
    world.corrupt(node, path, batch.position + at, bytes.subarray(at, at + 4));
    this.spoilt.push({ node, path, bytes, offset: Number(batch.baseOffset) });
  }

  private changeEpochDigit(node: ClusterNode): void {
    const { world, random } = this;
    const path = `${DIRECTORY}/leader-epoch-checkpoint`;
    const digit = random.pick([...node.disk.contentOf(path).toString().matchAll(/\d/g)].slice(2));
    world.corrupt(node, path, digit.index, Buffer.from(String(Number(digit[0]) ^ 1)));
    world.sometimes('a digit of the leader epochs was changed');
  }
}
