import { array, f, message, struct, type Infer } from '../schema.ts';

/** The limit of one request. */
export const RESTORE_BATCHES_MAX = 2_000;

/**
 * An Odradek-only API with which `odradek topic restore` fills a partition. A request may be repeated, or arrive late.
 * One without records and share state makes the leader sync its log.
 */
export const RestorePartitionRequest = message(
  'RestorePartitionRequest',
  { kind: 'request', apiKey: 30_003, versions: '1', flexible: '0+', listeners: ['broker'] },
  {
    topic: f('string', '0+', { entityType: 'topicName' }),
    partition: f('int32', '0+'),
    /** The topic's value of `backup.restore.in.progress`. */
    mark: f('string', '0+'),
    /** The request changes the log only if that ends here. With -1 it only asks for the end. */
    fromOffset: f('int64', '0+', { default: -1 }),
    /** An empty log begins at this offset. The start of any other moves towards it, as far as it is committed. */
    logStartOffset: f('int64', '0+'),
    /** Batches with their offsets, from `fromOffset` on. */
    records: f('bytes', '0+'),
    /** If set, this share group gets the state in the following fields. */
    groupId: f('string', '0+', { nullable: '0+', default: null, entityType: 'groupId' }),
    startOffset: f('int64', '0+'),
    deliveryCompleteCount: f('int32', '0+', { default: -1 }),
    stateBatches: f(
      array(
        struct('RestoredStateBatch', {
          firstOffset: f('int64', '0+'),
          lastOffset: f('int64', '0+'),
          deliveryState: f('int8', '0+'),
          deliveryCount: f('int16', '0+'),
        }),
      ),
      '0+',
    ),
  },
);
export type RestorePartitionRequest = Infer<typeof RestorePartitionRequest>;

export const RestorePartitionResponse = message(
  'RestorePartitionResponse',
  { kind: 'response', apiKey: 30_003, versions: '1', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    /** The end of the log. It is committed if the log has ended at `fromOffset`. */
    endOffset: f('int64', '0+'),
    /** The lowest log start offset of the live replicas; -1 if it is not known. */
    lowWatermark: f('int64', '0+'),
    /** For a request without records: the oldest transactions that are open at `endOffset`. */
    openTransactions: f(
      array(struct('OpenTransaction', { producerId: f('int64', '0+'), producerEpoch: f('int16', '0+') })),
      '0+',
    ),
  },
);
export type RestorePartitionResponse = Infer<typeof RestorePartitionResponse>;

export const RESTORE_PARTITION = { request: RestorePartitionRequest, response: RestorePartitionResponse };
