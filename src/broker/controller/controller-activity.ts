import { LatencyHistogram } from '../../common/base/metrics/latency-histogram.ts';

/** Metrics of this node's work as the active controller since startup. */
export class ControllerActivity {
  /** Elections in which a leader was chosen that may lack records. */
  uncleanElections = 0;
  /** The time of the last such election, on the monotonic clock. */
  lastUncleanElectionMs: number | undefined;
  /** Operations that failed with an unexpected error, one without a protocol error code. */
  errors = 0;
  /** For how long an operation waited. Only the later steps of a long operation ever wait. */
  readonly queueTimes = new LatencyHistogram();
  /** For how long an operation, or a step of it, ran. */
  readonly processingTimes = new LatencyHistogram();
}
