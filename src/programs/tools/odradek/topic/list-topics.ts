import { InternalTopic } from '../../../../broker/metadata/topic-name.ts';
import { listTopics, type TopicState } from '../../../../common/client/admin/topics.ts';
import { incompleteTopics } from '../../../diagnosis/incomplete-topics.ts';
import { command } from '../../frame/command.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';

export const listCommand = command({
  usage: 'list',
  summary: 'show the topics, their partitions and replicas, and what is wrong with them',
  options: {
    ...READ_OPTIONS,
    internal: { type: 'boolean', default: false, describe: "Show the cluster's own topics too" },
  },
  async run(context, args) {
    const { all, incomplete } = await withCluster(context, args, async client => {
      const all = await listTopics(client);
      return {
        all,
        incomplete: await incompleteTopics(
          client,
          all.map(({ name }) => name),
        ),
      };
    });
    // Brokers do not flag the catalog of the tier as internal.
    const isOwn = ({ name, isInternal }: TopicState) =>
      isInternal || name === InternalTopic.REMOTE_LOG_METADATA;
    const topics = all.filter(topic => args.internal || !isOwn(topic));
    const lines = topics.map(({ name, id, isInternal, partitions }) => ({
      name,
      id,
      isInternal,
      isBeingRestored: incomplete.has(name),
      partitions: partitions.length,
      replicationFactor: partitions[0]?.replicas.length ?? 0,
      withoutLeader: partitions.filter(({ leader }) => leader < 0).length,
      underReplicated: partitions.filter(({ isr, replicas }) => isr.length < replicas.length).length,
    }));
    if (args.json) {
      printJson(context, lines);
    } else if (lines.length === 0) {
      context.print("There are no topics. 'odradek topic create NAME' makes one.");
    } else {
      printTable(
        context,
        ['topic', 'partitions', 'replicas', 'state'],
        lines.map(each => [each.name, each.partitions, each.replicationFactor, stateOf(each)]),
      );
    }
    return 0;
  },
});

function stateOf(topic: {
  readonly isBeingRestored: boolean;
  readonly withoutLeader: number;
  readonly underReplicated: number;
}): string {
  if (topic.withoutLeader > 0) return `${topic.withoutLeader} without a leader`;
  if (topic.isBeingRestored) return 'restore not complete';
  return topic.underReplicated > 0 ? `${topic.underReplicated} not in sync` : 'ok';
}
