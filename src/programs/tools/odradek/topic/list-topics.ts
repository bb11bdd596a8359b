import { InternalTopic } from '../../../../broker/metadata/topic-name.ts';
import { describeTopicUsage } from '../../../../common/client/admin/topic-usage.ts';
import { listTopics, type TopicState } from '../../../../common/client/admin/topics.ts';
import { incompleteTopics } from '../../../diagnosis/incomplete-topics.ts';
import { command } from '../../frame/command.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import {
  compareUsage,
  USAGE_HEAD,
  type UsageOrder,
  unknownNotes,
  usageCells,
  usageJson,
} from './usage-columns.ts';

const TRACELESS =
  "Offsets expire, and some consumers never commit. Before you delete a topic, also look at 'odradek top'.";

export const listCommand = command({
  usage: 'list',
  summary: 'show the topics, their partitions and replicas, and what is wrong with them',
  options: {
    ...READ_OPTIONS,
    internal: { type: 'boolean', default: false, describe: "Show the cluster's own topics too" },
    usage: {
      type: 'boolean',
      default: false,
      describe: 'Show the last write, the last commit and the active groups',
    },
    sort: {
      type: 'string',
      choices: ['name', 'last-write', 'last-commit', 'last-use'],
      default: 'name',
      describe: 'A time puts the oldest first, and implies --usage. last-use is the later of both times',
    },
  },
  async run(context, args) {
    const order = args.sort === 'name' ? undefined : (args.sort as UsageOrder);
    const { topics, incomplete, usage } = await withCluster(context, args, async client => {
      const topics = (await listTopics(client)).filter(topic => args.internal || !isOwn(topic));
      const names = topics.map(({ name }) => name);
      const [incomplete, usage] = await Promise.all([
        incompleteTopics(client, names),
        args.usage || order !== undefined ? describeTopicUsage(client, topics) : undefined,
      ]);
      return { topics, incomplete, usage };
    });
    const usageOf = ({ name }: { readonly name: string }) => usage!.topics.get(name)!;
    if (order !== undefined) topics.sort((a, b) => compareUsage(order, usageOf(a), usageOf(b)));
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
      printJson(
        context,
        usage === undefined ? lines : lines.map(each => ({ ...each, ...usageJson(usageOf(each)) })),
      );
    } else if (lines.length === 0) {
      context.print("There are no topics. 'odradek topic create NAME' makes one.");
    } else {
      const nowMs = context.runtime.clock.wallMs();
      printTable(
        context,
        ['topic', 'partitions', 'replicas', 'state', ...(usage === undefined ? [] : USAGE_HEAD)],
        lines.map(each => [
          each.name,
          each.partitions,
          each.replicationFactor,
          stateOf(each),
          ...(usage === undefined ? [] : usageCells(usageOf(each), nowMs)),
        ]),
      );
      if (usage !== undefined) context.complain(TRACELESS);
    }
    const notes = usage === undefined ? [] : unknownNotes(usage);
    for (const note of notes) context.complain(note);
    return notes.length > 0 ? INCOMPLETE : 0;
  },
});

/** Brokers do not flag the catalog of the tier as internal. */
function isOwn({ name, isInternal }: TopicState): boolean {
  return isInternal || name === InternalTopic.REMOTE_LOG_METADATA;
}

function stateOf(topic: {
  readonly isBeingRestored: boolean;
  readonly withoutLeader: number;
  readonly underReplicated: number;
}): string {
  if (topic.withoutLeader > 0) return `${topic.withoutLeader} without a leader`;
  if (topic.isBeingRestored) return 'restore not complete';
  return topic.underReplicated > 0 ? `${topic.underReplicated} not in sync` : 'ok';
}
