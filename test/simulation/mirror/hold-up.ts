import { Errors } from '../../../src/common/protocol/errors.ts';
import { INIT_PRODUCER_ID } from '../../../src/common/protocol/messages/22-init-producer-id.ts';
import { ADD_PARTITIONS_TO_TXN } from '../../../src/common/protocol/messages/24-add-partitions-to-txn.ts';
import type { Ledger } from '../backup/ledger.ts';
import { LedgerClient } from '../backup/ledger-clients.ts';
import type { World } from '../world.ts';
import type { AnswerRewriter } from './answer-rewriter.ts';
import { LATE_TOPIC, type MirrorOptions } from './mirror-options.ts';
import type { MirrorStage } from './mirror-stage.ts';

/** The last version in which a producer adds its partitions itself. */
const PRODUCE_VERSION = 11;
const TRANSACTION_TIMEOUT_MS = 120_000;
const RETRY_MS = 150;

/**
 * Holds up the first partition of one topic of the source.
 *
 * | kind          | effect                                                         |
 * |---------------|----------------------------------------------------------------|
 * | `transaction` | a transaction stays open in it                                 |
 * | `records`     | the mirror learns its end, but gets no records                 |
 * | `leader`      | the mirror gets no answer for it, while clients go on using it |
 */
export class HoldUp {
  private readonly stage: MirrorStage;
  private readonly source: World;
  private readonly answers: AnswerRewriter;
  private readonly ledger: Ledger;
  private readonly options: MirrorOptions;
  private writer: HangingWriter | undefined;
  private writing: Promise<void> = Promise.resolve();

  constructor(
    stage: MirrorStage,
    source: World,
    answers: AnswerRewriter,
    ledger: Ledger,
    options: MirrorOptions,
  ) {
    this.stage = stage;
    this.source = source;
    this.answers = answers;
    this.ledger = ledger;
    this.options = options;
  }

  begin(): void {
    const { stage, source, answers, options } = this;
    const draft = stage.random.pick(options.topics.filter(({ name }) => name !== LATE_TOPIC));
    stage.note(`${draft.name}-0 is held up: ${options.holdUp}`);
    if (options.holdUp === 'transaction') {
      const client = stage.client(source, 'A/hanging', [draft.name]);
      this.writer = new HangingWriter(client, this.ledger, { ...options, topics: [draft] });
      this.writing = this.writer.run().then(
        () => client.close(),
        error => source.uncaught('a client', error),
      );
      return;
    }
    const errorCode = Errors.LEADER_NOT_AVAILABLE;
    const heldId = () => source.metadata()?.topics.topic(draft.name)?.id;
    let id = heldId();
    answers.onFetch = ({ partitionIndex }, topicId) => {
      id ??= heldId();
      return topicId === id && partitionIndex === 0 ? { errorCode, records: Buffer.alloc(0) } : {};
    };
    if (options.holdUp === 'leader')
      answers.onListOffsets = ({ partitionIndex }, topic) =>
        topic === draft.name && partitionIndex === 0 ? { errorCode } : {};
  }

  /** Resolves when nothing is held up any more. */
  end(): Promise<void> {
    this.answers.onFetch = undefined;
    this.answers.onListOffsets = undefined;
    this.writer?.stop();
    return this.writing;
  }
}

/** Leaves one transaction open, and aborts it when it is stopped. */
class HangingWriter extends LedgerClient {
  protected readonly thinkMs = 50;
  private isOpen = false;

  override async run(): Promise<void> {
    await super.run();
    while ((await this.initialize()) === undefined) {
      this.cluster.forgetMetadata();
      await this.cluster.sleep(RETRY_MS);
      await this.cluster.freshMetadata();
    }
  }

  protected async work(): Promise<boolean> {
    if (this.isOpen) return true;
    const [partition] = this.partitionsOf(this.options.topics);
    const answer = partition !== undefined && partition.leader >= 0 ? await this.initialize() : undefined;
    if (answer === undefined) return false;
    const { producerId, producerEpoch } = answer;
    const body = {
      v3AndBelowTransactionalId: this.role,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: partition!.topic, partitions: [partition!.index] }],
    };
    const added = await this.call(
      'transaction',
      ADD_PARTITIONS_TO_TXN,
      3,
      body,
      ({ resultsByTopicV3AndBelow: [topic] }) => topic?.resultsByPartition[0]?.partitionErrorCode,
    );
    if (added === undefined) return false;
    const producer = { transactionalId: this.role, producerId, producerEpoch, baseSequence: 0 };
    this.isOpen =
      (await this.produce(
        this.ledger.begin(this.cluster.name, true),
        partition!,
        PRODUCE_VERSION,
        producer,
      )) > 0;
    return this.isOpen;
  }

  /** A new epoch aborts the open transaction. */
  private initialize() {
    const body = { transactionalId: this.role, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS };
    return this.call('transaction', INIT_PRODUCER_ID, 5, body, ({ errorCode }) => errorCode);
  }
}
