import { copyRecordOf } from '../../../../broker/metadata/mirrors.ts';
import { parseInt64 } from '../../../../common/base/int64.ts';
import { MIRROR_STATE_KEY } from '../../../../common/config/dynamic/dynamic-broker-keys.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import { alterConfigs, ConfigType, describeConfigs, isSet } from '../../../../common/client/admin/configs.ts';
import {
  createTopics,
  deleteTopics,
  describeTopics,
  growTopic,
  type TopicPartitionState,
} from '../../../../common/client/admin/topics.ts';
import { describeTopicTier } from '../../../../common/client/admin/tier.ts';
import { copyText } from '../../../diagnosis/copies.ts';
import { counted } from '../../../diagnosis/counted.ts';
import { emptyTopic, planEmptying } from '../../../diagnosis/emptying.ts';
import { waitingOffsets } from '../../../diagnosis/waiting-offsets.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { changeAll } from '../../frame/all-at-once.ts';
import { type Command, command } from '../../frame/command.ts';
import { heading, printJson, printTable } from '../../frame/output.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { keyValues, OVERRIDE_OPTION } from '../../frame/key-values.ts';
import { checkLimits, CROWDING_OPTION, MOVE_OPTIONS } from '../cluster/move-limits.ts';
import { DECODER_OPTIONS, FORMAT_OPTIONS } from '../records/decoder-options.ts';
import { printTier } from './print-tier.ts';
import { listCommand } from './list-topics.ts';

const TOPICS = { topics: { type: 'string', array: true, demandOption: true, describe: 'Names' } } as const;

const CONFIG_OPTION = {
  type: 'string',
  array: true,
  nargs: 1,
  default: [] as string[],
  describe: 'key=value of its configuration; any number of times',
} as const;

const describe = command({
  usage: 'describe <topics..>',
  summary:
    'show the partitions of topics, their part in tiered storage, and what is set in their configurations',
  positionals: TOPICS,
  options: READ_OPTIONS,
  async run(context, args) {
    const described = await withCluster(context, args, async client => {
      const topics = await describeTopics(client, args.topics);
      const entries = await describeConfigs(client, ConfigType.topic, args.topics);
      return Promise.all(
        topics.map(async topic => {
          const own = (entries.get(topic.name) ?? []).filter(isSet);
          const configs = Object.fromEntries(own.map(({ name, value }) => [name, value]));
          const isTiered = configs['remote.storage.enable']?.trim().toLowerCase() === 'true';
          const waitingRecords =
            Number(configs['delivery.delay.ms']) > 0
              ? (await waitingOffsets(client, [topic]))(topic)
              : undefined;
          return {
            ...topic,
            configs,
            mirror: copyRecordOf(configs[MIRROR_STATE_KEY] ?? undefined)?.mirror,
            waitingRecords,
            tier: isTiered ? await describeTopicTier(client, topic) : undefined,
          };
        }),
      );
    });
    if (args.json) {
      printJson(context, described);
      return 0;
    }
    for (const [index, topic] of described.entries()) {
      if (index > 0) context.print('');
      context.print(heading(context, `${topic.name} (id ${topic.id})`));
      if (topic.mirror !== undefined) context.print(copyText(topic.name, topic.mirror));
      for (const [name, value] of Object.entries(topic.configs))
        if (name !== MIRROR_STATE_KEY) context.print(`${name}=${value}`);
      printTable(
        context,
        ['partition', 'leader', 'replicas', 'in sync', 'state'],
        topic.partitions.map(each => [
          each.partition,
          each.leader < 0 ? 'none' : each.leader,
          each.replicas.join(','),
          each.isr.join(','),
          partitionState(each),
        ]),
      );
      if (topic.waitingRecords !== undefined)
        context.print(`Records waiting for their delay: ${topic.waitingRecords ?? 'unknown'}`);
      if (topic.tier !== undefined) printTier(context, topic.name, topic.tier);
    }
    return 0;
  },
});

function partitionState({ leader, replicas, isr, elr }: TopicPartitionState): string {
  const missing = replicas.filter(id => !isr.includes(id)).join(', ');
  if (leader < 0) {
    const complete = (elr ?? []).join(', ');
    return complete === '' ? 'no leader' : `no leader: start broker ${complete}`;
  }
  return missing === '' ? 'ok' : `not in sync: ${missing}`;
}

const create = command({
  usage: 'create <topics..>',
  summary: 'create topics',
  positionals: TOPICS,
  options: {
    ...ADMIN_OPTIONS,
    partitions: { alias: 'p', type: 'number', describe: "Default: the cluster's num.partitions" },
    replicas: { alias: 'r', type: 'number', describe: "Default: the cluster's default.replication.factor" },
    config: { ...CONFIG_OPTION, alias: 'c' },
    'if-not-exists': {
      type: 'boolean',
      default: false,
      describe: 'Leave existing topics as they are, and say how they differ',
    },
  },
  async run(context, args) {
    const { partitions, replicas: replicationFactor } = args;
    checkCount('--partitions', partitions);
    checkCount('--replicas', replicationFactor);
    const configs = keyValues('--config', args.config);
    await withCluster(context, args, async client => {
      const existing = new Set<string>();
      await changeAll(context, args.topics, async (name, own) => {
        try {
          await createTopics(client, [{ name, partitions, replicationFactor, configs }]);
          own.print(`Created ${name}`);
        } catch (error) {
          const isThere = error instanceof KafkaError && error.code === Errors.TOPIC_ALREADY_EXISTS;
          if (!isThere || !args.ifNotExists) throw error;
          existing.add(name);
          own.print(`${name} is there already`);
        }
      });
      if (existing.size === 0) return;
      const { compareTopics } = await import('../../../apply/compare-topics.ts');
      for (const difference of await compareTopics(client, existing, {
        partitions,
        replicationFactor,
        configs,
      }))
        context.complain(`Warning: ${difference}`);
    });
    return 0;
  },
});

function checkCount(option: string, count: number | undefined): void {
  if (count === undefined || (Number.isInteger(count) && count > 0 && count <= 0x7fff_ffff)) return;
  throw new ToolError(`${option}: it must be a whole number from 1 on`);
}

const alter = command({
  usage: 'alter <topics..>',
  summary: 'give topics more partitions, another replication factor or another configuration',
  positionals: TOPICS,
  options: {
    ...ADMIN_OPTIONS,
    partitions: {
      alias: 'p',
      type: 'number',
      describe: 'The new number of partitions, which cannot be lower',
    },
    replicas: {
      alias: 'r',
      type: 'number',
      describe: 'The new replication factor; waits until the replicas are copied',
    },
    ...MOVE_OPTIONS,
    ...CROWDING_OPTION,
    config: { ...CONFIG_OPTION, alias: 'c' },
    'delete-config': {
      type: 'string',
      array: true,
      nargs: 1,
      default: [] as string[],
      describe: 'A key to reset to its default; any number of times',
    },
  },
  async run(context, args) {
    const { partitions, replicas } = args;
    checkCount('--partitions', partitions);
    checkCount('--replicas', replicas);
    checkLimits(args);
    const changes = new Map<string, string | null>(keyValues('--config', args.config));
    for (const key of args.deleteConfig) changes.set(key, null);
    if (partitions === undefined && replicas === undefined && changes.size === 0) {
      throw new ToolError('nothing to change: give --partitions, --replicas, --config or --delete-config');
    }
    await withCluster(context, args, async client => {
      await changeAll(context, args.topics, async (name, own) => {
        // A refused number of partitions must not leave the configuration changed.
        const grows =
          partitions !== undefined && (await growTopic(client, name, partitions, { validateOnly: true }));
        if (changes.size > 0) await alterConfigs(client, ConfigType.topic, name, changes);
        if (grows) await growTopic(client, name, partitions);
        if (changes.size > 0 || grows) own.print(`Changed ${name}`);
        else if (partitions !== undefined)
          own.print(`${name} has ${counted(partitions, 'partition')} already`);
      });
      if (replicas === undefined) return;
      const { alterReplicas } = await import('./alter-replicas.ts');
      await alterReplicas(context, client, args.topics, replicas, args);
    });
    return 0;
  },
});

const empty = command({
  usage: 'empty <topic>',
  summary: 'delete the records of a topic, and keep the topic; shows the plan unless --execute is given',
  positionals: { topic: { type: 'string', demandOption: true, describe: 'The name' } },
  options: {
    ...ADMIN_OPTIONS,
    before: {
      type: 'string',
      describe: 'PARTITION:OFFSET: delete only the records of that partition below the offset',
    },
    execute: { type: 'boolean', default: false, describe: 'Do it' },
  },
  async run(context, args) {
    const [, partition, digits] = /^(\d{1,9}):(\d{1,18})$/.exec(args.before ?? '') ?? [];
    if (args.before !== undefined && digits === undefined)
      throw new ToolError(`--before ${args.before}: it must be a partition and an offset, as 0:1500`);
    await withCluster(context, args, async client => {
      const topic = (await describeTopics(client, [args.topic]))[0]!;
      const partitions = topic.partitions.filter(
        each => each.partition === Number(partition ?? each.partition),
      );
      if (partitions.length === 0) throw new ToolError(`${topic.name} has no partition ${partition}`);
      const before = digits === undefined ? undefined : parseInt64(digits);
      const plan = await planEmptying(client, { ...topic, partitions }, before);
      printTable(
        context,
        ['partition', 'start', 'new start', 'end'],
        plan.cuts.map(({ partition, start, cut, end }) => [partition, ...[start, cut, end].map(String)]),
      );
      for (const warning of plan.warnings) context.complain(`Warning: ${warning}`);
      context.print(
        args.execute ? await emptyTopic(client, plan) : 'Nothing has been changed: --execute does it.',
      );
    });
    return 0;
  },
});

const erase = command({
  usage: 'erase <topic> [file]',
  summary: 'show where the records of a key lie; with --execute, erase them from a compacted topic',
  positionals: {
    topic: { type: 'string', demandOption: true, describe: 'The name' },
    file: { type: 'string', describe: "A broker's configuration, to search the tier and the backup too" },
  },
  options: {
    ...READ_OPTIONS,
    key: {
      alias: 'k',
      type: 'string',
      demandOption: true,
      describe: "The whole key, as for 'odradek search'",
    },
    'key-format': {
      ...FORMAT_OPTIONS['key-format'],
      describe: "How the key is stored, as for 'odradek search'",
    },
    ...DECODER_OPTIONS,
    execute: { type: 'boolean', default: false, describe: 'Do it' },
    wait: { type: 'number', default: 600, describe: 'The longest wait for compaction, in seconds' },
    override: OVERRIDE_OPTION,
  },
  async run(context, args) {
    if (!(args.wait >= 0)) throw new ToolError('--wait: it must be a number of seconds');
    return await (await import('./erase-key.ts')).eraseKeyCommand(context, args);
  },
});

const remove = command({
  usage: 'delete <topics..>',
  summary: 'delete topics and their records',
  positionals: TOPICS,
  options: {
    ...ADMIN_OPTIONS,
    'if-exists': { type: 'boolean', default: false, describe: 'Ignore topics that do not exist' },
  },
  async run(context, args) {
    await withCluster(context, args, client =>
      changeAll(context, args.topics, async (name, own) => {
        try {
          await deleteTopics(client, [name]);
          own.print(`Deleted ${name}`);
        } catch (error) {
          const isGone = error instanceof KafkaError && error.code === Errors.UNKNOWN_TOPIC_OR_PARTITION;
          if (!isGone || !args.ifExists) throw error;
          own.print(`There is no ${name}`);
        }
      }),
    );
    return 0;
  },
});

const restore = command({
  usage: 'restore <topic> <file>',
  summary: 'bring a topic back from the backup into the running cluster',
  positionals: {
    topic: { type: 'string', demandOption: true, describe: 'Its name in the backup' },
    file: {
      type: 'string',
      demandOption: true,
      describe: "A broker's configuration, for the store and the key",
    },
  },
  options: {
    ...READ_OPTIONS,
    as: { type: 'string', describe: 'The name of the new topic. Default: its own' },
    until: {
      type: 'string',
      describe: 'Its state at this time: 2026-01-31T08:00:30Z. Default: its last state',
    },
    from: { type: 'string', describe: "The name of the backup. Default: the cluster's own" },
    replicas: { alias: 'r', type: 'number', describe: 'Default: as many as it had' },
    'skip-damaged': {
      type: 'boolean',
      default: false,
      describe: 'Skip the records that the store lacks',
    },
    override: OVERRIDE_OPTION,
  },
  async run(context, args) {
    checkCount('--replicas', args.replicas);
    return await (await import('./restore-topic.ts')).restoreOneTopic(context, args);
  },
});

export const TOPIC_COMMANDS: readonly Command[] = [
  listCommand,
  describe,
  create,
  alter,
  empty,
  erase,
  remove,
  restore,
];
