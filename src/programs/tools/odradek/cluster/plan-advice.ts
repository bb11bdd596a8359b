import {
  PlanError,
  type PlanObstacle,
  type StallCause,
} from '../../../../common/client/reassignment/plan-error.ts';
import { withLastWords } from '../../frame/last-words.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

const MEND = 'Start, undrain, uncordon or repair such a broker, or free space on it';
const STALL_ADVICE: Readonly<Record<StallCause, string>> = {
  down: 'Run this again: the new plan gives nothing to a broker that is down',
  full: 'Run this again: the new plan gives nothing to a disk that is short of space',
  slow: 'Run this again with a --throttle above the write rate, or with a lower --concurrency',
  unknown: "The log of the broker that gets the replica, or 'odradek why healing', may say why",
};

const INTERRUPTED = [
  'Interrupted. Moves that have started go on, and their throttles stay in place. No further move starts.',
  'Run the same command again to finish the plan and to remove the throttles.',
];

/** Like {@link withPlanAdvice}, for work that moves partitions. At Ctrl-C it says what the command leaves behind. */
export function whileMoving<T>(context: ToolContext, work: Promise<T>): Promise<T> {
  return withLastWords(
    context,
    () => INTERRUPTED,
    () => withPlanAdvice(work),
  );
}

/** Waits for work with a plan. If it fails with a `PlanError`, throws a {@link ToolError} with advice. */
export async function withPlanAdvice<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw error instanceof PlanError ? new ToolError(error.message + adviceFor(error.obstacle)) : error;
  }
}

/** The advice continues the error's message, so it begins with punctuation. */
function adviceFor(obstacle: PlanObstacle): string {
  switch (obstacle.kind) {
    case 'broker-down':
      return `: start it, or move its replicas off with 'odradek cluster decommission ${obstacle.broker}'`;
    case 'unreachable':
      return '. Start that broker, or make its address reachable from this machine. Then run this again';
    case 'broker-behind':
      return '. If nothing else changes partitions now, look at its log for why it does not follow the metadata';
    case 'broker-active':
      return ': stop its process, then run this again';
    case 'too-few-brokers':
      return ". Add a broker first, or give its topic fewer replicas with 'odradek topic alter -r'";
    case 'factor-too-high':
      return '. Start or add brokers first';
    case 'factor-too-low':
      return `. Lower that first: odradek topic alter ${obstacle.topic} -c min.insync.replicas=${obstacle.factor}`;
    case 'partition-offline':
      return (
        '. Start it, then run this again. If its disk is gone for good, so are the records that only it had. ' +
        'Then have another replica elected with kafka-leader-election.sh --election-type unclean. If there is none, ' +
        'follow "Replace a dead broker" in OPERATIONS.md with the same node.id: the partition starts empty'
      );
    case 'already-moving':
      return ': wait for the end of that, then ask again';
    case 'outdated':
      return '. No further move was started. Run this again for a new plan';
    case 'no-place':
      return `. ${MEND}, or add a broker. Then run this again`;
    case 'crowded':
      return `. ${MEND}, and run this again. To move the replicas all the same, add --accept-crowding`;
    case 'refused':
      return '. No further move was started, and the throttles are as before. Run this again for a new plan';
    case 'stalled':
      return obstacle.isCancelled
        ? `. It is cancelled, and the throttles are as before. ${STALL_ADVICE[obstacle.cause]}`
        : '. It is still in progress. Remove the cause, or take the move back with kafka-reassign-partitions.sh ' +
            '--cancel. Then run this again';
    case 'voter-rejoined':
      return (
        '. It runs Apache Kafka with controller.quorum.auto.join.enable=true. Stop it, or restart ' +
        'it without that key. Then run this again'
      );
    case 'unknown-broker':
    case 'overridden':
      return '';
  }
}
