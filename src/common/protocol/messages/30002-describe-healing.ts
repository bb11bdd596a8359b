import { array, f, message, struct, type Infer } from '../schema.ts';

/**
 * An Odradek-only API that tells the recent and the open healing of nodes, for `odradek why`. Users can reach only
 * brokers, so a broker asks the controllers for them.
 */
export const DescribeHealingRequest = message(
  'DescribeHealingRequest',
  { kind: 'request', apiKey: 30_002, versions: '0', flexible: '0+', listeners: ['broker', 'controller'] },
  {
    /** Null for everything. Else the healing of this topic, and of the brokers that have its replicas. */
    topic: f('string', '0+', { nullable: '0+', default: null, entityType: 'topicName' }),
    /** Asks a broker to add the answers of the voters that are not running brokers. */
    withControllers: f('bool', '0+'),
  },
);
export type DescribeHealingRequest = Infer<typeof DescribeHealingRequest>;

const ENTRY = struct('HealingEntry', {
  /** The kind of healing, such as `repair`. */
  act: f('string', '0+'),
  /** `done` for a past act; `working` or `blocked` for open healing. */
  state: f('string', '0+'),
  /** `topic` or `broker`. */
  subjectType: f('string', '0+'),
  subjectName: f('string', '0+'),
  /** The time of a past act, in ms since the epoch; -1 for open healing. */
  timestamp: f('int64', '0+', { default: -1 }),
  message: f('string', '0+'),
  advice: f('string', '0+', { nullable: '0+', default: null }),
  details: f(array(struct('HealingDetail', { name: f('string', '0+'), value: f('string', '0+') })), '0+'),
});

const NODE = struct('NodeHealing', {
  nodeId: f('int32', '0+'),
  /** Why a controller has not answered the broker. */
  errorCode: f('int16', '0+'),
  /** When the node's journal begins, in ms since the epoch. */
  sinceTimestamp: f('int64', '0+'),
  entries: f(array(ENTRY), '0+'),
  /** The number of open entries that did not fit into the answer. */
  omitted: f('int32', '0+'),
});
export type NodeHealing = Infer<typeof NODE>;

export const DescribeHealingResponse = message(
  'DescribeHealingResponse',
  { kind: 'response', apiKey: 30_002, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    /** The node that was asked comes first. */
    nodes: f(array(NODE), '0+'),
  },
);
export type DescribeHealingResponse = Infer<typeof DescribeHealingResponse>;

export const DESCRIBE_HEALING = { request: DescribeHealingRequest, response: DescribeHealingResponse };
