import { PARTITIONS } from './arena.ts';
import { buildFranzGo } from '../clients/client-tools.ts';
import type { ClusterProcess } from '../processes/cluster-process.ts';
import { createTopic } from '../processes/cluster-process-admin.ts';
import { FAULT_PATIENCE } from '../faults/fault-patience.ts';
import type { Write } from '../ledger/entries.ts';
import { problemsOf } from '../ledger/problems.ts';
import { type RunningCommand, startCommand } from '../processes/run-command.ts';
import { until } from '../runner/until.ts';

export const NUMBERED_TOPIC = 'numbered';

/** `unknown`: the commit was requested and not confirmed, so either result is right. */
export type TransactionOutcome = 'committed' | 'aborted' | 'unknown';

type Isolation = 'read_committed' | 'read_uncommitted';

/** A consumer without a group that reads a topic from its beginning, until it is stopped. */
export class TopicReader {
  /** The values that were read, by partition. */
  readonly numbers: number[][] = Array.from({ length: PARTITIONS }, () => []);
  readonly errors: string[] = [];
  private readonly command: RunningCommand;

  constructor(program: string, args: { bootstrap: string; topic: string; isolation: Isolation }) {
    this.command = start(program, ['read', args.bootstrap, args.topic, args.isolation], words => {
      if (words[0] === 'read') this.numbers[Number(words[1])]?.push(Number(words[3]));
      else this.errors.push(words.join(' '));
    });
  }

  stop(): void {
    this.command.child.kill('SIGKILL');
  }
}

/** A transactional producer that commits and aborts in turn, and a reader of committed records beside it. */
export class NumberedTransactions {
  readonly outcomes = new Map<number, TransactionOutcome>();
  /** The number of the last committed transaction; -1 before the first. */
  lastCommitted = -1;
  private readonly program: string;
  private readonly bootstrap: string;
  private readonly writer: RunningCommand;
  private readonly reader: TopicReader;
  private readonly readers: TopicReader[] = [];
  private readonly failures: string[] = [];

  private constructor(program: string, bootstrap: string, pauseMs: number) {
    this.program = program;
    this.bootstrap = bootstrap;
    this.writer = start(
      program,
      ['write', bootstrap, NUMBERED_TOPIC, `${PARTITIONS}`, `${pauseMs}`],
      words => {
        const [outcome, number, failure] = words;
        this.outcomes.set(Number(number), outcome as TransactionOutcome);
        if (outcome === 'committed') this.lastCommitted = Number(number);
        if (failure !== undefined) this.failures.push(`${number} at ${new Date().toISOString()}: ${failure}`);
      },
    );
    this.reader = this.read(NUMBERED_TOPIC);
  }

  /** Returns when a few transactions have ended, an aborted one among them. `pauseMs` lies between two of them. */
  static async start(
    cluster: ClusterProcess,
    assignments: readonly (readonly number[])[],
    pauseMs = 100,
  ): Promise<NumberedTransactions> {
    await createTopic(cluster, { name: NUMBERED_TOPIC, partitions: PARTITIONS, assignments });
    const transactions = new NumberedTransactions(await buildFranzGo('numbered'), cluster.bootstrap, pauseMs);
    await until('the first transactions', () => transactions.hasShown(3), FAULT_PATIENCE);
    return transactions;
  }

  /** Starts another reader of any topic. */
  read(topic: string, isolation: Isolation = 'read_committed'): TopicReader {
    const reader = new TopicReader(this.program, { bootstrap: this.bootstrap, topic, isolation });
    this.readers.push(reader);
    return reader;
  }

  /** Kills the writer and all readers. */
  abandon(): void {
    this.writer.child.kill('SIGKILL');
    for (const reader of this.readers) reader.stop();
  }

  /** Whether the reader has got transaction `number`, or a later one, from every partition. */
  hasShown(number: number, reader = this.reader): boolean {
    return reader.numbers.every(numbers => (numbers.at(-1) ?? -1) >= number);
  }

  /** The progress of writer and reader, for the message of a failure. */
  describe(): string {
    const read = this.reader.numbers.map(numbers => numbers.at(-1));
    return `${this.outcomes.size} transactions, last committed ${this.lastCommitted}, read ${read} (${this.failures.slice(-10).join('; ')})`;
  }

  /** Ends the writer after one more committed transaction. */
  async drain(): Promise<void> {
    this.writer.child.stdin?.end();
    await this.writer.result;
  }

  /** After {@link drain}: checks the reader that ran during the faults, and a new one. */
  async verify(): Promise<string[]> {
    return [...(await this.problemsOf(this.reader)), ...(await this.problemsOf(this.read(NUMBERED_TOPIC)))];
  }

  /** Lets `reader` read up to the last transaction, stops it, and compares its records with the outcomes. */
  async problemsOf(reader: TopicReader): Promise<string[]> {
    await until(
      'the last transaction is read',
      () => this.hasShown(this.lastCommitted, reader),
      FAULT_PATIENCE,
    );
    reader.stop();
    return transactionProblems(this.outcomes, reader.numbers);
  }
}

/**
 * Compares the outcomes of the transactions with the numbers that a reader got from each partition. Each transaction has
 * written its number once to every partition.
 */
export function transactionProblems(
  outcomes: ReadonlyMap<number, TransactionOutcome>,
  partitions: readonly (readonly number[])[],
): string[] {
  const written = [...outcomes].flatMap(([transaction, end]) =>
    partitions.map(
      (_, partition): Write => ({
        partition,
        value: `${transaction}`,
        transaction,
        outcome: end === 'committed' ? 'acknowledged' : end,
      }),
    ),
  );
  const read = partitions.flatMap((numbers, partition) =>
    numbers.map(number => ({ partition, value: `${number}` })),
  );
  return problemsOf(written, read);
}

function start(program: string, args: string[], onWords: (words: string[]) => void): RunningCommand {
  const onLine = (line: string) => onWords(line.split('\t'));
  return startCommand(program, args, { keepInputOpen: true, timeoutMs: 900_000, onLine });
}
