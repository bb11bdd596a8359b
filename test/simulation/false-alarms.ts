import type { ClusterNode } from './sim-node.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { World } from './world.ts';

const LOOK_MS = 100;
/** After a wrong read this many reads of the same file are right, so that the wrong one is not repeated. */
const RIGHT_READS = 10;

/**
 * In a third of the seeds, brokers suspect sound segments, also while those are cut, compacted or deleted. Some reads
 * of their checks have a flipped bit or fail with EIO, once.
 *
 * In all seeds, a broker must register no corruption unless a fault has corrupted its disk (`false-corruption`).
 */
export class FalseAlarms {
  private readonly world: World;
  private readonly random: SimRandom;
  private readonly isActive: boolean;
  private readonly corrupt = new Set<number>();

  constructor(world: World) {
    this.world = world;
    this.random = world.randomFor('false alarms');
    this.isActive = this.random.chance(1 / 3) && world.options.isRoutine !== true;
    world.onNodeChange((node, change) => {
      if (change === 'corrupt') this.corrupt.add(node.id);
      if (change === 'wiped') this.corrupt.delete(node.id);
    });
    if (this.isActive) for (const node of world.nodes) this.misreadOn(node);
    world.onPeriod(LOOK_MS, () => {
      for (const node of world.nodes) this.look(node);
    });
  }

  private misreadOn({ disk }: ClusterNode): void {
    const { world, random } = this;
    const rightReads = new Map<string, number>();
    disk.onUncachedRead = (path, bytes) => {
      const left = rightReads.get(path) ?? 0;
      rightReads.set(path, Math.max(0, left - 1));
      if (world.phase !== 'safety' || left > 0 || !path.endsWith('.log') || bytes.length === 0) return;
      if (!random.chance(0.5)) return;
      rightReads.set(path, RIGHT_READS);
      world.sometimes('a read was wrong once');
      if (random.chance(0.2)) throw Object.assign(new Error(`EIO: once, in ${path}`), { code: 'EIO' });
      bytes[random.below(random.chance(0.3) ? Math.min(17, bytes.length) : bytes.length)]! ^=
        1 << random.below(8);
    };
  }

  private look(node: ClusterNode): void {
    const { world, random } = this;
    const logManager = node.server?.services?.logManager;
    if (logManager === undefined || !node.isUp) return;
    for (const log of this.corrupt.has(node.id) ? [] : logManager.corruption.logs) {
      for (const { firstOffset, endOffset, kind, foundBy, isUnsynced } of log.corruption.all) {
        // A power failure leaves unknown ranges on a sound disk.
        if (isUnsynced) continue;
        const range = `${kind} at offsets ${firstOffset} to ${endOffset} (exclusive), found by ${foundBy}`;
        world.violation({
          invariant: 'false-corruption',
          message: `${log.directory} of ${node.process.name}: ${range}`,
        });
      }
    }
    const logs = [...logManager.allLogs].filter(log => log.logEndOffset > 0);
    if (!this.isActive || world.phase !== 'safety' || logs.length === 0 || !random.chance(0.3)) return;
    const log = random.pick(logs);
    const segment = random.chance(0.5) ? log.segments.active : random.pick(log.segments.all);
    // The check begins in a turn of the node, and not while it is paused.
    logManager.environment.runtime.timers.soon(() => log.corruption.suspect(segment, 0, 'read'));
  }
}
