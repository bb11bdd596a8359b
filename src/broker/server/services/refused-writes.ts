import type { Logger } from '../../../common/base/logger.ts';
import { shortText } from '../../../common/base/text/short-text.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { clientFields } from '../../access/administrative-causes.ts';
import type { Requester } from '../../access/requester.ts';

export const REFUSED_WRITE = 'a write was refused';

const PERIOD_MS = 60_000;
/** The most lines for one error code in a period, whatever topics and clients there are. */
const LINES_MAX = 10;
/** Clients choose these texts, and a request has room for 32 kB of each. */
const TEXT_LENGTH_MAX = 400;

/** Errors that a change of a leader or a coordinator, or a new topic, causes. The client's retry succeeds. */
const ROUTINE: ReadonlySet<number> = new Set([
  Errors.NOT_LEADER_OR_FOLLOWER,
  Errors.FENCED_LEADER_EPOCH,
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.UNKNOWN_TOPIC_ID,
  Errors.REQUEST_TIMED_OUT,
  Errors.NETWORK_EXCEPTION,
  Errors.CONCURRENT_TRANSACTIONS,
  // The batches that were sent behind a refused one get these.
  Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
  Errors.UNKNOWN_PRODUCER_ID,
  // Unless replicas are missing, the broker asks for a retry with this code, such as while a coordinator loads.
  Errors.NOT_ENOUGH_REPLICAS,
]);

const ADVICE: ReadonlyMap<number, string> = new Map([
  [
    Errors.INVALID_TIMESTAMP,
    "Compare the clocks of the producer and this broker. The topic's message.timestamp.after.max.ms and " +
      'message.timestamp.before.max.ms set the limits.',
  ],
]);

/** The refusal of one partition's records. */
export interface RefusedWrite {
  /** Empty if the request names an unknown topic id. */
  readonly topic: string;
  readonly partition: number;
  readonly errorCode: number;
  /** It must not have any contents of a record. */
  readonly reason: string;
  /** This broker leads the partition, and too few replicas are in sync. */
  readonly isUnderMinIsr: boolean;
}

interface Window {
  endMs: number;
  /** The kinds of refusals that were logged in this period. */
  readonly logged: Set<string>;
  /** The refusals without a line since the last line. */
  suppressed: number;
}

/**
 * Logs refused writes: once a minute for each cause, topic, user and address. Each error code has its own limit of
 * lines, so that a flood of one kind neither fills the log nor hides another kind. `LimitedLogger` has no such limit.
 */
export class RefusedWrites {
  private readonly clock: Clock;
  private readonly logger: Logger;
  /** By error code. */
  private readonly windows = new Map<number, Window>();

  constructor(clock: Clock, logger: Logger) {
    this.clock = clock;
    this.logger = logger;
  }

  report(client: Pick<Requester, 'principal' | 'clientAddress' | 'clientId'>, refused: RefusedWrite): void {
    const { errorCode, partition } = refused;
    const window = this.windowOf(errorCode);
    if (window.logged.size >= LINES_MAX) return void window.suppressed++;
    const topic = shortText(refused.topic, TEXT_LENGTH_MAX);
    const reason = shortText(refused.reason, TEXT_LENGTH_MAX);
    const { principal, clientAddress, clientId } = client;
    // Numbers differ from batch to batch, and a client can choose a new id for each request.
    const key = `${topic} ${principal} ${clientAddress} ${reason.replace(/\d+/g, '')}`;
    if (window.logged.has(key)) return void window.suppressed++;
    window.logged.add(key);
    const lacksReplicas = errorCode === Errors.NOT_ENOUGH_REPLICAS && refused.isUnderMinIsr;
    this.logger[ROUTINE.has(errorCode) && !lacksReplicas ? 'info' : 'warn'](REFUSED_WRITE, {
      error: errorName(errorCode),
      topic,
      partition: `${topic}-${partition}`,
      ...clientFields({
        principal,
        clientAddress,
        clientId: clientId && shortText(clientId, TEXT_LENGTH_MAX),
      }),
      reason,
      ...(ADVICE.has(errorCode) && { advice: ADVICE.get(errorCode) }),
      ...(window.suppressed > 0 && { suppressed: window.suppressed }),
    });
    window.suppressed = 0;
  }

  private windowOf(errorCode: number): Window {
    const nowMs = this.clock.monotonicMs();
    const window = this.windows.getOrInsertComputed(errorCode, () => ({
      endMs: nowMs,
      logged: new Set(),
      suppressed: 0,
    }));
    if (nowMs >= window.endMs) {
      window.endMs = nowMs + PERIOD_MS;
      window.logged.clear();
    }
    return window;
  }
}
