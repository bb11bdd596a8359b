import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { READ_OPTIONS, type AdminArguments, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';
import { partitionNamed } from '../../../diagnosis/partition-name.ts';
import { suggestFor } from '../../../diagnosis/suggest.ts';
import type { Suggest } from '../../../diagnosis/suggest.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import type { Explanation } from '../../../diagnosis/why/explanation.ts';
import { printExplanation } from './print-explanation.ts';
import { whyConfig } from '../../../diagnosis/why/why-config.ts';
import { whyDisk } from '../../../diagnosis/why/why-disk.ts';
import { whyGroup } from '../../../diagnosis/why/why-group.ts';
import { whyHealing } from '../../../diagnosis/why/why-healing.ts';
import { whyLag } from '../../../diagnosis/why/why-lag.ts';
import { whyLso } from '../../../diagnosis/why/why-lso.ts';
import { whyThrottled } from '../../../diagnosis/why/why-throttled.ts';
import { whyTier } from '../../../diagnosis/why/why-tier.ts';
import { whyIsr, whyTopic } from '../../../diagnosis/why/why-topic.ts';
import { whyMemory } from '../../../diagnosis/why/why-memory.ts';

async function explain(
  context: ToolContext,
  args: AdminArguments & { readonly json: boolean },
  find: (client: ClusterClient, suggest: Suggest) => Promise<Explanation>,
): Promise<number> {
  printExplanation(
    context,
    args.json,
    await withCluster(context, args, client => find(client, suggestFor(args))),
  );
  return 0;
}

const GROUP = { group: { type: 'string', demandOption: true, describe: 'Id' } } as const;

const group = command({
  usage: 'group <group>',
  summary: 'who has joined and left a group, for which reason, and which assignments changed',
  positionals: GROUP,
  options: READ_OPTIONS,
  run: (context, args) => explain(context, args, client => whyGroup(client, args.group)),
});

const lag = command({
  usage: 'lag <group>',
  summary: 'why a group is behind, for each partition',
  positionals: GROUP,
  options: {
    ...READ_OPTIONS,
    watch: { type: 'number', default: 2, describe: 'Seconds for which the offsets are watched' },
  },
  run(context, args) {
    if (!(args.watch >= 0.1 && args.watch <= 3_600))
      throw new ToolError('--watch: it must be from 0.1 to 3600 seconds');
    return explain(context, args, (client, suggest) =>
      whyLag(client, args.group, args.watch * 1000, suggest),
    );
  },
});

const lso = command({
  usage: 'lso <partition>',
  summary: 'which open transaction blocks read_committed consumers, and how to end it',
  positionals: {
    partition: { type: 'string', demandOption: true, describe: 'TOPIC/PARTITION or TOPIC-PARTITION' },
  },
  options: READ_OPTIONS,
  run: (context, args) =>
    explain(context, args, async (client, suggest) =>
      whyLso(client, { partition: 0, ...(await partitionNamed(client, args.partition)) }, suggest),
    ),
});

const isr = command({
  usage: 'isr <partition>',
  summary: 'which replicas are not in sync, and how late they were',
  positionals: {
    partition: { type: 'string', demandOption: true, describe: 'TOPIC, TOPIC/PARTITION or TOPIC-PARTITION' },
  },
  options: READ_OPTIONS,
  run: (context, args) =>
    explain(context, args, async (client, suggest) =>
      whyIsr(client, await partitionNamed(client, args.partition), suggest),
    ),
});

const throttled = command({
  usage: 'throttled [client]',
  summary: 'which clients are throttled by a quota',
  positionals: { client: { type: 'string', describe: 'User or client id; all if left out' } },
  options: READ_OPTIONS,
  run: (context, args) =>
    explain(context, args, (client, suggest) => whyThrottled(client, args.client, suggest)),
});

const topic = command({
  usage: 'topic <topic>',
  summary: 'who has created, changed or deleted a topic, by which request, and how it was healed',
  positionals: { topic: { type: 'string', demandOption: true, describe: 'Name' } },
  options: READ_OPTIONS,
  run: (context, args) => explain(context, args, client => whyTopic(client, args.topic)),
});

const config = command({
  usage: 'config <key>',
  summary: 'where the value of a configuration key comes from, and who has changed it',
  positionals: { key: { type: 'string', demandOption: true, describe: 'Name of the key' } },
  options: {
    ...READ_OPTIONS,
    topic: { type: 'string', alias: 't', describe: 'A topic. Without it, the key is a broker key' },
  },
  run: (context, args) =>
    explain(context, args, (client, suggest) => whyConfig(client, args.key, args.topic, suggest)),
});

const tier = command({
  usage: 'tier [topic]',
  summary: 'what keeps tiered storage or the backup from working, and how much is in the store',
  positionals: { topic: { type: 'string', describe: 'Name; all topics if left out' } },
  options: READ_OPTIONS,
  run: (context, args) => explain(context, args, (client, suggest) => whyTier(client, args.topic, suggest)),
});

const healing = command({
  usage: 'healing [topic]',
  summary: 'what the cluster is healing, what it cannot heal, and what it has healed',
  positionals: { topic: { type: 'string', describe: 'Name; the whole cluster if left out' } },
  options: READ_OPTIONS,
  run: (context, args) => explain(context, args, client => whyHealing(client, args.topic)),
});

const disk = command({
  usage: 'disk [broker]',
  summary: 'why a disk is not getting emptier: which records are held back from deletion, and what ends that',
  positionals: { broker: { type: 'string', describe: 'Id; all brokers if left out' } },
  options: READ_OPTIONS,
  run(context, args) {
    if (!/^\d+$/.test(args.broker ?? '0'))
      throw new ToolError(`${args.broker}: it must be the id of a broker`);
    const broker = args.broker === undefined ? undefined : Number(args.broker);
    return explain(context, args, (client, suggest) => whyDisk(client, broker, suggest));
  },
});

const memory = command({
  usage: 'memory',
  summary: "what takes the nodes' memory, which budgets refuse new state, and how to make room",
  options: READ_OPTIONS,
  run: (context, args) => explain(context, args, whyMemory),
});

export const WHY_COMMANDS: readonly Command[] = [
  group,
  lag,
  lso,
  isr,
  throttled,
  topic,
  config,
  tier,
  healing,
  disk,
  memory,
];
