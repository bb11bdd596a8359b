/** The moments in the life of a request. All are in ms, on the monotonic clock; 0 if they were not taken. */
export interface RequestTimes {
  readonly apiKey: number;
  readonly apiVersion: number;
  /** The last bytes of the request were received. */
  readonly arrivedMs: number;
  readonly startedMs: number;
  /** The synchronous half of the handler had run, and its appends were written. */
  readonly handledMs: number;
  readonly answeredMs: number;
  readonly throttleMs: number;
  readonly clientId: string | null;
  /** The first error in the answer, 0 if there is none. It is looked for only if requests are traced. */
  readonly errorCode: number;
}

/** Receives the times and errors of the requests that a router handles. */
export interface RequestRecorder {
  /** Defined if requests are traced. */
  readonly spans: object | undefined;
  /** The monotonic clock, in ms. */
  nowMs(): number;
  /** Records a request whose answer was handed to the system from `sendBegunMs` to `sentMs`. */
  record(request: RequestTimes, isOfNode: boolean, sendBegunMs: number, sentMs: number): void;
  /** Counts the top-level error code of an answer. */
  countError(apiKey: number, errorCode: number): void;
}
