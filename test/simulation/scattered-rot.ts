import { ByteReader, MalformedError } from '../../src/common/base/bytes/byte-reader.ts';
import { codecOf } from '../../src/common/protocol/codec.ts';
import { FetchRequest, FetchResponse } from '../../src/common/protocol/messages/01-fetch.ts';
import { batchesOf, PARTITION_LEADER_EPOCH_POSITION } from '../../src/common/record/record-batch.ts';
import { RETAINED_TOPIC } from './checkers/kept-records.ts';
import { batchesIn } from './disk-batches.ts';
import { MovedBatch } from './moved-batch.ts';
import type { SimConnection, SimSocket } from './sim-connection.ts';
import type { ClusterNode } from './sim-node.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

const LOOK_MS = 50;
/** Before this time the logs have few records. */
const QUIET_MS = 2_000;
/** The length, the correlation id and the tagged fields. */
const RESPONSE_HEADER_BYTES = 9;

/** A corrupt batch. */
interface Flip {
  readonly node: ClusterNode;
  /** The name of the partition. */
  readonly name: string;
  readonly bytes: Buffer;
  readonly baseOffset: number;
  readonly isOfCompacted: boolean;
}

/**
 * Changes bytes on several replicas of a partition at once, in committed batches, and leaves the brokers to repair them.
 * Each batch stays sound on one replica at least. Nodes die in the middle of their repairs, or all brokers are killed
 * several times. Some copies arrive corrupt, as from a broker that checks nothing.
 *
 * A node is rotten until its files no longer have the corrupt bytes, and the cluster is not whole before that (`M11`).
 * The usual checkers then find every record that a repair has cut or changed.
 */
export class ScatteredRot {
  private readonly world: World;
  private readonly random: SimRandom;
  private readonly moved: MovedBatch;
  private flips: Flip[] = [];
  /** The batches that were corrupted on their way to a repair. */
  private readonly badCopies: Buffer[] = [];
  /** The connections of repairs, with the version of their last Fetch. */
  private readonly fetchVersions = new WeakMap<SimConnection, number>();

  constructor(world: World) {
    this.world = world;
    this.random = world.randomFor('scattered rot');
    this.moved = new MovedBatch(world);
  }

  start(): void {
    const { world } = this;
    world.network.onSend = (socket, bytes) => this.onSend(socket, bytes);
    world.onPeriod(LOOK_MS, () => this.look());
  }

  private strike(): void {
    const { world, random } = this;
    const brokers = world.nodes.filter(node => node.isBroker);
    if (!brokers.every(node => node.isUp && world.mayLose(node, 'everything'))) return;
    const move = this.moved.strike(brokers);
    if (move !== undefined) {
      this.flips.push({ ...move, isOfCompacted: true });
      return;
    }
    const names = new Set(
      brokers.flatMap(node =>
        Array.from(node.server!.services!.replicaManager.partitions(), ({ name }) => name),
      ),
    );
    const targets = [...names].filter(name => !name.startsWith(`${RETAINED_TOPIC}-`));
    for (let count = random.between(1, 6); count > 0 && targets.length > 0; count--)
      this.strikePartition(brokers, targets.splice(random.below(targets.length), 1)[0]!);
    if (this.flips.length === 0) return;
    if (random.chance(0.4)) this.doom(random.pick(this.flips).node);
    else if (random.chance(0.5)) this.killAll(brokers, random.between(2, 3));
  }

  /** Each further kill follows soon after all brokers have loaded their logs. */
  private killAll(brokers: readonly ClusterNode[], times: number): void {
    const { world, random } = this;
    for (const node of brokers) {
      world.kill(node);
      world.scheduler.after(random.scaled(20, 500), 'restart', () => world.start(node));
    }
    const again = (): void => {
      if (world.phase !== 'safety' || this.flips.length === 0) return;
      if (brokers.every(node => node.server?.services !== undefined && world.mayDie(node))) {
        world.sometimes('corrupt replicas were killed repeatedly');
        this.killAll(brokers, times - 1);
      } else world.scheduler.after(random.scaled(20, 500), 'are the logs loaded', again);
    };
    if (times > 1) again();
  }

  private strikePartition(brokers: readonly ClusterNode[], name: string): void {
    const { world, random } = this;
    const replicas = brokers.flatMap(node => {
      const partitions = [...node.server!.services!.replicaManager.partitions()];
      const { log, isLeader } = partitions.find(each => each.name === name) ?? {};
      return log === undefined ? [] : [{ node, log, isLeader }];
    });
    if (replicas.length < 3 || replicas.some(({ log }) => log.topicId !== replicas[0]!.log.topicId)) return;
    const committed = Math.min(...replicas.map(({ log }) => Number(log.highWatermark)));
    // Replicas that are compacted differently cannot always be joined, so one stays whole.
    const isOfCompacted = replicas.some(({ log }) => log.config.cleanupPolicy.has('compact'));
    const spared = isOfCompacted ? random.pick(replicas) : undefined;
    const victims = replicas.filter(each => each !== spared && random.chance(0.8));
    const wanted = random.below(Math.max(1, committed));
    for (const { node, log, isLeader } of victims) {
      const offset = random.chance(0.5) ? wanted + random.below(10) : random.below(Math.max(1, committed));
      // A closed segment of a leader may be between its check and its upload, where S2 does not hold.
      const segment = log.isTiered && isLeader ? log.segments.active : log.segments.floor(offset);
      const { path } = (segment ?? log.segments.first!).log;
      if (!node.disk.paths().includes(path) || log.disk.isDiskSlow) continue;
      const batch = batchesIn(node.disk, path).find(each => each.lastOffset >= offset);
      if (batch === undefined || batch.nextOffset >= committed) continue;
      const baseOffset = Number(batch.baseOffset);
      const alike = this.flips.filter(each => each.name === name && each.baseOffset === baseOffset);
      if (alike.length >= replicas.length - 1) continue;
      // A base offset next to a gap is left to MovedBatch.
      const first = isOfCompacted ? PARTITION_LEADER_EPOCH_POSITION - 4 : 0;
      const at = random.between(first, random.chance(0.4) ? 20 : batch.sizeInBytes - 1);
      const bytes = Buffer.from(batch.bytes);
      if (random.chance(0.5)) bytes[at]! ^= 1 << random.below(8);
      else
        bytes.fill(random.pick([0, random.bytes(8)]), at, Math.min(bytes.length, at + random.pick([8, 512])));
      if (bytes.equals(batch.bytes)) continue;
      world.corrupt(node, path, batch.position + at, bytes.subarray(at));
      if (log.isTiered) world.sometimes('a tiered log was corrupted');
      this.flips.push({ node, name, bytes, baseOffset, isOfCompacted });
    }
    if (this.flips.filter(each => each.name === name).length >= 3)
      world.sometimes('three replicas were corrupted');
  }

  /** The node is killed soon after it has begun to set corrupt bytes aside. */
  private doom(node: ClusterNode): void {
    const { world, random } = this;
    const setAside = (): number => node.disk.paths().filter(path => path.endsWith('.bytes')).length;
    const before = setAside();
    const look = (): void => {
      if (world.phase !== 'safety' || !node.isRotten || !node.process.isAlive) return;
      if (setAside() === before) {
        world.scheduler.after(1, 'has a repair begun', look);
        return;
      }
      if (world.nodes.some(each => !each.isUp || each.diedUnnoticed || each.disk.isDoomed)) return;
      node.disk.faults.crashAfterChanges = random.below(12);
      node.disk.onCrashPoint = () => {
        if (world.options.durability === 'fsync') world.losePower(node);
        else world.kill(node);
        world.sometimes('died during a repair');
        world.scheduler.after(random.scaled(20, 1_000), 'restart', () => world.start(node));
      };
    };
    look();
  }

  private look(): void {
    const { world } = this;
    if (this.flips.length === 0) {
      if (world.phase === 'safety' && world.nowMs > QUIET_MS && this.random.chance(0.1)) this.strike();
      return;
    }
    const before = this.flips;
    this.flips = before.filter(flip => isOnDisk(flip, flip.bytes));
    for (const gone of before.filter(flip => !this.flips.includes(flip))) {
      const { node, name } = gone;
      if (this.badCopies.some(bytes => isOnDisk(gone, bytes)))
        world.violation({
          invariant: 'bad-repair',
          message: `${name} of ${node.process.name} has a copy that arrived corrupt`,
        });
      world.note(`${name} of ${node.process.name} is whole again`);
      world.sometimes(
        gone.isOfCompacted ? 'a compacted log lost its corruption' : 'a log lost its corruption',
      );
      node.isRotten = this.flips.some(each => each.node === node);
    }
  }

  private onSend(socket: SimSocket, bytes: Buffer): void {
    const { connection } = socket;
    if (socket === connection.client) {
      const isFetch = bytes.length > 14 && bytes.readInt16BE(4) === FetchRequest.apiKey;
      if (isFetch && bytes.toString('latin1', 14, 14 + bytes.readInt16BE(12)).endsWith('-repair'))
        this.fetchVersions.set(connection, bytes.readInt16BE(6));
      return;
    }
    const version = this.fetchVersions.get(connection);
    if (version === undefined || this.world.phase !== 'safety' || !this.random.chance(0.25)) return;
    try {
      const answer = codecOf(FetchResponse, version).decode(new ByteReader(bytes, RESPONSE_HEADER_BYTES));
      const [batch] = batchesOf(answer.responses[0]?.partitions[0]?.records ?? Buffer.alloc(0));
      if (batch === undefined) return;
      const at = this.random.chance(0.3) ? PARTITION_LEADER_EPOCH_POSITION + 3 : batch.sizeInBytes - 2;
      const start = bytes.indexOf(batch.bytes);
      bytes[start + at]! ^= 1;
      this.badCopies.push(Buffer.from(bytes.subarray(start, start + batch.sizeInBytes)));
      this.world.sometimes('a repair got a corrupt copy');
    } catch (error) {
      // The bytes are a part of an answer.
      if (!(error instanceof MalformedError)) throw error;
    }
  }
}

function isOnDisk(flip: Flip, bytes: Buffer): boolean {
  return filesOf(flip).some(path => flip.node.disk.contentOf(path).includes(bytes));
}

function filesOf({ node, name }: Flip): string[] {
  return node.disk.paths().filter(path => path.includes(`/${name}/`) && path.endsWith('.log'));
}
