import { ApiKeys } from '../../protocol/api-keys.ts';
import { Errors } from '../../protocol/errors.ts';
import type { ProduceResponse } from '../../protocol/messages/00-produce.ts';
import type { FetchResponse } from '../../protocol/messages/01-fetch.ts';
import type { ListOffsetsResponse } from '../../protocol/messages/02-list-offsets.ts';
import type { OffsetFetchResponse } from '../../protocol/messages/09-offset-fetch.ts';
import type { Infer } from '../../protocol/schema.ts';

interface Outcome {
  readonly errorCode?: number;
}

/**
 * Whether a broker answers that it leads or coordinates nothing of what it was asked for. It does so for a moment after
 * a change of leaders, and for good if its address was meant to lead to another broker.
 */
export function isMisdirected(apiKey: number | undefined, answer: unknown): boolean {
  switch (apiKey) {
    case ApiKeys.PRODUCE:
      return leadsNone((answer as Infer<typeof ProduceResponse>).responses, each => each.partitionResponses);
    case ApiKeys.FETCH:
      return leadsNone((answer as Infer<typeof FetchResponse>).responses, each => each.partitions);
    case ApiKeys.LIST_OFFSETS:
      return leadsNone((answer as Infer<typeof ListOffsetsResponse>).topics, each => each.partitions);
    case ApiKeys.OFFSET_FETCH: {
      const fetched = answer as Infer<typeof OffsetFetchResponse>;
      return (fetched.groups[0] ?? fetched).errorCode === Errors.NOT_COORDINATOR;
    }
    default:
      return (answer as Outcome).errorCode === Errors.NOT_COORDINATOR;
  }
}

function leadsNone<Topic>(
  topics: readonly Topic[],
  partitionsOf: (topic: Topic) => readonly Outcome[],
): boolean {
  return topics.length > 0 && topics.every(topic => partitionsOf(topic).every(isNotLed));
}

function isNotLed({ errorCode }: Outcome): boolean {
  return errorCode === Errors.NOT_LEADER_OR_FOLLOWER;
}
