import { array, f, message, struct, type Infer } from '../schema.ts';

/**
 * An Odradek-only API with the facts about a node's health that no other API tells, for `odradek cluster status`.
 * Users can reach only brokers, so a broker asks the controllers for them. It needs no active controller.
 */
export const DescribeHealthRequest = message(
  'DescribeHealthRequest',
  { kind: 'request', apiKey: 30_005, versions: '0', flexible: '0+', listeners: ['broker', 'controller'] },
  {
    /** Asks a broker to add the answers of all voters. */
    withControllers: f('bool', '0+'),
  },
);
export type DescribeHealthRequest = Infer<typeof DescribeHealthRequest>;

const CERTIFICATES = f(
  array(
    struct('HealthCertificate', {
      listener: f('string', '0+'),
      /** By the node's clock; negative after the expiry. */
      expiresInMs: f('int64', '0+'),
    }),
  ),
  '0+',
);
/** The time since an event; -1 if there was none since the node's start. */
const AGE_MS = f('int64', '0+', { default: -1 });
/** The `broker.rack` of a controller. Null if it has none. */
const RACK = f('string', '0+', { tag: 1, tagged: '0+', nullable: '0+', default: null, ignorable: true });

const BUDGET = struct('HealthBudget', {
  name: f('string', '0+'),
  usedBytes: f('int64', '0+'),
  limitBytes: f('int64', '0+'),
  /** New state is refused at the limit. Other budgets make clients wait, or are caches. */
  isLasting: f('bool', '0+'),
  /** Since the node's start. */
  refusals: f('int64', '0+'),
});
export type HealthBudget = Infer<typeof BUDGET>;
/** The budgets of a node's memory. Empty if the node is too old to tell. */
const MEMORY = f(array(BUDGET), '0+', { tag: 4, tagged: '0+' });

const VOTER = struct('VoterReport', {
  nodeId: f('int32', '0+'),
  host: f('string', '0+'),
  port: f('int32', '0+'),
  /** Why the voter has not answered the broker. */
  errorCode: f('int16', '0+'),
  errorMessage: f('string', '0+', { nullable: '0+', default: null }),
  certificates: CERTIFICATES,
  uncleanElectionAgeMs: AGE_MS,
  /** The `ConnectionFailure` behind the error. Empty if there is none. */
  failure: f('string', '0+', { tag: 0, tagged: '0+', ignorable: true }),
  rack: RACK,
  memory: MEMORY,
});
export type VoterReport = Infer<typeof VOTER>;

export const DescribeHealthResponse = message(
  'DescribeHealthResponse',
  { kind: 'response', apiKey: 30_005, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    certificates: CERTIFICATES,
    /** Only a controller sets it. */
    uncleanElectionAgeMs: AGE_MS,
    /** The log directories that refuse records because they are short of space. */
    fullDirectories: f(array('string'), '0+'),
    /** The number of topics that the client may not describe. */
    hiddenTopics: f('int32', '0+'),
    /** The number of states that the backup keeps because the cluster has lost their records. */
    keptBackupStates: f('int32', '0+'),
    failedTierReadAgeMs: AGE_MS,
    voters: f(array(VOTER), '0+'),
    rack: RACK,
    drainedNodes: f(array('int32'), '0+', { tag: 2, tagged: '0+' }),
    /** The drains whose start is known. The age is by the clock of the answering broker. */
    drainTimes: f(
      array(
        struct('HealthDrainTime', {
          nodeId: f('int32', '0+'),
          sinceMs: f('int64', '0+'),
          ageMs: f('int64', '0+'),
        }),
      ),
      '0+',
      { tag: 3, tagged: '0+' },
    ),
    memory: MEMORY,
    /** A broker's limits on the number of its connections. */
    connections: f(
      array(
        struct('HealthConnections', {
          /** A `ConnectionLimitName`. */
          limit: f('string', '0+'),
          /** Empty for a limit on all listeners. */
          listener: f('string', '0+'),
          open: f('int32', '0+'),
          max: f('int32', '0+'),
        }),
      ),
      '0+',
      { tag: 5, tagged: '0+' },
    ),
  },
);
export type DescribeHealthResponse = Infer<typeof DescribeHealthResponse>;

export const DESCRIBE_HEALTH = { request: DescribeHealthRequest, response: DescribeHealthResponse };
