import type { MemoryAccount } from '../../common/base/heap-bytes.ts';
import { LimitedLogger, type Logger } from '../../common/base/logger.ts';
import { KafkaError } from '../../common/protocol/errors.ts';
import { type LastingPart, NEARLY_FULL } from '../../common/runtime/memory-part.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';

const LOG_PERIOD_MS = 60_000;
/** A search for idle state visits all of it. */
const RELIEF_PERIOD_MS = 10_000;

/**
 * Counts one kind of lasting state, and refuses what does not fit. Only requests pass the gate: state that is loaded or
 * replicated counts, but is never refused. A caller may leave out bytes that a record batch limits.
 */
export class StateGate implements MemoryAccount {
  usedBytes = 0;
  protected readonly part: LastingPart;
  private readonly runtime: Pick<Runtime, 'clock' | 'memory'>;
  private readonly logger: LimitedLogger;
  private readonly errorCode: number;
  private nextReliefMs = Number.NEGATIVE_INFINITY;

  /** A refusal has `errorCode`, which clients should retry, so that they go on once there is room. */
  constructor(
    runtime: Pick<Runtime, 'clock' | 'memory'>,
    logger: Logger,
    part: LastingPart,
    errorCode: number,
  ) {
    this.runtime = runtime;
    this.logger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.part = part;
    this.errorCode = errorCode;
    part.usedBytes = () => this.usedBytes;
  }

  /** Whether new state of `bytes` fits. If so, existing state may grow by as much. */
  hasRoom(bytes = 0): boolean {
    const { limitBytes } = this.part;
    if (this.usedBytes >= NEARLY_FULL * limitBytes) this.relieve();
    return this.usedBytes + bytes < limitBytes;
  }

  hasRoomToGrow(bytes = 0): boolean {
    return this.hasRoom(bytes) || this.usedBytes + bytes < this.part.ceilingBytes;
  }

  /** Throws `KafkaError` if new state does not fit. `what` names it, as in `a new group`. */
  admitNew(what: string, bytes = 0): void {
    if (!this.hasRoom(bytes)) throw this.refusal(what);
  }

  /** Throws `KafkaError` if state that exists cannot grow. */
  admitGrowth(what: string, bytes = 0): void {
    if (!this.hasRoomToGrow(bytes)) throw this.refusal(what);
  }

  private relieve(): void {
    const { clock, memory } = this.runtime;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.nextReliefMs) return;
    this.nextReliefMs = nowMs + RELIEF_PERIOD_MS;
    for (const relief of memory.reliefs) relief();
  }

  private refusal(what: string): KafkaError {
    const { part, usedBytes } = this;
    part.refusals++;
    this.logger.warn('full', 'a memory budget is used up, so new state is refused: see odradek why memory', {
      budget: part.name,
      refused: what,
      usedBytes,
      limitBytes: part.limitBytes,
    });
    return new KafkaError(this.errorCode, `the broker has no memory for ${what}: see odradek why memory`);
  }
}
