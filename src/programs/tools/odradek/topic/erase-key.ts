import { formatTime } from '../../../../common/base/text/time-text.ts';
import { counted } from '../../../diagnosis/counted.ts';
import { someOf } from '../../../diagnosis/some-of.ts';
import { suggestFor } from '../../../diagnosis/suggest.ts';
import { Erasure } from '../../../erasure/erasure.ts';
import type { ErasureReport } from '../../../erasure/erasure-report.ts';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { type BackupStore, withBackupStore } from '../../../restore/source/restore-source.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { printJson, printTable } from '../../frame/output.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';
import { type DecoderArguments, loadDecoders } from '../records/decoder-options.ts';

const PROGRESS_MS = 3_000;
/** Early in the year 9999. */
const DATE_MAX_MS = 2.534e14;

export interface EraseArguments extends AdminArguments, DecoderArguments {
  readonly topic: string;
  readonly file: string | undefined;
  readonly override: readonly string[];
  readonly key: string;
  readonly keyFormat: string | undefined;
  readonly execute: boolean;
  /** In seconds. */
  readonly wait: number;
  readonly json: boolean;
}

/** `odradek topic erase`. Resolves to the exit code. */
export async function eraseKeyCommand(context: ToolContext, args: EraseArguments): Promise<number> {
  const { topic, key, keyFormat, file } = args;
  const { runtime } = context;
  const decoders = await loadDecoders(context, args);
  const suggest = suggestFor(args);
  let shownMs = runtime.clock.monotonicMs();
  const onProgress = (text: string): void => {
    if (runtime.clock.monotonicMs() - shownMs < PROGRESS_MS) return;
    shownMs = runtime.clock.monotonicMs();
    context.complain(text);
  };
  const hasSchemas = (args.decoderConfig ?? args.schemaRegistry ?? args.schema) !== undefined;
  const operands = file === undefined ? [topic] : [topic, file];
  const request = { topic, key, keyFormat, decoders, hasSchemas, operands, suggest, onProgress };
  const run = (store?: BackupStore) =>
    withCluster(context, args, client =>
      Erasure.run({ ...request, client, store, executes: args.execute, waitMs: args.wait * 1000 }),
    );
  const report = await (file === undefined
    ? run()
    : withBackupStore(runtime, readNodes(context, [file], args.override), run));
  if (args.json) {
    const remains = report.remains.map(({ untilMs, ...rest }) => ({
      ...rest,
      until: timeOf(untilMs) ?? null,
    }));
    printJson(context, { ...report, remains });
  } else printReport(context, report, args);
  return report.isGone ? 0 : INCOMPLETE;
}

/** A retention of centuries has no date. */
function timeOf(ms: number | null): string | undefined {
  return ms === null || !(ms < DATE_MAX_MS) ? undefined : formatTime(Math.ceil(ms / 1000) * 1000);
}

function printReport(context: ToolContext, report: ErasureReport, args: EraseArguments): void {
  const { found, written, gone, remains, unchecked, tombstones, deletions } = report;
  const section = (title: string, lines: readonly string[]): void => {
    if (lines.length > 0)
      for (const line of ['', title, ...lines.map(each => `  ${each}`)]) context.print(line);
  };
  if (found.length === 0) context.print(`Consumers of ${report.topic} can read no record with this key.`);
  else {
    const rows = found.map(each => [
      each.partition,
      each.records,
      `${each.firstOffset}`,
      `${each.lastOffset}`,
    ]);
    printTable(context, ['partition', 'records', 'first offset', 'last offset'], rows);
  }
  for (const { partition, offset } of written)
    context.print(`Wrote a tombstone at offset ${offset} of partition ${partition}.`);
  section('Searched, and gone:', gone);
  section(
    'Still there:',
    remains.map(({ place, partitions, untilMs, detail }) => {
      const where = partitions.length === 0 ? '' : `, partition ${someOf(partitions.map(String))}`;
      const until = timeOf(untilMs);
      return `${place}${where}${until === undefined ? '' : `, until about ${until}`}: ${detail}`;
    }),
  );
  section(
    'Not searched:',
    unchecked.map(({ place, reason }) => `${place}: ${reason}`),
  );
  section('Tombstones with the key, and no value. They stay for delete.retention.ms:', tombstones);
  section(
    'To delete the records sooner:',
    deletions.flatMap(({ partition, otherOffsets, ends, command }) => [
      `Partition ${partition}, ${ends === 'served' ? 'for consumers' : 'from the disks'}, with up to ${counted(otherOffsets, 'other record')}:`,
      `  ${command}`,
    ]),
  );
  section('This command cannot see:', report.unseen);
  context.print('');
  context.print(conclusionOf(report, args));
}

function conclusionOf(
  { isGone, isCompacted, remains, deletions }: ErasureReport,
  { execute }: EraseArguments,
): string {
  if (isGone) return 'The records are gone from every place that this command can search.';
  if (execute || remains.length === 0)
    return 'The erasure is not confirmed. Follow the advice above, and check again.';
  if (isCompacted)
    return 'Nothing has been changed: --execute writes the tombstones, and has them compacted.';
  return deletions.some(({ ends }) => ends === 'stored')
    ? 'Nothing has been changed. --execute deletes nothing here: it closes the segments, so that their ends stay as shown.'
    : 'Nothing has been changed.';
}
