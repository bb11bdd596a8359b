import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import {
  abortInPartition,
  describeTransaction,
  listTransactions,
  type ProducerState,
  terminateTransaction,
} from '../../../../common/client/admin/transactions.ts';
import { ADMIN_OPTIONS, READ_OPTIONS, withCluster } from '../../frame/with-cluster.ts';
import { listPartitions } from '../../../../common/client/admin/topics.ts';
import { type Command, command } from '../../frame/command.ts';
import { INCOMPLETE } from '../../frame/exit-codes.ts';
import { printJson, printTable } from '../../frame/output.ts';
import { partitionKey, type TopicPartition } from '../../../../common/client/cluster/topic-partition.ts';
import { suggestFor } from '../../../diagnosis/suggest.ts';
import type { Suggest } from '../../../diagnosis/suggest.ts';
import { formatTime } from '../../../../common/base/text/time-text.ts';
import { ToolError } from '../../frame/tool-context.ts';
import { refuseCopy } from '../../../diagnosis/copies.ts';
import { openProducers, openTransactions } from '../../../diagnosis/open-transactions.ts';
import { someOf } from '../../../diagnosis/some-of.ts';
import { doubtTexts, hangingOf, surveyTransactions } from '../../../diagnosis/transaction-survey.ts';

const MINUTE_MS = 60_000;

const list = command({
  usage: 'list',
  summary: 'show transactional ids and the states of their transactions',
  options: {
    ...READ_OPTIONS,
    open: { type: 'number', describe: 'Only transactions that have been open for this many seconds' },
  },
  async run(context, args) {
    const olderThanMs = args.open === undefined ? undefined : Math.round(args.open * 1000);
    const found = await withCluster(context, args, client => listTransactions(client, { olderThanMs }));
    if (args.json) printJson(context, found);
    else if (found.length === 0) context.print('There are no transactions.');
    else {
      printTable(
        context,
        ['transactional id', 'state', 'producer id', 'coordinator'],
        found.map(each => [each.transactionalId, each.state, String(each.producerId), each.coordinator]),
      );
    }
    return 0;
  },
});

const describe = command({
  usage: 'describe <ids..>',
  summary: 'show the transactions of transactional ids: since when, and where they write',
  positionals: { ids: { type: 'string', array: true, demandOption: true, describe: 'Transactional ids' } },
  options: READ_OPTIONS,
  async run(context, args) {
    const found = await withCluster(context, args, client =>
      Promise.all(args.ids.map(id => describeTransaction(client, id))),
    );
    const lines = found.map(each => ({
      transactionalId: each.transactionalId,
      state: each.transactionState,
      since: each.transactionStartTimeMs < 0 ? null : formatTime(Number(each.transactionStartTimeMs)),
      timeoutMs: each.transactionTimeoutMs,
      producerId: each.producerId,
      producerEpoch: each.producerEpoch,
      coordinator: each.coordinator,
      partitions: each.partitions,
    }));
    if (args.json) printJson(context, lines);
    else {
      printTable(
        context,
        ['transactional id', 'state', 'since', 'timeout', 'partitions'],
        lines.map(({ transactionalId, state, since, timeoutMs, partitions }) => [
          ...[transactionalId, state, since ?? '-', `${timeoutMs / 1000} s`],
          partitions.map(({ topic, partition }) => partitionKey(topic, partition)).join(', '),
        ]),
      );
    }
    return 0;
  },
});

const hanging = command({
  usage: 'hanging [topics..]',
  summary: 'find hanging transactions, which block read_committed consumers',
  positionals: { topics: { type: 'string', array: true, describe: 'Topics; all if left out' } },
  options: {
    ...READ_OPTIONS,
    minutes: {
      type: 'number',
      describe: 'Only transactions whose last record is older than this',
    },
  },
  async run(context, args) {
    const names = args.topics ?? [];
    const survey = await withCluster(context, args, async client => {
      const [brokers, all] = await Promise.all([client.brokers(), listPartitions(client)]);
      const missing = names.find(name => !all.some(({ topic }) => topic === name));
      if (missing !== undefined) throw new ToolError(`there is no topic ${missing}`);
      const partitions = all.filter(({ topic }) => names.length === 0 || names.includes(topic));
      return surveyTransactions(client, brokers, partitions);
    });
    const newestMs = context.runtime.clock.wallMs() - (args.minutes ?? -Infinity) * MINUTE_MS;
    const found = hangingOf(survey).filter(({ producer }) => producer.lastTimestamp <= newestMs);
    const unchecked = survey.unchecked.map(({ topic, partition }) => partitionKey(topic, partition));
    const gaps = doubtTexts(survey.doubts);
    if (unchecked.length > 0) gaps.push(`Not checked, because no leader answers: ${someOf(unchecked)}.`);
    const lines = found.map(({ topic, partition, producer }) => ({
      topic,
      partition,
      offset: producer.currentTxnStartOffset,
      producerId: producer.producerId,
      lastWrite: formatTime(Number(producer.lastTimestamp)),
    }));
    if (args.json) printJson(context, lines);
    else if (lines.length > 0) {
      printTable(
        context,
        ['topic', 'partition', 'offset', 'last write'],
        lines.map(each => [each.topic, each.partition, String(each.offset), each.lastWrite]),
      );
      context.print("'odradek txn abort TOPIC PARTITION OFFSET' ends one.");
    } else if (gaps.length === 0) context.print('No transaction hangs.');
    for (const gap of gaps) context.complain(gap);
    return gaps.length > 0 ? INCOMPLETE : 0;
  },
});

const abort = command({
  usage: 'abort <topic> <partition> <offset>',
  summary: 'end a hanging transaction that begins at an offset of a partition',
  positionals: {
    topic: { type: 'string', demandOption: true, describe: 'The topic' },
    partition: { type: 'number', demandOption: true, describe: 'The partition' },
    offset: {
      type: 'number',
      demandOption: true,
      describe: "Where it begins: 'odradek txn hanging' shows it",
    },
  },
  options: {
    ...ADMIN_OPTIONS,
    force: {
      type: 'boolean',
      default: false,
      describe:
        'Do not ask the coordinator. A live transaction can then be committed without its records here',
    },
  },
  async run(context, args) {
    const { topic, partition, offset } = args;
    const name = partitionKey(topic, partition);
    await withCluster(context, args, async client => {
      await refuseCopy(client, topic);
      const producers = args.force
        ? await openProducers(client, { topic, partition })
        : await hangingAt(client, { topic, partition }, offset, suggestFor(args));
      const producer = producers.find(each => Number(each.currentTxnStartOffset) === offset);
      if (producer === undefined)
        throw new ToolError(`no open transaction begins at offset ${offset} of ${name}`);
      const { producerId, producerEpoch, coordinatorEpoch } = producer;
      await abortInPartition(
        client,
        { topic, partition },
        { producerId, producerEpoch, coordinatorEpoch: Math.max(0, coordinatorEpoch) },
      );
    });
    context.print(`Aborted the transaction in ${name}`);
    return 0;
  },
});

/** The producer of the transaction at `offset`, if there is one. Throws {@link ToolError} if it may be live. */
async function hangingAt(
  client: ClusterClient,
  place: TopicPartition,
  offset: number,
  suggest: Suggest,
): Promise<ProducerState[]> {
  const all = await openTransactions(client, place);
  const open = all.find(({ producer }) => Number(producer.currentTxnStartOffset) === offset);
  if (open?.kind === 'live') {
    throw new ToolError(
      'Nothing was aborted: the transaction is live, and its producer could still commit the rest of it.\n' +
        `To abort all of it, run: ${suggest('odradek txn terminate', [open.transaction.transactionalId])}`,
    );
  }
  if (open?.kind === 'unclear') {
    throw new ToolError(`Nothing was aborted. The transaction may be live: ${open.reason}.`);
  }
  return open === undefined ? [] : [open.producer];
}

const terminate = command({
  usage: 'terminate <id>',
  summary: 'abort the open transaction of a transactional id, and fence its producer',
  positionals: { id: { type: 'string', demandOption: true, describe: 'The transactional id' } },
  options: ADMIN_OPTIONS,
  async run(context, args) {
    await withCluster(context, args, client => terminateTransaction(client, args.id));
    context.print(`Ended the transaction of ${args.id}`);
    return 0;
  },
});

export const TXN_COMMANDS: readonly Command[] = [list, describe, hanging, abort, terminate];
