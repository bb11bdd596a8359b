import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { FetchRequest, FetchResponse } from '../../../common/protocol/messages/01-fetch.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import type { BrokerServices } from '../broker-services.ts';

/** Responds to a Fetch with `removedAgoMs`, which is about its first partition. Throws `KafkaError`. */
export function verdictFor(request: FetchRequest, broker: BrokerServices): Input<typeof FetchResponse> {
  const [first] = request.topics;
  const wanted = first?.partitions[0];
  if (first === undefined || wanted === undefined)
    throw new KafkaError(Errors.INVALID_REQUEST, 'the request has no partition');
  const { topicId } = first;
  const topic = broker.metadata().topics.topicById(topicId)?.name ?? '';
  const partition = broker.replicaManager.partition(topic, wanted.partition);
  if (partition?.topicId !== topicId)
    throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the replica is not here');
  const log = partition.anyLog();
  const verdict = broker.logManager.verifier.verdictOf(log, {
    start: wanted.logStartOffset,
    end: wanted.fetchOffset,
    epoch: wanted.lastFetchedEpoch,
    ageMs: Number(request.removedAgoMs),
  });
  const { logStartOffset, highWatermark } = log;
  const partitions = [{ partitionIndex: wanted.partition, logStartOffset, highWatermark, records: [] }];
  return { verdict, responses: [{ topicId, partitions }] };
}
