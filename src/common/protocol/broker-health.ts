import { BrokerHeartbeatRequest, BrokerHeartbeatResponse } from './messages/63-broker-heartbeat.ts';
import { array, f, type Infer, message, struct } from './schema.ts';

/**
 * The condition of a link, a disk or a replica. A higher number is worse.
 *
 * | condition | meaning                                                           | the broker                   |
 * |-----------|-------------------------------------------------------------------|------------------------------|
 * | HEALTHY   | no trouble                                                        | may take partitions over     |
 * | DOUBTFUL  | trouble for half of the timeout, or FAILING within the recovery   | keeps partitions, gets none  |
 * | FAILING   | trouble for the whole timeout                                     | hands its partitions over    |
 * | UNFIT     | the broker has declared the replica unfit to lead                 | hands this partition over    |
 */
export const Condition = { HEALTHY: 0, DOUBTFUL: 1, FAILING: 2, UNFIT: 3 } as const;

/** The most brokers that one broker probes, and so the most links in one report. */
export const PROBED_MAX = 16;
/** The most unfit replicas in one report. */
export const UNFIT_REPLICAS_MAX = 1_000;

/** Apache Kafka numbers its tags from 0, and skips those that it does not know. */
const OWN_FIELD = { tag: 10_020, tagged: '0+', nullable: '0+', default: null } as const;

/** The observations of one broker. The lists have only entries with trouble. */
const HEALTH_REPORT = struct('HealthReport', {
  /** Grows with each report of a process, so that the controller can ignore one that arrives late. */
  sequence: f('int64', '0+'),
  /** Unused. A controller of 0.3.0 ignores late answers of a broker for which this is true. */
  isBusy: f('bool', '0+', { default: true }),
  links: f(
    array(
      struct('LinkHealth', {
        brokerId: f('int32', '0+', { entityType: 'brokerId' }),
        /** The {@link Condition} by probes without an answer. */
        silence: f('int8', '0+'),
        /** Unused. Brokers of 0.3.0 send the {@link Condition} by late answers. */
        delay: f('int8', '0+'),
      }),
    ),
    '0+',
  ),
  directories: f(
    array(
      struct('DirectoryHealth', {
        id: f('uuid', '0+'),
        /** The {@link Condition} by lack of space. */
        fullness: f('int8', '0+'),
        /** The {@link Condition} by appends that wait for the disk. */
        stall: f('int8', '0+'),
      }),
    ),
    '0+',
  ),
  unfitReplicas: f(
    array(
      struct('UnfitReplica', {
        topicId: f('uuid', '0+'),
        partition: f('int32', '0+'),
        reason: f('string', '0+'),
      }),
    ),
    '0+',
  ),
});

const HEALTH_ADVICE = struct('HealthAdvice', {
  /** `healing.handover.timeout.ms` */
  timeoutMs: f('int32', '0+'),
  /** `healing.handover.recovery.ms` */
  recoveryMs: f('int32', '0+'),
  /** The brokers that a leader does not wait for if they fall behind. */
  sickBrokers: f(array('int32'), '0+'),
  /** The log directories of `sickBrokers` whose replicas are healthy. */
  soundDirectories: f(array('uuid'), '0+', { tag: 0, tagged: '0+' }),
});

/** A log whose end the controller wants to know, because its partition has no leader in `leaderEpoch`. */
const WANTED_LOG = struct('WantedLog', {
  topicId: f('uuid', '0+'),
  partition: f('int32', '0+'),
  leaderEpoch: f('int32', '0+'),
});

const LOG_END = struct('LogEnd', {
  ...WANTED_LOG.fields,
  /** Exclusive; -1 if the replica is offline. */
  endOffset: f('int64', '0+'),
  highWatermark: f('int64', '0+'),
  /** The broker's start has found the log shorter than its checkpointed high watermark. */
  isCut: f('bool', '0+'),
  /** The latest leader epochs that have records in the log, ascending. */
  epochs: f(array(struct('EpochStart', { epoch: f('int32', '0+'), startOffset: f('int64', '0+') })), '0+'),
  /** The broker's journal shows that its crash took no record that it had confirmed. */
  hasAllConfirmed: f('bool', '0+', { tag: 0, tagged: '0+' }),
});

/** Kafka's heartbeat with the broker's report. A broker reports only while the controller answers with advice. */
export const HeartbeatWithReport = message(
  'BrokerHeartbeatRequest',
  { kind: 'request', apiKey: 63, versions: '0-2', flexible: '0+', listeners: ['controller'] },
  {
    ...BrokerHeartbeatRequest.fields,
    health: f(HEALTH_REPORT, '0+', OWN_FIELD),
    /** The free space of the fullest log directory that takes new replicas, in %; -1 if it is not told. */
    freePercent: f('int8', '0+', { default: -1, tag: 10_021, tagged: '0+' }),
    /** The answers to `wantedLogs`. Null only from a broker that does not know that field. */
    logEnds: f(array(LOG_END), '0+', { ...OWN_FIELD, tag: 10_022 }),
    /** The limit of the broker's memory for metadata and replicas; -1 if it is not told. */
    metadataLimitBytes: f('int64', '0+', { default: -1, tag: 10_023, tagged: '0+' }),
  },
);

/** Kafka's answer with the controller's advice. The advice is null if the controller hands nothing over. */
export const HeartbeatWithAdvice = message(
  'BrokerHeartbeatResponse',
  { kind: 'response', apiKey: 63, versions: '0-2', flexible: '0+' },
  {
    ...BrokerHeartbeatResponse.fields,
    advice: f(HEALTH_ADVICE, '0+', OWN_FIELD),
    wantedLogs: f(array(WANTED_LOG), '0+', { tag: 10_022, tagged: '0+' }),
  },
);

export type HealthReport = Omit<Infer<typeof HEALTH_REPORT>, 'isBusy' | 'links'> & {
  readonly links: readonly { readonly brokerId: number; readonly silence: number }[];
};
export type HealthAdvice = Infer<typeof HEALTH_ADVICE>;
export type WantedLog = Infer<typeof WANTED_LOG>;
export type LogEnd = Infer<typeof LOG_END>;
