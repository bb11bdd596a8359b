import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import { Errors, errorName } from '../../../../common/protocol/errors.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { describeLogDirs, type LogDirDescription } from '../../../../common/client/admin/log-dirs.ts';
import { READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { type Command, command } from '../../frame/command.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { ToolError } from '../../frame/tool-context.ts';

const BROKER = { type: 'number', describe: 'Only this broker' } as const;

type BrokerDirectory = LogDirDescription & { readonly broker: number };

async function directoriesOf(client: ClusterClient, broker: number | undefined): Promise<BrokerDirectory[]> {
  const { brokers } = await describeCluster(client, { withFenced: false });
  const asked = brokers.filter(({ id }) => broker === undefined || id === broker);
  if (asked.length === 0) throw new ToolError(`there is no broker ${broker} that runs`);
  const described = await Promise.all(
    asked.map(async each =>
      (await describeLogDirs(client, each)).map(found => ({ ...found, broker: each.id })),
    ),
  );
  return described.flat();
}

const list = command({
  usage: 'list',
  summary: 'show the log directories of brokers, and how full their disks are',
  options: { ...READ_OPTIONS, broker: BROKER },
  async run(context, args) {
    const found = await withCluster(context, args, client => directoriesOf(client, args.broker));
    const lines = found.map(({ broker, path, errorCode, replicas, totalBytes, usableBytes, isCordoned }) => ({
      broker,
      path,
      state: errorCode === Errors.NONE ? (isCordoned ? 'cordoned' : 'ok') : errorName(errorCode),
      replicas: replicas.length,
      bytes: replicas.reduce((sum, { size }) => sum + Number(size), 0),
      freeBytes: usableBytes < 0 ? null : Number(usableBytes),
      diskBytes: totalBytes < 0 ? null : Number(totalBytes),
    }));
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

export const LOG_DIR_COMMANDS: readonly Command[] = [list, replicas];
