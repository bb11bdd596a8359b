import { chunksOf } from '../../../common/base/collections/lists.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { DESCRIBE_MIRRORS } from '../../../common/protocol/messages/30008-describe-mirrors.ts';
import { COMMIT_MIRROR_OFFSETS } from '../../../common/protocol/messages/30011-commit-mirror-offsets.ts';
import type { CopyProgress } from '../../../common/protocol/mirror-structs.ts';
import type { LeaderChannel } from '../../channels/leader/leader-channel.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import type { Mirror } from '../../metadata/mirrors.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { type CopiedGroup, commitCopiedOffsets, type GroupResult } from './copied-offsets.ts';

const TIMEOUT_MS = 10_000;
const GROUPS_PER_REQUEST = 100;

/** The partition of `__consumer_offsets` whose leader coordinates a group, or a mirror of that name. */
export function coordinatingPartition({ groupCoordinator }: MirrorBroker, name: string): TopicPartition {
  return { topic: InternalTopic.CONSUMER_OFFSETS, partition: groupCoordinator.partitionFor(name) };
}

/** The requests of a mirror's coordinator to the other brokers. */
export class MirrorPeers {
  private readonly broker: MirrorBroker;
  private readonly channel: LeaderChannel;
  private readonly ownProgress: () => readonly CopyProgress[];

  constructor(broker: MirrorBroker, ownProgress: () => readonly CopyProgress[]) {
    this.broker = broker;
    this.channel = broker.openLeaderChannel('mirror', { timeoutMs: TIMEOUT_MS });
    this.ownProgress = ownProgress;
  }

  /** The progress of the copies by `partitionKey`. A partition is missing if its leader has not answered for it. */
  async progress({ name, copies }: Mirror): Promise<Map<string, CopyProgress>> {
    const { topics } = this.broker.metadata();
    const all = [...copies.keys()].flatMap(
      topic => topics.topic(topic)?.partitions.map((_, partition) => ({ topic, partition })) ?? [],
    );
    const progress = new Map<string, CopyProgress>();
    const asked = Array.from(
      Map.groupBy(all, each => this.channel.leaderOf(each)),
      async ([leader, partitions]) => {
        const reported = await this.channel.send(leader, {
          partitions,
          api: DESCRIBE_MIRRORS,
          body: { name, isBrief: true },
          ifLate: 'harmless',
          read: ({ mirrors }) => mirrors[0]?.partitions ?? [],
          here: this.ownProgress,
        });
        for (const each of reported) {
          const topic = topics.topic(each.topic);
          if (topic?.id === each.topicId && topic.partitions[each.partition]?.leader === leader)
            progress.set(partitionKey(each.topic, each.partition), each);
        }
      },
    );
    await Promise.allSettled(asked);
    return progress;
  }

  /** Returns the results by group. If a broker fails, its remaining groups get that error. */
  async commit({ name }: Mirror, groups: readonly CopiedGroup[]): Promise<Map<string, GroupResult>> {
    const { broker, channel } = this;
    const partitionOf = ({ groupId }: CopiedGroup): TopicPartition => coordinatingPartition(broker, groupId);
    const decidedIn = () => {
      const leadership = channel.leadershipOf(coordinatingPartition(broker, name));
      if (leadership === undefined) throw new KafkaError(Errors.NOT_COORDINATOR);
      return [leadership];
    };
    const results = new Map<string, GroupResult>();
    const send = (leader: number, chunk: CopiedGroup[]): Promise<readonly GroupResult[]> => {
      decidedIn();
      const body = { name, groups: chunk };
      return channel.send(leader, {
        partitions: chunk.map(partitionOf),
        api: COMMIT_MIRROR_OFFSETS,
        body,
        ifLate: { decidedIn },
        read: ({ errorCode, groups: answered }) => {
          if (errorCode === Errors.NONE) return answered;
          throw new KafkaError(errorCode);
        },
        here: () => commitCopiedOffsets(broker, body),
      });
    };
    const sent = Array.from(
      Map.groupBy(groups, each => channel.leaderOf(partitionOf(each))),
      async ([leader, own]) => {
        try {
          for (const chunk of chunksOf(own, GROUPS_PER_REQUEST)) {
            const answers = await send(leader, chunk);
            for (const [index, { groupId }] of chunk.entries()) results.set(groupId, answers[index]!);
          }
        } catch (error) {
          if (!(error instanceof KafkaError)) throw error;
          for (const { groupId } of own)
            if (!results.has(groupId)) results.set(groupId, { errorCode: error.code, behindIn: [] });
        }
      },
    );
    // No request may be left running, or it could follow those of the next checkpoint.
    await Promise.allSettled(sent);
    await Promise.all(sent);
    return results;
  }

  close(): void {
    this.channel.close();
  }
}
