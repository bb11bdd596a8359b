/** Produce, fetch and replication counters since startup, for one topic or for all topics of this broker. */
export class TopicTraffic {
  /** Records that producers have appended. */
  messagesIn = 0;
  bytesIn = 0;
  /** Bytes that consumers have fetched. */
  bytesOut = 0;
  /** Bytes of batches that were refused because they are too large. */
  bytesRejected = 0;
  /** Per-partition appends: the total and the failed ones. */
  produceRequests = 0;
  failedProduceRequests = 0;
  /** Per-partition fetch responses: the total and the failed ones. */
  fetchRequests = 0;
  failedFetchRequests = 0;
  /** Bytes that this broker has fetched as a follower. */
  replicationBytesIn = 0;
  /** Bytes that followers have fetched. */
  replicationBytesOut = 0;
  /** Appends to a partition, and answers to a fetch for one, whose records were converted from or to an old format. */
  produceConversions = 0;
  fetchConversions = 0;
}
