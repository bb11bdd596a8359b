import {
  BackupFolder,
  type BackupState,
  listBackups,
} from '../../../../broker/backup/format/backup-folder.ts';
import {
  isPinLabel,
  listRestorePoints,
  type PointList,
  pinState,
  type TopicCoverage,
} from '../../../../broker/backup/points/restore-points.ts';
import { durationText, formatTime } from '../../../../common/base/text/time-text.ts';
import type { Uuid } from '../../../../common/base/uuid.ts';
import { tierConfigOf } from '../../../../common/config/tier/tier-config.ts';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { countTopics } from '../../../restore/source/coverage.ts';
import {
  type BackupStore,
  keyOf,
  readMetadata,
  withBackupStore,
} from '../../../restore/source/restore-source.ts';
import { openSegmentStore } from '../../../../broker/tiered/layout/open-segment-store.ts';
import { StoreError } from '../../../../broker/tiered/store/object-store.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { untilMsOf } from './until-option.ts';

export interface PointsArguments {
  readonly configs: readonly string[];
  readonly override: readonly string[];
  readonly from: string | undefined;
  readonly pin: string | undefined;
  readonly until: string | undefined;
  readonly release: string | undefined;
  readonly json: boolean;
}

/** `odradek cluster points`. It needs no running cluster, and the key only to tell which topics a point has. */
export async function points(context: ToolContext, args: PointsArguments): Promise<number> {
  if (args.pin !== undefined && args.release !== undefined)
    throw new ToolError('give either --pin or --release');
  if (args.until !== undefined && args.pin === undefined)
    throw new ToolError('--until chooses the point for --pin: give that too');
  await withBackupStore(context.runtime, readNodes(context, args.configs, args.override), async store => {
    const { objects } = store.segments;
    const all = [...(await listBackups(objects, store.root))]
      .sort(([, a], [, b]) => b - a)
      .map(([name]) => name);
    const names = all.filter(name => name.startsWith(args.from ?? ''));
    if (names.length === 0) {
      const which = args.from === undefined ? '' : ` whose name begins with ${args.from}`;
      throw new ToolError(`${objects.name}/${store.root} has no backup${which}`);
    }
    if (args.pin === undefined && args.release === undefined)
      return await list(context, store, names, args.json);
    const writable = openSegmentStore(context.runtime, tierConfigOf(store.node.config)!, {
      isReadOnly: () => false,
    });
    const folders = names.map(name => new BackupFolder(writable.objects, store.root, name));
    try {
      if (args.pin !== undefined) await pin(context, folders, args.pin, args);
      else await release(context, folders, args.release!, args.json);
    } finally {
      writable.objects.close();
    }
  });
  return 0;
}

async function list(context: ToolContext, store: BackupStore, names: readonly string[], isJson: boolean) {
  const { objects } = store.segments;
  const listSegmentIds = async (): Promise<Set<Uuid>> => {
    const stored = await objects.list(tierConfigOf(store.node.config)!.keyPrefix);
    return new Set(stored.flatMap(({ key }) => /\d-([\w-]{22})\.log$/.exec(key)?.[1] ?? []));
  };
  const unreadable = new Set<string>();
  const topicsOf = async (folder: BackupFolder, survey: BackupState) => {
    try {
      const state = { survey, ...(await readMetadata(folder, survey, keyOf(store), false)) };
      const [uncoveredTopics, excludedTopics] = [
        countTopics(state, 'not-covered'),
        countTopics(state, 'left-out'),
      ];
      return { image: state.image, coverage: { uncoveredTopics, excludedTopics, isCoverageKnown: true } };
    } catch (error) {
      if (error instanceof StoreError) throw error;
      if (!unreadable.has(folder.name))
        context.complain(`The topics of a point are unknown: ${(error as Error).message}`);
      unreadable.add(folder.name);
      return undefined;
    }
  };
  const backups: ReturnType<typeof asJson>[] = [];
  for (const name of names) {
    // The segments are listed after the manifests that name them.
    let ids: Promise<Set<Uuid>> | undefined;
    const folder = new BackupFolder(objects, store.root, name);
    const found = await listRestorePoints(
      folder,
      () => (ids ??= listSegmentIds()),
      state => topicsOf(folder, state),
    );
    backups.push(asJson(name, found));
    if (!isJson) printBackup(context, name, found, name === names[0]);
  }
  if (isJson) printJson(context, { backups });
}

function asJson(name: string, { points, everyTimeFromMs }: PointList) {
  const whole = points.filter(({ problem }) => problem === undefined);
  return {
    name,
    everyTimeFrom: everyTimeFromMs === undefined ? null : formatTime(everyTimeFromMs),
    points: whole.map(
      ({ timeMs, kind, oldestMs, leftMs, uncoveredTopics, excludedTopics, isCoverageKnown, pin }) => ({
        until: formatTime(timeMs),
        kind,
        oldestPartition: formatTime(oldestMs),
        staysForMs: leftMs ?? null,
        uncoveredTopics,
        excludedTopics,
        isCoverageKnown,
        pin: pin ?? null,
      }),
    ),
    broken: points.flatMap(({ timeMs, kind, pin, problem }) =>
      problem === undefined ? [] : [{ until: formatTime(timeMs), kind, pin: pin ?? null, problem }],
    ),
  };
}

function coverageText({ uncoveredTopics, excludedTopics, isCoverageKnown }: TopicCoverage): string {
  if (!isCoverageKnown) return 'unknown';
  const lacking = [
    uncoveredTopics > 0 ? `${uncoveredTopics} not covered` : [],
    excludedTopics > 0 ? `${excludedTopics} excluded` : [],
  ];
  return lacking.flat().join(', ') || 'all';
}

function printBackup(
  context: ToolContext,
  name: string,
  { points, everyTimeFromMs }: PointList,
  isFirst: boolean,
) {
  if (!isFirst) context.print('');
  context.print(`Backup ${name}`);
  const whole = points.filter(({ problem }) => problem === undefined);
  const rows = whole.map(({ timeMs, kind, oldestMs, leftMs, pin, ...coverage }) => [
    formatTime(timeMs),
    pin === undefined ? kind : `pinned as ${pin.label}`,
    leftMs === undefined ? '-' : durationText(leftMs),
    durationText(timeMs - oldestMs),
    coverageText(coverage),
  ]);
  printTable(context, ['UNTIL', 'KIND', 'STAYS FOR', 'SPREAD', 'TOPICS'], rows);
  if (everyTimeFromMs !== undefined)
    context.print(`--until also takes every time after ${formatTime(everyTimeFromMs)}.`);
  for (const { timeMs, pin, problem } of points) {
    if (pin !== undefined) context.print(`The pin ${pin.label}: ${pin.reason}`);
    if (problem !== undefined) context.print(`The point of ${formatTime(timeMs)} is not whole: ${problem}`);
  }
}

async function pin(
  context: ToolContext,
  folders: readonly BackupFolder[],
  label: string,
  args: PointsArguments,
) {
  if (!isPinLabel(label))
    throw new ToolError(`--pin ${label}: a label has only letters, digits, '.', '_' and '-'`);
  const untilMs = untilMsOf(args.until) ?? Infinity;
  const folder = onlyOne(folders);
  if ((await folder.listPins()).some(each => each.label === label))
    throw new ToolError(`the backup has a pin ${label} already. Choose another label, or release that pin`);
  const made = await pinState(folder, label, 'made with odradek cluster points --pin', { untilMs });
  if (made === undefined) throw new ToolError(`the backup ${folder.name} has no such restore point`);
  const until = formatTime(made.timeMs);
  if (args.json) printJson(context, { backup: folder.name, label, until });
  else context.print(`The point of ${until} stays until you run this command with --release ${label}.`);
}

async function release(
  context: ToolContext,
  folders: readonly BackupFolder[],
  label: string,
  isJson: boolean,
) {
  const keysOf = new Map<BackupFolder, string[]>();
  for (const folder of folders) {
    const pins = (await folder.listPins()).filter(each => each.label === label);
    if (pins.length > 0)
      keysOf.set(
        folder,
        pins.map(({ key }) => key),
      );
  }
  if (keysOf.size === 0)
    throw new ToolError(`there is no pin ${label}. Without --release the command lists the pins`);
  const folder = onlyOne([...keysOf.keys()]);
  await folder.store.remove(keysOf.get(folder)!);
  if (isJson) printJson(context, { backup: folder.name, released: label });
  else context.print(`Released the pin ${label}. The brokers remove what no other restore point needs.`);
}

function onlyOne(folders: readonly BackupFolder[]): BackupFolder {
  if (folders.length === 1) return folders[0]!;
  const lines = folders.map(({ name }) => `  --from=${name}`);
  throw new ToolError(`the store has the backups of several clusters. Choose one:\n${lines.join('\n')}`);
}
