import {
  alterMirror,
  checkSource,
  createMirror,
  describeMirror,
} from '../../../../common/client/admin/mirrors.ts';
import type { CheckMirrorResponse } from '../../../../common/protocol/messages/30009-check-mirror.ts';
import type { MirrorSelection } from '../../../../common/protocol/mirror-structs.ts';
import { SCHEMAS_TOPIC } from '../../../../common/schemas/topic/topic-records.ts';
import { counted } from '../../../diagnosis/counted.ts';
import { type Command, type CommandArguments, command } from '../../frame/command.ts';
import { keyValues } from '../../frame/key-values.ts';
import { printJson, printLines } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { NEVER_COPIED } from './left-behind.ts';
import { list, NAME } from './mirror-options.ts';
import { noteLines } from './print-mirror.ts';

/** The commands that survey a source. */

const SELECTION_OPTIONS = {
  ...READ_OPTIONS,
  topic: list('A topic to copy; a * at the end matches any ending. Default: all'),
  'exclude-topic': list('A topic to exclude'),
  group: list('A group whose offsets are copied. Default: all'),
  'exclude-group': list('A group to exclude'),
  acls: {
    type: 'boolean',
    default: false,
    describe: 'Also copy the ACLs of topics, groups and transactional ids',
  },
  'replication-factor': {
    type: 'number',
    describe: 'The replication factor of new copies. Default: default.replication.factor, or 3',
  },
  config: list(
    'key=value of replication or tiered storage for new copies, such as remote.storage.enable=true',
  ),
} as const;

function selectionOf(args: CommandArguments<typeof SELECTION_OPTIONS, typeof NAME>): MirrorSelection {
  const { replicationFactor = -1 } = args;
  if (
    args.replicationFactor !== undefined &&
    !(Number.isInteger(replicationFactor) && replicationFactor > 0 && replicationFactor < 0x8000)
  )
    throw new ToolError('--replication-factor must be a positive whole number');
  return {
    topics: args.topic ?? ['*'],
    excludedTopics: args.excludeTopic ?? [],
    groups: args.group ?? ['*'],
    excludedGroups: args.excludeGroup ?? [],
    copiesAcls: args.acls,
    replicationFactor,
    localSettings: Array.from(keyValues('--config', args.config ?? []), ([name, value]) => ({ name, value })),
  };
}

const hasProblem = ({ notes }: CheckMirrorResponse): boolean =>
  notes.some(({ level }) => level === 'problem');

function printSurvey(context: ToolContext, survey: CheckMirrorResponse, isJson: boolean): void {
  const { sourceClusterId, partitionCount, offsetCount, groupCount, notes } = survey;
  const topics = survey.topics.map(({ name }) => name);
  if (isJson) {
    printJson(context, {
      ok: !hasProblem(survey),
      sourceClusterId,
      topics,
      partitionCount,
      offsetCount,
      groupCount,
      notes,
    });
    return;
  }
  if (sourceClusterId !== '') {
    printLines(context, [
      `Cluster ${sourceClusterId} has ${counted(topics.length, 'topic')} to copy, with ${counted(partitionCount, 'partition')} ` +
        `and up to ${counted(offsetCount, 'record')}, and ${counted(groupCount, 'group')} with offsets.`,
      `Never copied: ${NEVER_COPIED}.`,
      topics.includes(SCHEMAS_TOPIC) &&
      !notes.some(each => each.topic === SCHEMAS_TOPIC && each.level === 'problem')
        ? `Schemas are copied with ${SCHEMAS_TOPIC}. Start the registry here when that topic exists. It is read-only until the promotion.`
        : `Schemas are not copied without ${SCHEMAS_TOPIC}. If the source has a registry, run 'odradek schema import' now, and again before the promotion.`,
    ]);
  }
  const lines = noteLines(notes, Number.POSITIVE_INFINITY);
  printLines(context, lines);
  if (lines.some(line => / and \d+ more: /.test(line))) context.print('--json has all names.');
}

export const check: Command = command({
  usage: 'check <name>',
  summary: 'show what a mirror would and would not copy, and the permissions that it lacks',
  positionals: NAME,
  options: SELECTION_OPTIONS,
  async run(context, args) {
    const selection = selectionOf(args);
    const survey = await withCluster(context, args, client => checkSource(client, args.name, selection));
    printSurvey(context, survey, args.json);
    return hasProblem(survey) ? 1 : 0;
  },
});

export const create: Command = command({
  usage: 'create <name>',
  summary: 'check a source, and start to copy it',
  positionals: NAME,
  options: {
    ...SELECTION_OPTIONS,
    update: {
      type: 'boolean',
      default: false,
      describe: 'Replace the options of the mirror. Existing copies are not changed',
    },
  },
  run(context, args) {
    const { name } = args;
    const selection = selectionOf(args);
    return withCluster(context, args, async client => {
      const mirror = args.update ? await describeMirror(client, name) : undefined;
      const survey = await checkSource(client, name, selection);
      const isFine = !hasProblem(survey);
      if (isFine && mirror !== undefined) await alterMirror(client, mirror, 'select', { selection });
      else if (isFine) await createMirror(client, name, survey.sourceClusterId, selection);
      printSurvey(context, survey, args.json);
      if (!isFine) throw new ToolError('Nothing was changed. Solve the problems, and run the command again.');
      if (!args.json)
        context.print(
          `${mirror ? 'Changed' : 'Created'} the mirror ${name}. 'odradek mirror status' shows its progress.`,
        );
      return 0;
    });
  },
});
