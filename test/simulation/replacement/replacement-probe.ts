import { MetadataImage } from '../../../src/broker/metadata/image/metadata-image.ts';
import type { PartitionRegistration } from '../../../src/broker/metadata/image/partition-registration.ts';
import type { Workload } from '../simulation-types.ts';
import type { World } from '../world.ts';

/** A move as the metadata tells it, read without the code under test. */
interface Move {
  readonly topicId: string;
  readonly partition: number;
  readonly from: number;
  readonly to: number;
  readonly reason: string;
}

/** Adds the checks of automatic replacement to a workload. The cluster is whole only when replacement rests. */
export function withReplacementProbe(world: World, workload: Workload): Workload {
  let before = MetadataImage.EMPTY;
  world.onTick(process => {
    const after = world.nodes.find(node => node.process === process)?.server?.metadata();
    if (after === undefined || after.highestOffset <= before.highestOffset) return;
    if (after.topics !== before.topics) new Step(world, before, after).check();
    before = after;
  });
  let controller = world.activeController();
  world.onPeriod(100, () => {
    const active = world.activeController();
    if (active === undefined) return;
    if (active !== controller && movesIn(before).length > 0)
      world.sometimes('the controller changed during a move');
    controller = active;
  });
  return { ...workload, lack: () => unrest(world) ?? workload.lack?.() };
}

function unrest(world: World): string | undefined {
  for (const { resource, values } of world.metadata()?.configs.resources.values() ?? [])
    for (const key of values.keys())
      if (key.startsWith('healing.')) return `broker ${resource.name} still has ${key}`;
  return undefined;
}

function movesIn({ configs, cluster }: MetadataImage): Move[] {
  return [...cluster.brokers.keys()].flatMap(to =>
    (configs.broker(to).get('healing.replacement.incoming')?.split(',') ?? []).map(entry => {
      const [topicId, partition, from, reason] = entry.split(':') as [string, string, string, string];
      return { topicId, partition: Number(partition), from: Number(from), to, reason };
    }),
  );
}

/** The change from one committed image to a later one. */
class Step {
  private readonly world: World;
  private readonly before: MetadataImage;
  private readonly after: MetadataImage;

  constructor(world: World, before: MetadataImage, after: MetadataImage) {
    this.world = world;
    this.before = before;
    this.after = after;
  }

  check(): void {
    const moves = [...movesIn(this.before), ...movesIn(this.after)];
    for (const move of new Map(moves.map(each => [JSON.stringify(each), each])).values()) {
      const old = this.before.topics.partitionById(move.topicId, move.partition);
      const now = this.after.topics.partitionById(move.topicId, move.partition);
      // Only a single change of the partition can be judged.
      if (old === undefined || now?.partitionEpoch !== old.partitionEpoch + 1) continue;
      if (!old.replicas.includes(move.to) && now.replicas.includes(move.to)) this.checkStart(move, old, now);
      else if (old.addingReplicas.join() === `${move.to}`) this.checkProgress(move, now);
    }
  }

  private checkStart(move: Move, old: PartitionRegistration, now: PartitionRegistration): void {
    const { before, after } = this;
    this.world.sometimes(move.reason === 'away' ? 'a lost replica was copied' : 'a broker was filled');
    if (old.leader < 0 || old.replicas.length < 2) this.fail(move, 'begins at what may be the only copy');
    if (old.addingReplicas.length + old.removingReplicas.length > 0)
      this.fail(move, 'replaces a reassignment');
    if (!now.replicas.includes(move.from))
      this.fail(move, 'drops the old replica before the new one is in sync');
    const holds = (id: number): boolean =>
      [before, after].every(({ topics }) =>
        [...topics.topics()].some(({ partitions }) =>
          partitions.some(({ replicas }) => replicas.includes(id)),
        ),
      );
    const isAway = (id: number): boolean =>
      !after.cluster.isActive(id) && before.cluster.broker(id) === after.cluster.broker(id);
    const other = [...after.cluster.brokers.keys()].find(id => id !== move.from && isAway(id) && holds(id));
    if (other !== undefined) this.fail(move, `begins while broker ${other} is away too`);
    if (move.reason === 'away' && this.world.node(move.from).process.isAlive)
      this.world.sometimes('a replica was replaced on a false alarm');
  }

  private checkProgress(move: Move, now: PartitionRegistration): void {
    if (!now.replicas.includes(move.to)) this.world.sometimes('a move was cancelled');
    else if (!now.replicas.includes(move.from)) {
      this.world.sometimes('a move was completed');
      if (!now.isr.includes(move.to) && now.addingReplicas.length === 0)
        this.fail(move, 'ends without a copy in sync');
    } else if (
      now.leader === move.to &&
      now.addingReplicas.includes(move.to) &&
      now.removingReplicas.join() === `${move.from}`
    ) {
      this.fail(move, 'has made the unfinished copy the leader');
    } else if (now.leader < 0) this.world.sometimes('a partition lost its leader during a move');
  }

  private fail({ topicId, partition, from, to }: Move, what: string): void {
    const name = `${this.after.topics.topicById(topicId)?.name}-${partition}`;
    this.world.violation({
      invariant: 'replacement',
      message: `the move of ${name} from ${from} to ${to} ${what}`,
    });
  }
}
