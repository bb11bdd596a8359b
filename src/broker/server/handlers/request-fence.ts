import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { Int64 } from '../../../common/base/int64.ts';
import { METADATA_TOPIC_ID, type Uuid } from '../../../common/base/uuid.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { decodeStamp, type Leadership, type RequestStamp } from '../../../common/protocol/request-stamp.ts';
import { mayActForCluster } from './handler.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { Admission, StampCheck } from '../network/request-router.ts';
import type { NodeServices } from '../services/node-services.ts';

/** The most senders that are remembered. Each process of a node is about six of them. */
export const SENDERS_MAX = 20_000;

interface Sender {
  /** The latest connection on which a request has arrived. */
  latestConnection: Int64;
  /** The connection of the requests in progress. */
  servedConnection: Int64;
  inProgress: number;
}

const UNCHECKED: Admission = { type: 'admitted', onEnded() {} };

/**
 * Keeps a request of another node from taking effect after the request that has replaced it (R13). A node gives a
 * request up when its connection fails or its leader changes, but the bytes may still arrive, after any delay.
 *
 * | the stamp of the request                                    | the request                                   |
 * |-------------------------------------------------------------|-----------------------------------------------|
 * | names an earlier connection than the sender's last request  | is dropped, with its connection               |
 * | names a leader epoch that differs from this node's metadata | is refused; the sender asks again             |
 * | names a later connection than a request in progress         | is refused until that request has ended       |
 *
 * The first and the last rule cover a second attempt at this node. The second rule covers an attempt at another leader,
 * and one by the sender's successor. It also covers a restart of this node, which forgets the senders: a new process
 * leads only in new epochs.
 */
export class RequestFence implements StampCheck {
  private readonly node: Pick<NodeServices, 'metadata' | 'quorum' | 'authorizer'>;
  /** The least recently heard sender comes first. */
  private readonly senders = new Map<Uuid, Sender>();

  constructor(node: Pick<NodeServices, 'metadata' | 'quorum' | 'authorizer'>) {
    this.node = node;
  }

  admit(context: RequestContext, bytes: Buffer): Admission {
    // Clients must not be able to push the nodes out of the table.
    if (!mayActForCluster(context, this.node.authorizer)) return UNCHECKED;
    let stamp: RequestStamp;
    try {
      stamp = decodeStamp(bytes);
    } catch (error) {
      if (error instanceof MalformedError) return { type: 'dropped' };
      throw error;
    }
    const { connection, leaderships } = stamp;
    const sender = this.senderOf(stamp);
    if (connection < sender.latestConnection) return { type: 'dropped' };
    sender.latestConnection = connection;
    if (!leaderships.every(leadership => this.isCurrent(leadership)))
      return refusal(context, 'the request was meant for another leader epoch than this node knows');
    if (sender.inProgress > 0 && sender.servedConnection !== connection)
      return refusal(context, "a request from the sender's previous connection is still in progress");
    sender.servedConnection = connection;
    sender.inProgress++;
    return { type: 'admitted', onEnded: () => void sender.inProgress-- };
  }

  private senderOf({ sender: id, connection }: RequestStamp): Sender {
    const { senders } = this;
    const sender = senders.get(id) ?? {
      latestConnection: connection,
      servedConnection: connection,
      inProgress: 0,
    };
    senders.delete(id);
    senders.set(id, sender);
    if (senders.size > SENDERS_MAX) senders.delete(senders.keys().next().value!);
    return sender;
  }

  private isCurrent({ topicId, partition, leaderEpoch }: Leadership): boolean {
    if (topicId === METADATA_TOPIC_ID) return this.node.quorum.leaderAndEpoch().epoch === leaderEpoch;
    return this.node.metadata().topics.partitionById(topicId, partition)?.leaderEpoch === leaderEpoch;
  }
}

function refusal({ listenerKind }: RequestContext, reason: string): Admission {
  const code = listenerKind === 'controller' ? Errors.NOT_CONTROLLER : Errors.NOT_LEADER_OR_FOLLOWER;
  return { type: 'refused', error: new KafkaError(code, reason) };
}
