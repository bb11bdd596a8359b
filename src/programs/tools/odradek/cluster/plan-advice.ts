import { PlanError, type PlanObstacle } from '../../../../common/client/reassignment/plan-error.ts';
import { ToolError } from '../../frame/tool-context.ts';

/** Waits for work that moves partitions. If it fails with a `PlanError`, throws a {@link ToolError} with advice. */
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
    case 'stalled':
      return (
        '. Start the brokers that are down, then run this again. What was started stays so, throttled, until then; ' +
        'kafka-reassign-partitions.sh --cancel takes it back'
      );
    case 'unknown-broker':
    case 'overridden':
      return '';
  }
}
