import { basename, dirname, extname, join, resolve } from 'node:path';
import { MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import {
  LOG_SUFFIX,
  offsetFromFileName,
  OFFSET_INDEX_SUFFIX,
  PRODUCER_SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
  TRANSACTION_INDEX_SUFFIX,
} from '../../../../broker/log/format/log-file-names.ts';
import type { DiskFile } from '../../../../common/runtime/runtime.ts';
import { abortedLines, offsetEntries, producerLines, timeEntries } from './dump-index.ts';
import { dumpLog } from './dump-segment.ts';
import type { RecordReader } from './record-texts.ts';
import { readFile, type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { kafkaTool } from '../common/kafka-tool.ts';
import { type ParsedOptions, withoutEffect } from '../common/option-parser.ts';

const STRING_DECODER = 'org.apache.kafka.tools.api.StringDecoder';

const OPTIONS = {
  files: {
    argument: 'files',
    describe:
      'REQUIRED: files of a log directory, with commas between: .log, .index, .timeindex, .txnindex, .snapshot, .checkpoint.',
  },
  'deep-iteration': { describe: 'Print each record too.' },
  'print-data-log': { describe: 'Print keys and values.' },
  'offsets-decoder': { describe: 'Records are those of __consumer_offsets.' },
  'transaction-log-decoder': { describe: 'Records are those of __transaction_state.' },
  'share-group-state-decoder': { describe: 'Records are those of __share_group_state.' },
  'cluster-metadata-decoder': { describe: 'Records are those of the metadata log.' },
  'remote-log-metadata-decoder': { describe: 'Records are those of __remote_log_metadata.' },
  'key-decoder-class': { argument: 'class', isOptional: true, describe: `Only ${STRING_DECODER}.` },
  'value-decoder-class': { argument: 'class', isOptional: true, describe: `Only ${STRING_DECODER}.` },
  'skip-record-metadata': { describe: 'Print only keys and values of records.' },
  'verify-index-only': { describe: 'Compare indexes with their logs, and do not print them.' },
  'index-sanity-check': { describe: 'Only look whether indexes are as long as they must be.' },
  'max-bytes': { argument: 'bytes', describe: 'Read no more of each log.' },
  'max-message-size': withoutEffect('bytes'),
} as const;

type Options = ParsedOptions<keyof typeof OPTIONS>;

/** `kafka-dump-log.sh` */
export const dumpLogTool = kafkaTool({
  about: 'Prints what is in the files of a log directory',
  options: OPTIONS,
  printsRecords: true,
  async run(context, options) {
    options.require('files');
    const texts = await textsOf(options);
    const problems: string[] = [];
    for (const file of options.value('files')!.split(',')) {
      context.print(`Dumping ${file}`);
      try {
        problems.push(...dumpFile(context, options, file, texts));
      } catch (error) {
        if (!(error instanceof MalformedError)) throw error;
        for (const problem of problems) context.complain(problem);
        throw new ToolError(`${file}: ${error.message}`);
      }
    }
    for (const problem of problems) context.complain(problem);
    return 0;
  },
});

async function textsOf(options: Options): Promise<RecordReader | undefined> {
  for (const name of ['key-decoder-class', 'value-decoder-class'] as const) {
    const decoder = options.value(name) ?? STRING_DECODER;
    if (decoder !== STRING_DECODER) throw new ToolError(`--${name}: only ${STRING_DECODER} is there`);
  }
  if (options.has('remote-log-metadata-decoder')) {
    return (await import('./remote-metadata-texts.ts')).remoteMetadataTexts;
  }
  const readers = await import('./record-texts.ts');
  if (options.has('offsets-decoder')) return readers.groupTexts;
  if (options.has('transaction-log-decoder')) return readers.transactionTexts;
  if (options.has('share-group-state-decoder')) return readers.shareTexts;
  if (options.has('cluster-metadata-decoder')) {
    return (await import('./metadata-texts.ts')).metadataTexts;
  }
  const wantsTexts = (['print-data-log', 'key-decoder-class', 'value-decoder-class'] as const).some(name =>
    options.has(name),
  );
  return wantsTexts ? readers.plainTexts : undefined;
}

/** Prints a file. Returns the lines about its problems, which are printed at the end. */
function dumpFile(
  context: ToolContext,
  options: Options,
  file: string,
  texts: RecordReader | undefined,
): readonly string[] {
  const path = resolve(context.workingDirectory, file);
  const suffix = extname(path);
  if (suffix === LOG_SUFFIX || suffix === '.checkpoint') return dumpBatches(context, options, path, texts);
  if (suffix === OFFSET_INDEX_SUFFIX) return dumpOffsets(context, options, file);
  if (suffix === TIME_INDEX_SUFFIX) return dumpTimes(context, options, file);
  if (suffix === TRANSACTION_INDEX_SUFFIX) {
    for (const line of abortedLines(readFile(context, file))) context.print(line);
    return [];
  }
  if (suffix === PRODUCER_SNAPSHOT_SUFFIX) {
    const { lines, problem } = producerLines(readFile(context, file));
    for (const line of lines) context.print(line);
    return problem === undefined ? [] : [problem];
  }
  context.complain(`Ignoring unknown file ${file}`);
  return [];
}

function withLog<T>(context: ToolContext, path: string, use: (log: DiskFile) => T): T {
  const { disk } = context.runtime;
  if (disk.statSync(path) === undefined) throw new ToolError(`${path}: there is no such file`);
  const log = disk.openSync(path, 'read');
  try {
    return use(log);
  } finally {
    log.closeSync();
  }
}

function dumpBatches(
  context: ToolContext,
  options: Options,
  path: string,
  texts: RecordReader | undefined,
): readonly string[] {
  const name = basename(path);
  if (name.endsWith(LOG_SUFFIX)) {
    context.print(`Log starting offset: ${offsetFromFileName(name) ?? name}`);
  } else {
    const [, offset, epoch] = /^(\d+)-(\d+)\.checkpoint$/.exec(name) ?? [];
    context.print(
      offset === undefined
        ? 'KRaft bootstrap snapshot'
        : `Snapshot end offset: ${BigInt(offset)}, epoch: ${Number(epoch)}`,
    );
  }
  const { gaps, invalidBytes } = withLog(context, path, log =>
    dumpLog(log, {
      withRecords: options.has('deep-iteration') || texts !== undefined,
      texts,
      onlyTexts: options.has('skip-record-metadata'),
      maxBytes: options.integer('max-bytes') ?? Number.POSITIVE_INFINITY,
      print: line => context.print(line),
    }),
  );
  if (invalidBytes > 0) context.print(`Found ${invalidBytes} invalid bytes at the end of ${name}`);
  if (gaps.length === 0) return [];
  return [
    `Non-consecutive offsets in ${path}`,
    ...gaps.map(([before, after]) => `  ${before} is followed by ${after}`),
  ];
}

/** Runs an action on an index file and the log file of its segment. */
function withIndex<T>(
  context: ToolContext,
  file: string,
  use: (input: Parameters<typeof offsetEntries>[0], segment: string) => T,
): T {
  const bytes = readFile(context, file);
  const path = resolve(context.workingDirectory, file);
  const baseOffset = offsetFromFileName(basename(path));
  if (baseOffset === undefined) throw new ToolError(`${file}: its name must begin with an offset`);
  const segment = join(dirname(path), basename(path).split('.')[0]!);
  return withLog(context, `${segment}${LOG_SUFFIX}`, log => use({ bytes, baseOffset, log }, segment));
}

function dumpOffsets(context: ToolContext, options: Options, file: string): readonly string[] {
  return withIndex(context, file, input => {
    if (input.bytes.length === 0) {
      context.print(`${file} is empty.`);
      return [];
    }
    if (options.has('index-sanity-check')) return checkSize(context, file, input.bytes, 8);
    const wrong: string[] = [];
    for (const { offset, position, found } of offsetEntries(input)) {
      if (found !== offset) wrong.push(`  Index offset: ${offset}, log offset: ${found ?? -1}`);
      if (!options.has('verify-index-only')) context.print(`offset: ${offset} position: ${position}`);
    }
    return wrong.length === 0 ? [] : [`Mismatches in :${resolve(context.workingDirectory, file)}`, ...wrong];
  });
}

function checkSize(context: ToolContext, file: string, bytes: Buffer, entryBytes: number): readonly string[] {
  if (bytes.length % entryBytes !== 0) {
    throw new ToolError(
      `Corrupt index found, index file (${file}) has ${bytes.length} bytes, no multiple of ${entryBytes}`,
    );
  }
  context.print(`${file} passed sanity check.`);
  return [];
}

function dumpTimes(context: ToolContext, options: Options, file: string): readonly string[] {
  return withIndex(context, file, (input, segment) => {
    if (options.has('index-sanity-check')) return checkSize(context, file, input.bytes, 12);
    const different: string[] = [];
    const unordered: string[] = [];
    const missing: string[] = [];
    let before: number | bigint = -1;
    const offsets = readFile(context, `${segment}${OFFSET_INDEX_SUFFIX}`);
    for (const { timestamp, offset, foundOffset, foundTimestamp } of timeEntries(input, offsets)) {
      if (foundOffset !== offset) missing.push(`Indexed offset: ${offset}, found log offset: ${foundOffset}`);
      else {
        if (foundTimestamp !== timestamp) {
          different.push(`  Index timestamp: ${timestamp}, log timestamp: ${foundTimestamp}`);
        }
        if (before >= timestamp) {
          unordered.push(`  Index timestamp: ${timestamp}, Previously indexed timestamp: ${before}`);
        }
      }
      if (!options.has('verify-index-only')) context.print(`timestamp: ${timestamp} offset: ${offset}`);
      before = timestamp;
    }
    const path = resolve(context.workingDirectory, file);
    const section = (title: string, lines: readonly string[]): readonly string[] =>
      lines.length === 0 ? [] : [title, ...lines];
    return [
      ...section(`Found timestamp mismatch in :${path}`, different),
      ...section(`Found out of order timestamp in :${path}`, unordered),
      ...section('The following indexed offsets are not found in the log.', missing),
    ];
  });
}
