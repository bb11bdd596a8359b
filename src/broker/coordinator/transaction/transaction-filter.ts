import { diff64, type Int64, type ProducerId, type Timestamp } from '../../../common/base/int64.ts';
import { TransactionalIdPattern } from './transactional-id-pattern.ts';
import type { TransactionMetadata } from './transaction-metadata.ts';
import { type TransactionState, transactionStateOf } from './transaction-state.ts';

/** The filter fields of ListTransactions. */
export interface TransactionFilters {
  readonly stateFilters: readonly string[];
  readonly producerIdFilters: readonly ProducerId[];
  /** The minimum age of a transaction, ms. A negative value matches all. */
  readonly durationFilter: Int64;
  readonly transactionalIdPattern: string | null;
}

/** Selects the transactional ids that match all given filters. */
export class TransactionFilter {
  /** The state filters that are not names of states. */
  readonly unknownStates: readonly string[];
  private readonly states: ReadonlySet<TransactionState> | undefined;
  private readonly producerIds: ReadonlySet<ProducerId> | undefined;
  private readonly durationMs: Int64;
  private readonly nowMs: Timestamp;
  private readonly pattern: TransactionalIdPattern | undefined;

  /** Throws `INVALID_REGULAR_EXPRESSION`. */
  constructor(filters: TransactionFilters, nowMs: Timestamp) {
    const names = [...new Set(filters.stateFilters)];
    this.unknownStates = names.filter(name => transactionStateOf(name) === undefined);
    // An unknown state name matches nothing.
    this.states =
      names.length === 0 ? undefined : new Set(names.flatMap(name => transactionStateOf(name) ?? []));
    const { producerIdFilters, transactionalIdPattern } = filters;
    this.producerIds = producerIdFilters.length === 0 ? undefined : new Set(producerIdFilters);
    this.durationMs = filters.durationFilter;
    this.nowMs = nowMs;
    this.pattern =
      transactionalIdPattern === null || transactionalIdPattern === ''
        ? undefined
        : new TransactionalIdPattern(transactionalIdPattern);
  }

  /** Throws `INVALID_REGULAR_EXPRESSION`. */
  matches(transactionalId: string, metadata: TransactionMetadata): boolean {
    if (this.producerIds?.has(metadata.producerId) === false) return false;
    if (this.states?.has(metadata.state) === false) return false;
    // As in Apache Kafka, an id without a transaction has the start time -1, and so matches any duration.
    if (this.durationMs >= 0 && diff64(this.nowMs, metadata.startTimestamp) <= Number(this.durationMs))
      return false;
    return this.pattern?.matches(transactionalId) ?? true;
  }
}
