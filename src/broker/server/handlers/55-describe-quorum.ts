import { add64 } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_QUORUM,
  type DescribeQuorumResponse,
} from '../../../common/protocol/messages/55-describe-quorum.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { ownRequestContext, type RequestContext } from '../network/request-context.ts';
import { defineControllerHandler } from './handler.ts';

const LOOK_MS = 10;
const LOOKS_MAX = 500;

/**
 * DescribeQuorum, 0 to 2. v1 when replicas last fetched and were caught up (KIP-836); v2 directory ids and addresses.
 */
export const describeQuorum = defineControllerHandler({
  ...DESCRIBE_QUORUM,
  authorize: ['Describe Cluster'],
  handle: ({ apiVersion }, request, { membership }) => membership.describeQuorum(request, apiVersion),
});

/**
 * Waits until the broker has all metadata that is committed now, so that a late request cannot act on an old state.
 * The client needs Describe on the cluster. Rejects with `KafkaError`.
 */
export async function awaitCurrentMetadata(context: RequestContext, broker: BrokerServices): Promise<void> {
  const own = ownRequestContext(context, describeQuorum.apiKey, 0);
  const request = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] };
  const answer = (await broker.forwarding.forwardPart(
    own,
    request,
    describeQuorum,
  )) as Partial<DescribeQuorumResponse>;
  if (answer.errorCode) throw new KafkaError(answer.errorCode);
  const { errorCode, highWatermark = -1 } = answer.topics?.[0]?.partitions[0] ?? {};
  for (let looks = 0; !errorCode && highWatermark > 0 && looks < LOOKS_MAX; looks++) {
    if (add64(broker.metadata().highestOffset, 1) >= highWatermark) return;
    await sleep(broker.runtime.timers, LOOK_MS);
  }
  throw new KafkaError(Errors.REQUEST_TIMED_OUT, "the broker's metadata may be outdated");
}
