import { LimitedLogger } from '../../../common/base/logger.ts';
import { REFUSED_RECORDS_CAUSE, UNCHECKED_RECORDS_CAUSE } from '../../../common/schemas/check/causes.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { Admission } from '../../log/append/log-appender.ts';
import { RecordValidationError } from '../../log/append/record-errors.ts';
import { clientFields } from '../broker/administrative-causes.ts';
import type { RequestContext } from '../network/request-context.ts';
import { RecentMap } from '../quotas/recent-map.ts';
import type { CheckedTopic, CheckingBroker } from './checked-topic.ts';

/** The refusals of one topic, user and address are logged at most once in this time. */
const LOG_PERIOD_MS = 60_000;
/** How long a partition waits for the sequence of a refused first batch. It is far above the timeouts of clients. */
const AWAITED_MS = 900_000;

/** The sequence that a partition needs next from a producer epoch that it has no batch of. */
interface Awaited {
  sequence: number;
  /** Monotonic. */
  untilMs: number;
}

/**
 * Applies the verdicts at the moment of the append, after the log has found that a batch is no duplicate.
 *
 * A log takes any sequence from a producer that it does not know. If the first batch is refused, the next one in flight
 * would overtake it, and librdkafka would then report the refused batch as delivered. So later sequences get
 * OUT_OF_ORDER_SEQUENCE_NUMBER, as they do from a log that knows the producer.
 */
export class Admissions {
  private readonly clock: Clock;
  private readonly logger: LimitedLogger;
  /** By topic id, partition, producer and epoch. */
  private readonly awaited = new RecentMap<Awaited>();
  private readonly broker: CheckingBroker;

  constructor(broker: CheckingBroker) {
    this.broker = broker;
    this.clock = broker.runtime.clock;
    this.logger = new LimitedLogger(broker.logger, () => this.clock.monotonicMs(), LOG_PERIOD_MS);
  }

  of(
    topic: CheckedTopic,
    partition: number,
    refusal: KafkaError | undefined,
    client: RequestContext,
  ): Admission {
    return (batch, isFirst) => {
      if (isFirst) this.keepOrder(topic.name, partition, batch, refusal !== undefined);
      if (refusal === undefined) return;
      this.report(topic, partition, batch, refusal, client);
      throw refusal;
    };
  }

  private keepOrder(topic: string, partition: number, batch: RecordBatch, isRefused: boolean): void {
    const { producerId, producerEpoch, baseSequence: sequence } = batch;
    const key = `${this.broker.metadata().topics.topic(topic)?.id} ${partition} ${producerId} ${producerEpoch}`;
    const nowMs = this.clock.monotonicMs();
    const awaited = this.awaited.get(key, nowMs);
    if (awaited !== undefined && nowMs < awaited.untilMs && sequence > awaited.sequence) {
      throw new KafkaError(
        Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `sequence ${sequence} of producer ${producerId} may not come before ${awaited.sequence}, which was refused`,
      );
    }
    const next = { sequence, untilMs: isRefused ? nowMs + AWAITED_MS : 0 };
    if (awaited !== undefined) Object.assign(awaited, next);
    else if (isRefused) this.awaited.add(key, next, nowMs);
  }

  private report(
    { name, counts }: CheckedTopic,
    partition: number,
    { hasProducerId, producerId }: RecordBatch,
    refusal: KafkaError,
    client: RequestContext,
  ): void {
    const isForGood = refusal.code === Errors.INVALID_RECORD;
    counts[isForGood ? 'refused' : 'unchecked']++;
    const [first] = refusal instanceof RecordValidationError ? refusal.recordErrors : [];
    const message = isForGood ? REFUSED_RECORDS_CAUSE : UNCHECKED_RECORDS_CAUSE;
    // The client id is left out of the key, because a client can choose a new one for each request.
    const key = `${name} ${isForGood} ${client.principal} ${client.clientAddress}`;
    this.logger.cause(key, { type: 'topic', name }, message, {
      topic: name,
      partition: `${name}-${partition}`,
      ...clientFields(client),
      producerId: hasProducerId ? String(producerId) : undefined,
      record: first?.batchIndex,
      // The message on JSON ends with the value, and no log may have a record's contents.
      problem: (first ?? refusal).message.split(', not ')[0],
    });
  }
}
