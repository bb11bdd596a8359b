import { LatencyHistogram } from '../base/latency-histogram.ts';

/** What this node has done as the active controller since its start, for metrics. */
export class ControllerActivity {
  /** Elections in which a leader was chosen that may lack records. */
  uncleanElections = 0;
  /** Operations that have failed with an error that is no answer of the protocol. */
  errors = 0;
  /** For how long an operation waited. Only the later steps of a long operation ever wait. */
  readonly queueTimes = new LatencyHistogram();
  /** For how long an operation, or a step of it, ran. */
  readonly processingTimes = new LatencyHistogram();
}
