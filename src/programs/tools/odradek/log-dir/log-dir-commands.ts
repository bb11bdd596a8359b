import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import { Errors, errorName } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import {
  describeLogDirs,
  type LogDirDescription,
  removeKeptFiles,
} from '../../../../common/client/admin/log-dirs.ts';
import { fullDirectories } from '../../../diagnosis/full-directories.ts';
import { suggestFor } from '../../../diagnosis/suggest.ts';
import { type BrokerKeptFile, keptTable } from '../../../diagnosis/why/kept-files.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

const BROKER = { type: 'number', describe: 'Only this broker' } as const;

type BrokerDirectory = LogDirDescription & { readonly broker: number; readonly isFull: boolean };

async function runningBrokers(client: ClusterClient, broker: number | undefined) {
  const { brokers } = await describeCluster(client, { withFenced: false });
  const asked = brokers.filter(({ id }) => broker === undefined || id === broker);
  if (asked.length === 0) throw new ToolError(`there is no broker ${broker} that runs`);
  return asked;
}

async function directoriesOf(
  client: ClusterClient,
  broker: number | undefined,
  withKept = false,
): Promise<BrokerDirectory[]> {
  const described = await Promise.all(
    (await runningBrokers(client, broker)).map(async each => {
      const directories = await describeLogDirs(client, each, withKept);
      const full = await fullDirectories(client, each, directories);
      return directories.map(found => ({ ...found, broker: each.id, isFull: full.includes(found.path) }));
    }),
  );
  return described.flat();
}

function keptIn(directories: readonly BrokerDirectory[]): BrokerKeptFile[] {
  return directories.flatMap(({ broker, kept }) => kept?.map(each => ({ broker, ...each })) ?? []);
}

function printKept(context: ToolContext, files: readonly BrokerKeptFile[], rowsMax?: number): void {
  const { title, head, rows } = keptTable(files, rowsMax);
  context.print(`${title}:`);
  printTable(context, head, rows);
}

const list = command({
  usage: 'list',
  summary: 'show the log directories of brokers, and how full their disks are',
  options: { ...READ_OPTIONS, broker: BROKER },
  async run(context, args) {
    const found = await withCluster(context, args, client => directoriesOf(client, args.broker, true));
    const lines = found.map(
      ({ broker, path, errorCode, replicas, totalBytes, usableBytes, isCordoned, isFull, kept }) => ({
        broker,
        path,
        state:
          errorCode !== Errors.NONE ? errorName(errorCode) : isFull ? 'full' : isCordoned ? 'cordoned' : 'ok',
        replicas: replicas.length,
        bytes: replicas.reduce((sum, { size }) => sum + Number(size), 0),
        freeBytes: usableBytes < 0 ? null : Number(usableBytes),
        diskBytes: totalBytes < 0 ? null : Number(totalBytes),
        kept,
      }),
    );
    if (args.json) printJson(context, lines);
    else {
      const text = (bytes: number | null): string => (bytes === null ? '-' : bytesText(bytes));
      printTable(
        context,
        ['broker', 'directory', 'state', 'replicas', 'size', 'free', 'disk'],
        lines.map(each => [
          ...[each.broker, each.path, each.state, each.replicas],
          ...[each.bytes, each.freeBytes, each.diskBytes].map(text),
        ]),
      );
      if (found.some(({ isFull }) => isFull))
        context.print(
          `A full directory refuses writes. To see what takes the space, run: ${suggestFor(args)('odradek why disk', [])}`,
        );
      const kept = keptIn(found);
      if (kept.length > 0) {
        context.print('');
        printKept(context, kept);
      }
    }
    return 0;
  },
});

const replicas = command({
  usage: 'replicas [topics..]',
  summary: 'show the replicas in the log directories, the largest first',
  positionals: { topics: { type: 'string', array: true, describe: 'Topics; all if left out' } },
  options: {
    ...READ_OPTIONS,
    broker: BROKER,
    count: {
      alias: 'n',
      type: 'number',
      default: 50,
      describe: 'The number of rows to show; --json has all',
    },
  },
  async run(context, args) {
    const topics = args.topics ?? [];
    const found = await withCluster(context, args, client => directoriesOf(client, args.broker));
    const lines = found
      .flatMap(({ broker, path, replicas: own }) => own.map(each => ({ broker, directory: path, ...each })))
      .filter(({ topic }) => topics.length === 0 || topics.includes(topic))
      .sort((a, b) => Number(b.size) - Number(a.size));
    if (args.json) {
      printJson(context, lines);
      return 0;
    }
    printTable(
      context,
      ['topic', 'partition', 'broker', 'size', 'behind', 'directory'],
      lines
        .slice(0, args.count)
        .map(({ topic, partition, broker, size, offsetLag, isFuture, directory }) => [
          ...[topic, partition, broker, bytesText(Number(size)), Number(offsetLag)],
          isFuture ? `${directory} (moving there)` : directory,
        ]),
    );
    if (lines.length > args.count) context.print(`and ${lines.length - args.count} more`);
    return 0;
  },
});

const clean = command({
  usage: 'clean [paths..]',
  summary: 'remove the stray replicas and set-aside files of a broker; lists them unless --execute is given',
  positionals: {
    paths: {
      type: 'string',
      array: true,
      describe: 'Paths that log-dir list shows; if left out, all but the only copies of committed records',
    },
  },
  options: {
    ...ADMIN_OPTIONS,
    broker: { type: 'number', demandOption: true, describe: 'The id of the broker' },
    execute: { type: 'boolean', default: false, describe: 'Remove the files. This cannot be undone' },
  },
  run: (context, { paths = [], ...args }) =>
    withCluster(context, args, async client => {
      const found = await directoriesOf(client, args.broker, true);
      const unlisted = found.filter(({ kept }) => kept === null);
      for (const { path } of unlisted)
        context.print(
          `${path} was not checked: it is offline or unreadable, or its broker cannot list kept files.`,
        );
      const kept = keptIn(found);
      const unknown = paths.find(path => !kept.some(each => each.path === path));
      if (unknown !== undefined)
        throw new ToolError(
          `broker ${args.broker} keeps no ${unknown}: 'odradek log-dir list' shows the paths`,
        );
      const files = kept.filter(each => (paths.length > 0 ? paths.includes(each.path) : !each.hasLastCopy));
      if (paths.length === 0)
        for (const { path } of kept.filter(({ hasLastCopy }) => hasLastCopy))
          context.print(
            `${path} has the only copy of committed records, and is removed only if you name it.`,
          );
      const size = bytesText(files.reduce((sum, { bytes }) => sum + bytes, 0));
      if (files.length === 0) context.print('There is nothing to remove.');
      else {
        printKept(context, files, Infinity);
        if (args.execute)
          await removeKeptFiles(client, (await runningBrokers(client, args.broker))[0]!, files);
        context.print(args.execute ? `Removed ${size}.` : `To remove these ${size}, add --execute.`);
      }
      return unlisted.length === 0 ? 0 : 1;
    }),
});

export const LOG_DIR_COMMANDS: readonly Command[] = [list, replicas, clean];
