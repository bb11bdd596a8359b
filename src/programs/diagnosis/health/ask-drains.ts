import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';
import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { Errors, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import {
  DRAIN_NODES,
  type DrainNodesRequest,
  type DrainNodesResponse,
} from '../../../common/protocol/messages/30012-drain-nodes.ts';
import { healthAt } from '../full-directories.ts';
import { ifGiven, isRefusal, orRefusal } from '../refusals.ts';
import { firstAnswer } from './first-answer.ts';
import { enterCluster, given, limitOf } from './survey.ts';

/** The time for each answer of a node. */
const ANSWER_MS = 8_000;

/** Sends DrainNodes once, through the node at `from`. */
export function sendDrain(
  client: ClusterClient,
  from: HostAndPort,
  what: string,
  request: Omit<DrainNodesRequest, 'timeoutMs'>,
): Promise<DrainNodesResponse | KafkaError> {
  return orRefusal(client.askAt(from, what, DRAIN_NODES, { ...request, timeoutMs: ANSWER_MS }, topLevel));
}

/**
 * Finds a known address that reaches the active controller, with a request that has no revision and so changes nothing.
 * Resolves to `undefined` if the active controller, or every broker, is Apache Kafka.
 */
export async function askDrains(
  client: ClusterClient,
  what: string,
  request: Pick<DrainNodesRequest, 'nodeIds' | 'isDrained'>,
): Promise<{ from: HostAndPort; answer: DrainNodesResponse } | undefined> {
  const found = await firstAnswer(client.runtime, [...client.knownAddresses], ANSWER_MS, from =>
    sendDrain(client, from, what, { ...request, revision: '' }),
  );
  if (!Array.isArray(found)) return found;
  const failure = decisive(found, what);
  if (failure.code === Errors.UNSUPPORTED_VERSION) return undefined;
  throw failure;
}

/** The ids of the drained nodes. The client may have the addresses of controllers. Rejects if they cannot be read. */
export async function readDrainedNodes(client: ClusterClient): Promise<readonly number[]> {
  // A controller lists no brokers, but answers DrainNodes itself.
  const brokers = (await ifGiven(enterCluster(client)))?.answer.brokers ?? [];
  const found = await askDrains(client, 'read the drained nodes', { nodeIds: [], isDrained: false });
  if (found !== undefined) return found.answer.drainedNodes;
  // Apache Kafka's controller knows no drains. Our brokers still know those that a controller of ours has granted.
  const answers = await Promise.all(
    brokers
      .filter(({ fenced }) => !fenced)
      .map(broker => limitOf(client, broker, ANSWER_MS)(healthAt(client, broker, false))),
  );
  const failures = answers.filter(
    each => each instanceof KafkaError && each.code !== Errors.UNSUPPORTED_VERSION,
  );
  if (failures.length > 0 && failures.length === answers.length) throw failures[0];
  return answers.flatMap(each => given(each)?.drainedNodes ?? []);
}

/** Returns the most informative failure of all nodes. `undefined` in `failures` stands for a silent node. */
function decisive(failures: readonly (KafkaError | undefined)[], what: string): KafkaError {
  const lasting = failures
    .filter(each => each !== undefined)
    .filter(each => isRefusal(each) || !isRetriable(each.code));
  return (
    lasting.find(({ code }) => code !== Errors.UNSUPPORTED_VERSION) ??
    lasting[0] ??
    new KafkaError(Errors.REQUEST_TIMED_OUT, `cannot ${what}: no active controller answers`)
  );
}
