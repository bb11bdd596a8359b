import type { UnifiedLog } from '../../../src/broker/log/unified-log.ts';
import { MetadataImage } from '../../../src/broker/metadata/image/metadata-image.ts';
import type { SimNode, WorldView } from '../simulation-types.ts';
import { Findings } from './checker.ts';
import { partitionKey } from './history.ts';
import { KeptRecords, type LogLook, RETAINED_TOPIC } from './kept-records.ts';

/** The state of one life of a broker after its last event. */
interface BrokerLife {
  logs: ReadonlyMap<UnifiedLog, LogLook>;
  /** The broker's last image, from the one with the registration of this life on. */
  image: MetadataImage | undefined;
}

/**
 * Gives each change of a log of {@link RETAINED_TOPIC} to {@link KeptRecords}, after the event that made it.
 *
 * A broker that has read its registration is judged by its own image: it may be cut off from the quorum and miss a
 * change, as in Kafka. Before that it is judged by the newest committed metadata of any node.
 */
export class RetentionProbe {
  private readonly world: WorldView;
  private readonly partitionCount: number;
  private readonly kept = new KeptRecords();
  private readonly lives = new Map<SimNode, BrokerLife>();
  private newest = MetadataImage.EMPTY;

  constructor(world: WorldView, partitionCount: number) {
    this.world = world;
    this.partitionCount = partitionCount;
    world.onTick(process => {
      const node = world.nodes.find(each => each.process === process);
      if (node?.process.isAlive === true) this.look(node);
    });
    world.onNodeChange((node, change) => {
      if (change !== 'crashed' && change !== 'powerLost') return;
      // It may have raised a log start, and told a follower, in the event in which it died.
      for (const log of this.lives.get(node)?.logs.keys() ?? []) this.kept.accept(lookAt(node, log));
      this.lives.delete(node);
    });
  }

  private look(node: SimNode): void {
    const { server } = node;
    const image = server?.metadata();
    if (image !== undefined && image.highestOffset > this.newest.highestOffset) this.newest = image;
    const life = this.lives.get(node) ?? { logs: new Map(), image: undefined };
    this.lives.set(node, life);
    const images = [life.image ?? this.newest];
    const registration = image?.cluster.broker(node.id);
    const isRegistered =
      registration !== undefined &&
      registration.incarnationId === server?.sharedServer?.identity.incarnationId;
    if (image !== undefined && (isRegistered || life.image !== undefined)) {
      if (image !== life.image) images.push(image);
      life.image = image;
    }

    const logs = new Map<UnifiedLog, LogLook>();
    for (let partition = 0; partition < this.partitionCount; partition++) {
      const log = server?.services?.logManager.getLog({ topic: RETAINED_TOPIC, partition });
      if (log?.topicId === undefined) continue;
      const before = life.logs.get(log);
      const after = before !== undefined && isUnchanged(log, before) ? before : lookAt(node, log);
      logs.set(log, after);
      if (before === undefined) this.kept.accept(after);
      else if (after !== before) this.judge(before, after, images);
    }
    life.logs = logs;
  }

  private judge(before: LogLook, after: LogLook, images: readonly MetadataImage[]): void {
    const { world } = this;
    const findings = new Findings();
    const configs = images.map(image => image.configs.topic(RETAINED_TOPIC));
    this.kept.check(before, after, configs, world.nowMs, findings);
    if (after.logStartOffset > before.logStartOffset) world.sometimes('retention deleted records');
    for (const { invariant, message } of findings.violations) world.violation({ invariant, message });
  }
}

function lookAt(node: SimNode, log: UnifiedLog): LogLook {
  const { topic, partition } = log.topicPartition;
  return {
    node: node.id,
    partition: partitionKey(log.topicId!, partition),
    name: `${topic}-${partition}`,
    logStartOffset: log.logStartOffset,
    life: log.life,
    segments: [...log.segments.all],
  };
}

function isUnchanged(log: UnifiedLog, { logStartOffset, life, segments }: LogLook): boolean {
  const { all } = log.segments;
  const hasSameSegments =
    all.length === segments.length && all.every((each, slot) => each === segments[slot]);
  return hasSameSegments && log.logStartOffset === logStartOffset && log.life === life;
}
