import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { SchemaStore } from '../../common/schemas/topic/schema-store.ts';
import type { Admission } from '../replication/partition/write-gate.ts';
import { invalidRecord, RECORD_ERRORS_MAX, RecordValidationError } from '../log/append/record-errors.ts';
import type { Requester } from '../access/requester.ts';
import { reportRefusal } from './refusal-report.ts';
import { BatchInspector } from './batch-inspector.ts';
import {
  type CheckedTopic,
  type CheckingBroker,
  PARTS,
  type Part,
  type ProducedBatch,
} from './checked-topic.ts';
import { type Answer, type Finding, SCHEMAS_OF_BATCH_MAX, type SchemaId } from './inspect-records.ts';
import { SchemasFeed } from './schemas-feed.ts';
import { answerFor } from './topic-subjects.ts';
import { LimitedLogger } from '../../common/base/logger.ts';

/** The refusals of one topic, user and address are logged at most once in this time. */
const LOG_PERIOD_MS = 60_000;
/** After this many bytes and values, the other batches of a request wait for later turns of the event loop. */
const REQUEST_WORK_MAX = 512 * 1024;
/** The text of the schemas against which one batch is checked. A worker gets a copy of it. */
const CHARACTERS_OF_BATCH_MAX = 16 * 1024 * 1024;
const TOO_MANY_CHARACTERS: Answer = { problem: 'names a further schema after 16 MiB of others in its batch' };

/** `null` takes the batch. */
type Verdict = KafkaError | null;

/** The schemas that a topic takes, as of one version of the store. */
interface Taken extends Readonly<Record<Part, Map<SchemaId, Answer> | undefined>> {
  readonly version: object | undefined;
}

/**
 * Finds the verdicts on produced batches, while their connection starts no other request.
 *
 *     all schemas are known to be taken, and all bytes fit ....... taken, without a wait
 *     a record names no schema ................................... INVALID_RECORD
 *     a schema is not taken, or bytes do not fit it: the broker reads `_schemas` to its end, and looks again
 *       ├ the fault stays ........................................ INVALID_RECORD
 *       └ the end is not reached ................................. NOT_ENOUGH_REPLICAS
 *
 * Every client retries after NOT_ENOUGH_REPLICAS, and knows that nothing was stored.
 */
export class BatchChecker {
  readonly feed: SchemasFeed;
  private readonly broker: CheckingBroker;
  private readonly inspector: BatchInspector;
  private readonly refusalLogger: LimitedLogger;
  private readonly taken = new WeakMap<CheckedTopic, Taken>();
  /** By the `records` of the request. */
  private readonly verdicts = new WeakMap<Buffer, Verdict>();

  constructor(broker: CheckingBroker) {
    this.broker = broker;
    this.feed = new SchemasFeed(broker);
    this.inspector = new BatchInspector(broker);
    this.refusalLogger = new LimitedLogger(
      broker.logger,
      () => broker.runtime.clock.monotonicMs(),
      LOG_PERIOD_MS,
    );
  }

  /** Returns `undefined` if all verdicts are known already. Never rejects. */
  check(batches: readonly ProducedBatch[]): Promise<void> | undefined {
    const { inspector } = this;
    inspector.work = 0;
    let open: [ProducedBatch, Finding | undefined][] | undefined;
    for (const batch of batches) {
      const { topic, records } = batch;
      const finding =
        inspector.work < REQUEST_WORK_MAX ? inspector.here(records, this.takenBy(topic)) : undefined;
      if (isCertain(finding)) this.verdicts.set(records, verdictOf(finding!));
      else (open ??= []).push([batch, finding]);
    }
    return open && this.checkInTurns(open);
  }

  /** A batch without a verdict is never stored. This broker has then become its leader during the request. */
  admissionOf(
    { topic, records }: ProducedBatch,
    partition: number,
    client: Requester,
  ): Admission | undefined {
    const verdict = this.verdicts.get(records);
    if (verdict === null) return undefined;
    const refusal = verdict ?? unchecked('the partition has changed during the request');
    return batch => {
      reportRefusal(this.refusalLogger, topic, partition, batch, refusal, client);
      throw refusal;
    };
  }

  private async checkInTurns(
    open: readonly (readonly [ProducedBatch, Finding | undefined])[],
  ): Promise<void> {
    // One attempt serves the whole request, because it starts after the request has arrived.
    let attempt: Promise<string | undefined> | undefined;
    const catchUp = () => (attempt ??= this.feed.catchUp());
    for (const [batch, finding] of open) {
      const verdict = await this.judge(batch, finding, catchUp).catch((error: unknown) =>
        unchecked(error instanceof Error ? error.message : String(error)),
      );
      this.verdicts.set(batch.records, verdict);
    }
  }

  private async judge(
    batch: ProducedBatch,
    first: Finding | undefined,
    catchUp: () => Promise<string | undefined>,
  ): Promise<Verdict> {
    const { feed, inspector } = this;
    const { topic, records } = batch;
    let finding = first;
    if (finding === undefined) {
      await this.broker.runtime.turns.answers.pause();
      // The worker only collects the ids, so that it needs no schema that the batch does not name.
      finding =
        inspector.here(records, this.takenBy(topic)) ?? (await inspector.inWorker(records, noAnswers(topic)));
      if (isCertain(finding)) return verdictOf(finding);
    }
    const { store, version } = feed;
    if (store !== undefined) finding = await this.inspect(batch, finding.ids, store);
    if (isCertain(finding)) return verdictOf(finding);
    const failure = await catchUp();
    if (failure !== undefined) return unchecked(failure);
    const current = feed.store;
    if (current !== undefined && feed.version !== version)
      finding = await this.inspect(batch, finding.ids, current);
    const isKnown = current !== undefined && finding.isComplete;
    return isKnown ? verdictOf(finding) : unchecked('the schemas have changed during the check');
  }

  /** Looks up `ids` in the feed's current `store`, and checks the batch with the answers. */
  private async inspect(
    { topic, records }: ProducedBatch,
    ids: Finding['ids'],
    store: SchemaStore,
  ): Promise<Finding> {
    const { inspector } = this;
    const { pause } = this.broker.runtime.turns.answers;
    const taken = this.takenBy(topic);
    const answers = noAnswers(topic);
    let needsWorker = false;
    let characters = 0;
    for (const part of PARTS) {
      for (const id of ids[part]) {
        let answer = taken[part]!.get(id);
        if (answer === undefined) {
          await pause();
          const { problem, texts } = await answerFor(store, topic, part, id, each => inspector.namesOf(each));
          answer = { problem, texts, check: texts && inspector.checkOf(texts) };
          if (problem === undefined && taken[part]!.size < SCHEMAS_OF_BATCH_MAX) taken[part]!.set(id, answer);
        }
        characters += answer.texts?.characters ?? 0;
        if (characters > CHARACTERS_OF_BATCH_MAX) answer = TOO_MANY_CHARACTERS;
        answers[part]!.set(id, answer);
        needsWorker ||= answer.texts !== undefined && answer.check === undefined;
      }
    }
    await pause();
    const finding = needsWorker ? undefined : inspector.here(records, answers);
    return finding?.isComplete ? finding : await inspector.inWorker(records, answers);
  }

  private takenBy(topic: CheckedTopic): Taken {
    const { version } = this.feed;
    let taken = this.taken.get(topic);
    if (taken === undefined || taken.version !== version)
      this.taken.set(topic, (taken = { version, ...noAnswers(topic) }));
    return taken;
  }
}

function noAnswers({ key, value }: CheckedTopic): Omit<Taken, 'version'> {
  return { key: key && new Map(), value: value && new Map() };
}

/** Whether newer contents of `_schemas` cannot turn a refusal into a success. */
function isCertain(finding: Finding | undefined): boolean {
  return finding?.isComplete === true && !finding.dependsOnSchemas;
}

function verdictOf({ faults, problem }: Finding): Verdict {
  if (problem !== undefined) return invalidRecord(problem);
  const [first] = faults;
  if (first === undefined) return null;
  const count = faults.length < RECORD_ERRORS_MAX ? faults.length : `at least ${RECORD_ERRORS_MAX}`;
  const message =
    `the topic takes only records of its schemas, and has stored nothing of this batch. Bad records: ${count}. ` +
    `Record ${first.batchIndex}: ${first.message}`;
  return new RecordValidationError(Errors.INVALID_RECORD, message, faults);
}

function unchecked(reason: string): KafkaError {
  return new KafkaError(
    Errors.NOT_ENOUGH_REPLICAS,
    `the records cannot be checked against their schemas now: ${reason}`,
  );
}
