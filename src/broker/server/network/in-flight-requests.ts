import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { type ResponseBudget, SMALL_RESPONSE_BYTES } from '../../../common/runtime/response-budget.ts';
import type { RequestAccount, RequestCharge } from './request-account.ts';
import type { Outcome, RoutedContext, RoutedRequest } from './request-router.ts';

/** The most unanswered requests of one connection. Most clients send up to 5 at a time, librdkafka more. */
const IN_FLIGHT_MAX = 128;
/** The most bytes of frames that unanswered requests refer to. One request may always start. */
const IN_FLIGHT_BYTES_MAX = 16 * 1024 * 1024;
/** The most bytes of answers that the peer has not read. Above it no request starts and nothing is read. */
const UNSENT_BYTES_MAX = 1024 * 1024;
/** The APIs whose handlers fit their responses into the budget. */
const FETCH_APIS: ReadonlySet<number> = new Set([ApiKeys.FETCH, ApiKeys.SHARE_FETCH]);

/** A request that has started and is not answered yet. */
export interface Exchange {
  outcome: Outcome | undefined;
  readonly context: RoutedContext;
  readonly frameBytes: number;
  /** Defined while the request counts against the `RequestBudget`. */
  charge: RequestCharge | undefined;
}

/**
 * The started requests of one connection, until their answers are written. Requests take effect in the order of their
 * frames: each starts when all earlier ones have their answers, unless its handler declares an `Overlap`. Answers leave
 * in the same order.
 */
export class InFlightRequests {
  private account: RequestAccount | undefined;
  private readonly responses: ResponseBudget;
  private readonly exchanges: Exchange[] = [];
  private inFlightBytes = 0;
  /** The number of exchanges without an outcome. */
  private running = 0;
  /** The request that started last, while any request is running. */
  private lastStarted: RoutedRequest | undefined;
  /** The lane of {@link lastStarted}, whose frame may have been released. */
  private lastLane: number | bigint | undefined;
  /** Whether a request has ended with the close of the connection. No later request may take effect. */
  private isEnding = false;
  /** The size of the answers that are complete but wait for an earlier answer. */
  private readyBytes = 0;

  constructor(account: RequestAccount | undefined, responses: ResponseBudget) {
    this.account = account;
    this.responses = responses;
  }

  get isEmpty(): boolean {
    return this.exchanges.length === 0;
  }

  /** The number of answers that are complete and wait for an earlier one. */
  get waitingAnswers(): number {
    return this.exchanges.filter(({ outcome }) => outcome !== undefined).length;
  }

  /** Whether the limits allow another request, while the peer has not read `unsentBytes` of written answers. */
  hasRoom(unsentBytes: number): boolean {
    return (
      !this.isEnding &&
      this.exchanges.length < IN_FLIGHT_MAX &&
      this.inFlightBytes < IN_FLIGHT_BYTES_MAX &&
      this.readyBytes + unsentBytes <= UNSENT_BYTES_MAX
    );
  }

  /** Whether the order of the requests allows `request` to start now. */
  mayStart(request: RoutedRequest): boolean {
    return this.running === 0 || this.mayOverlap(request);
  }

  /** Whether `request` may start while earlier requests are running. */
  private mayOverlap({ handler, body, outcome }: RoutedRequest): boolean {
    // The answer of a login is decided when it is decoded, and a failed login must be answered before the close.
    if (outcome !== undefined) return true;
    const { overlap } = handler;
    const earlier = this.lastStarted;
    if (overlap === undefined || earlier?.handler !== handler) return false;
    if (overlap.allows?.(earlier.body) === false) return false;
    return (
      overlap.laneOf === undefined || (this.lastLane !== undefined && overlap.laneOf(body) === this.lastLane)
    );
  }

  /** Call it just before the request is dispatched. */
  add(request: RoutedRequest, frameBytes: number): Exchange {
    const { context } = request;
    const charge = this.account?.onStarted(context.apiKey, frameBytes);
    context.mayWait = charge?.mayWait ?? true;
    const exchange: Exchange = { outcome: undefined, context, frameBytes, charge };
    this.exchanges.push(exchange);
    this.inFlightBytes += frameBytes;
    this.running++;
    if (request.outcome === undefined) {
      this.lastStarted = request;
      this.lastLane = request.handler?.overlap?.laneOf?.(request.body);
    }
    return exchange;
  }

  complete(exchange: Exchange, outcome: Outcome): void {
    exchange.outcome = outcome;
    if (--this.running === 0) this.lastStarted = undefined;
    if (outcome === 'close') this.isEnding = true;
    const bytes = sizeOf(outcome);
    const { apiKey } = exchange.context;
    this.readyBytes += bytes;
    if (bytes > SMALL_RESPONSE_BYTES && !FETCH_APIS.has(apiKey)) this.responses.largeApis.add(apiKey);
  }

  /**
   * Removes the complete exchanges before the first incomplete one; `undefined` if there are none. An exchange that
   * closes the connection is the last of them.
   */
  takeAnswered(): Exchange[] | undefined {
    const { exchanges } = this;
    let count = 0;
    while (count < exchanges.length) {
      const { outcome, context, frameBytes } = exchanges[count]!;
      if (outcome === undefined) break;
      context.answered();
      this.inFlightBytes -= frameBytes;
      this.readyBytes -= sizeOf(outcome);
      count++;
      if (outcome === 'close') break;
    }
    return count > 0 ? exchanges.splice(0, count) : undefined;
  }

  /** Removes all exchanges at the end of the connection. The caller must {@link abandon} each. */
  takeAll(): Exchange[] {
    return this.exchanges.splice(0);
  }

  /** Tells a running request that its answer will not be sent. */
  abandon(exchange: Exchange): void {
    if (exchange.outcome !== undefined) return;
    // A Produce holds its records to its end. Other requests may never end now.
    if (exchange.context.apiKey !== ApiKeys.PRODUCE) this.uncount(exchange);
    exchange.context.closed();
  }

  /** Returns the bytes of a request to the `RequestBudget`. */
  uncount(exchange: Exchange): void {
    const { charge } = exchange;
    exchange.charge = undefined;
    if (charge !== undefined) this.account?.onEnded(charge);
  }

  /** Returns all bytes to the `RequestBudget`, and counts no later request. */
  leaveBudget(): void {
    for (const exchange of this.exchanges) this.uncount(exchange);
    this.account = undefined;
  }
}

function sizeOf(outcome: Outcome): number {
  if (typeof outcome === 'string') return 0;
  let bytes = 0;
  for (const chunk of outcome) bytes += chunk.length;
  return bytes;
}
