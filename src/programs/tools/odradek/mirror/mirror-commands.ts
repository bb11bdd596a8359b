import { copiesNamed, promoteMirror } from '../../../../common/client/admin/mirror-promotion.ts';
import { alterMirror, describeMirror, describeMirrors } from '../../../../common/client/admin/mirrors.ts';
import { counted } from '../../../diagnosis/counted.ts';
import { isBehindSource, leftOutNotes, summarizeMirror } from '../../../diagnosis/mirror-summary.ts';
import { type Command, command } from '../../frame/command.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { printJson, printLines } from '../../frame/output.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { leftBehind } from './left-behind.ts';
import { list, NAME } from './mirror-options.ts';
import { check, create } from './source-commands.ts';
import { noteLines, printLosses, printStatus } from './print-mirror.ts';

/** The shortest time between two reports of what a promotion waits for. */
const REPORT_MS = 5_000;
const REPORT_LINES_MAX = 5;

const status = command({
  usage: 'status [name]',
  summary: 'show the progress and the lag of mirrors, and the causes of delays',
  positionals: { name: { type: 'string', describe: 'The mirror. Default: all' } },
  options: READ_OPTIONS,
  async run(context, args) {
    const { name } = args;
    const mirrors = await withCluster(context, args, async client =>
      name === undefined ? describeMirrors(client) : [await describeMirror(client, name)],
    );
    if (args.json)
      printJson(
        context,
        mirrors.map(mirror => ({ ...mirror, summary: summarizeMirror(mirror) })),
      );
    else if (mirrors.length === 0)
      context.print("There is no mirror. Create one with 'odradek mirror create'.");
    for (const [index, mirror] of args.json ? [] : mirrors.entries()) {
      if (index > 0) context.print('');
      printStatus(context, mirror);
    }
    return 0;
  },
});

const switchCommand = (action: 'pause' | 'resume', summary: string): Command =>
  command({
    usage: `${action} <name>`,
    summary,
    positionals: NAME,
    options: ADMIN_OPTIONS,
    async run(context, args) {
      await withCluster(context, args, async client =>
        alterMirror(client, await describeMirror(client, args.name), action),
      );
      context.print(`The mirror ${args.name} ${action === 'pause' ? 'is paused' : 'has resumed'}.`);
      return 0;
    },
  });

const promote = command({
  usage: 'promote <name>',
  summary: 'stop mirroring topics, and make them writable',
  positionals: NAME,
  options: {
    ...READ_OPTIONS,
    topic: list('A topic to promote. Default: all, which ends the mirror'),
    force: {
      type: 'boolean',
      default: false,
      describe: 'Fail over without the source, and print what may be missing',
    },
    timeout: {
      type: 'number',
      default: 120,
      describe: 'Seconds to wait until the source is idle and fully copied',
    },
  },
  async run(context, args) {
    if (!(args.timeout >= 0)) throw new ToolError('--timeout must be a number of seconds');
    const behind = await withCluster(context, args, client =>
      leftBehind(client, args.name, { topics: args.topic, isForced: args.force }),
    );
    const { clock } = context.runtime;
    let reportedMs = clock.monotonicMs();
    const { outcome, obstacles, mirror } = await withCluster(context, args, client =>
      promoteMirror(client, args.name, {
        topics: args.topic,
        isForced: args.force,
        timeoutMs: args.timeout * 1000,
        onWait(notes) {
          if (args.json || notes.length === 0 || clock.monotonicMs() - reportedMs < REPORT_MS) return;
          reportedMs = clock.monotonicMs();
          printLines(
            context,
            noteLines(
              notes.map(each => ({ ...each, level: 'waiting' })),
              REPORT_LINES_MAX,
            ),
          );
        },
      }),
    );
    const notes = [...leftOutNotes(mirror), ...mirror.notes];
    if (args.json)
      printJson(context, { outcome, obstacles, topics: mirror.topics, notes, leftBehind: behind });
    else printLines(context, noteLines(obstacles));
    if (outcome === 'refused')
      throw new ToolError(
        'Nothing was promoted. Solve the problems and run the command again, or accept losses with --force.',
      );
    if (outcome === 'unfinished')
      throw new ToolError(
        'The promotion has started, and continues in the background. Run the command again to wait until it finishes.',
      );
    const exitCode = args.force && isBehindSource(mirror) ? INCOMPLETE : 0;
    if (args.json) return exitCode;
    printLines(context, noteLines(behind, Number.POSITIVE_INFINITY));
    if (args.force) printLosses(context, mirror);
    printLines(context, [
      `Promoted ${counted(mirror.topics.length, 'topic')}. Start the clients with the bootstrap servers of this cluster.`,
      "Until you delete the mirror, 'odradek mirror status' warns of records that exist only at the source.",
    ]);
    return exitCode;
  },
});

const recopy = command({
  usage: 'recopy <name>',
  summary: 'delete the copy of a topic, and copy it again from the source',
  positionals: NAME,
  options: { ...ADMIN_OPTIONS, topic: { ...list('A topic whose copy is deleted'), demandOption: true } },
  async run(context, args) {
    await withCluster(context, args, async client => {
      const mirror = await describeMirror(client, args.name);
      const promoted = mirror.topics.find(
        ({ name, state }) => state !== 'copying' && args.topic.includes(name),
      );
      if (promoted !== undefined)
        throw new ToolError(
          `${promoted.name} was promoted, so it is no longer mirrored and cannot be recopied.`,
        );
      await alterMirror(client, mirror, 'recopy', { topics: copiesNamed(mirror, args.topic) });
    });
    context.print(
      `Discarded ${counted(args.topic.length, 'topic')}. The mirror copies them again if the source has them.`,
    );
    return 0;
  },
});

const remove = command({
  usage: 'delete <name>',
  summary: 'delete a mirror; its promoted topics stay',
  positionals: NAME,
  options: {
    ...ADMIN_OPTIONS,
    'discard-copies': {
      type: 'boolean',
      default: false,
      describe: 'Also delete its topics that are not promoted',
    },
  },
  async run(context, args) {
    await withCluster(context, args, async client => {
      const mirror = await describeMirror(client, args.name);
      await alterMirror(client, mirror, 'delete', { topics: args.discardCopies ? null : [] });
    });
    context.print(`Deleted the mirror ${args.name}.`);
    return 0;
  },
});

export const MIRROR_COMMANDS: readonly Command[] = [
  check,
  create,
  status,
  switchCommand('pause', 'suspend mirroring'),
  switchCommand('resume', 'resume a paused mirror'),
  promote,
  recopy,
  remove,
];
