import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { restOf, someOf } from '../some-of.ts';
import type { Suggest } from '../suggest.ts';
import { hangingOf, lateDoubtTexts } from '../transaction-survey.ts';
import { notChecked, type Problem, problem } from './problem.ts';
import type { Survey } from './survey.ts';

/** Transactions that no coordinator will end. One that is live is no problem, because its timeout ends it. */
export function* transactionProblems({ transactions }: Survey, suggest: Suggest): Iterable<Problem> {
  if (transactions === undefined || transactions instanceof KafkaError) return;
  const list = suggest('odradek txn hanging', []);
  const hanging = hangingOf(transactions);
  const [first] = hanging;
  if (first !== undefined) {
    const { topic, partition, producer } = first;
    const abort = suggest('odradek txn abort', [topic, partition, producer.currentTxnStartOffset]);
    const names = hanging.map(
      each =>
        `${partitionKey(each.topic, each.partition)} from offset ${each.producer.currentTxnStartOffset}`,
    );
    const isOne = hanging.length === 1;
    yield {
      ...problem(
        'transaction-hangs',
        `${isOne ? 'A transaction hangs' : 'Transactions hang'} in ${someOf(names)}`,
        'Consumers with isolation.level=read_committed cannot read past that offset, and no coordinator will end the transaction.',
        `An abort discards its records. To abort ${isOne ? 'it' : 'the first one'}, run: ${abort}`,
        restOf(names),
      ),
      topic,
      partition,
    };
  }
  for (const text of lateDoubtTexts(transactions)) yield notChecked(text, `Then run: ${list}`);
}
