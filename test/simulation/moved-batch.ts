import type { TopicPartition } from '../../src/broker/log/format/topic-partition.ts';
import { RETAINED_TOPIC } from './checkers/kept-records.ts';
import { batchesIn } from './disk-batches.ts';
import type { ClusterNode } from './sim-node.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

interface Move {
  readonly node: ClusterNode;
  /** The name of the partition. */
  readonly name: string;
  readonly topicPartition: TopicPartition;
  readonly path: string;
  readonly position: number;
  /** The true base offset. */
  readonly baseOffset: number;
  /** The batch with its wrong base offset. */
  readonly bytes: Buffer;
}

/**
 * Moves one batch of a follower within a gap of compaction, where only the checksum of its segment's offsets shows it.
 * Fetches do not verify that checksum, and a crash can lose it. So a move that the broker has not found yet is undone
 * when the replica becomes the leader, is copied to another log directory, or stops.
 */
export class MovedBatch {
  private readonly world: World;
  private readonly random: SimRandom;
  private move: Move | undefined;

  constructor(world: World) {
    this.world = world;
    this.random = world.randomFor('moved batch');
    world.onTick(() => this.watch());
  }

  /** All `brokers` must be up. Returns `undefined` if it has moved nothing. */
  strike(brokers: readonly ClusterNode[]): Move | undefined {
    const { world, random } = this;
    if (!random.chance(0.5)) return undefined;
    const moves = brokers.flatMap(node => this.movesOn(node));
    if (moves.length === 0) return undefined;
    const move = random.pick(moves);
    world.corrupt(move.node, move.path, move.position, move.bytes.subarray(0, 8));
    this.move = move;
    return move;
  }

  /** One possible move for each batch next to a gap, in the closed and committed segments of the node's followers. */
  private movesOn(node: ClusterNode): Move[] {
    const moves: Move[] = [];
    for (const { name, log, isLeader } of node.server!.services!.replicaManager.partitions()) {
      if (log === undefined || isLeader || log.disk.isDiskSlow) continue;
      if (name.startsWith(`${RETAINED_TOPIC}-`)) continue;
      // Retention and a tier bring further readers and deletions.
      if (log.config.cleanupPolicy.has('delete') || log.logStartOffset > 0) continue;
      const { topicPartition, segments, highWatermark } = log;
      for (const segment of segments.all.slice(0, -1)) {
        const { path } = segment.log;
        const end = segments.endOf(segment, log.logEndOffset);
        if (end > highWatermark || segment.offsetSum.bytes < segment.writtenBytes) continue;
        const batches = node.disk.paths().includes(path) ? batchesIn(node.disk, path) : [];
        for (const [slot, batch] of batches.entries()) {
          const baseOffset = Number(batch.baseOffset);
          const lowest = Number(batches[slot - 1]?.nextOffset ?? segment.baseOffset);
          const highest = Number(batches[slot + 1]?.baseOffset ?? end) - batch.lastOffsetDelta - 1;
          const wrong = this.random.between(lowest, highest);
          if (wrong === baseOffset) continue;
          const bytes = Buffer.from(batch.bytes);
          bytes.writeBigInt64BE(BigInt(wrong));
          moves.push({ node, name, topicPartition, path, position: batch.position, baseOffset, bytes });
        }
      }
    }
    return moves;
  }

  private watch(): void {
    const { world, move } = this;
    if (move === undefined) return;
    const { node, name, topicPartition, path, position, bytes } = move;
    const content = node.disk.storage.statSync(path) && node.disk.contentOf(path);
    if (content?.subarray(position, position + bytes.length).equals(bytes) !== true) {
      this.move = undefined;
      return;
    }
    const services = node.process.isAlive ? node.server?.services : undefined;
    if (services !== undefined) {
      const { logManager, replicaManager } = services;
      if (logManager.getLog(topicPartition)?.corruption.all.length) {
        world.sometimes('a moved batch was found');
        return;
      }
      const isLeader = [...replicaManager.partitions()].some(each => each.name === name && each.isLeader);
      if (!isLeader && logManager.getLog(topicPartition, true) === undefined) return;
    }
    const original = Buffer.alloc(8);
    original.writeBigInt64BE(BigInt(move.baseOffset));
    world.corrupt(node, path, position, original);
  }
}
