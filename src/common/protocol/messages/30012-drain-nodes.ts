import { array, f, message, struct, type Infer } from '../schema.ts';

/**
 * Why a cluster cannot count on a node, or on one of its replicas.
 *
 * | trouble   | the node                                                    |
 * |-----------|-------------------------------------------------------------|
 * | `down`    | is fenced, or has not followed the quorum for some seconds  |
 * | `silent`  | has not answered just now. It may still be serving          |
 * | `drained` | may be stopped at any moment                                |
 * | `behind`  | has a replica that is not in sync                           |
 * | `stalled` | has a replica on a disk that is full, or takes no writes    |
 */
export type NodeTrouble = 'down' | 'silent' | 'drained' | 'behind' | 'stalled';

/**
 * The trouble of another node, or a cause that lies in the placement of a partition's replicas or of the voters.
 *
 * | cause      | meaning                                                                 | the stop               |
 * |------------|-------------------------------------------------------------------------|------------------------|
 * | `alone`    | all members are on the nodes in question                                | has a warning          |
 * | `no-spare` | all members are needed for writes                                       | has a warning          |
 * | `together` | the nodes in question could stop one at a time, but not all at once     | is refused             |
 */
export type StopCause = NodeTrouble | 'alone' | 'no-spare' | 'together';

/**
 * | outcome        | meaning                                                                     |
 * |----------------|-----------------------------------------------------------------------------|
 * | `outdated`     | the request has another revision, and has changed nothing                   |
 * | `refused`      | the nodes may not stop now. Nodes that were drained before stay drained     |
 * | `handing-over` | the nodes are drained, and still have leaderships that others can take      |
 * | `done`         | the nodes may be stopped, or are no longer drained                          |
 */
export type DrainOutcome = 'outdated' | 'refused' | 'handing-over' | 'done';

/** An Odradek-only API that drains nodes, or ends their drain. A request may be repeated. */
export const DrainNodesRequest = message(
  'DrainNodesRequest',
  { kind: 'request', apiKey: 30_012, versions: '0', flexible: '0+', listeners: ['broker', 'controller'] },
  {
    nodeIds: f(array('int32'), '0+'),
    /** The wanted state. */
    isDrained: f('bool', '0+'),
    /** The revision in the latest answer about the same nodes. It keeps a late request from undoing a later one. */
    revision: f('string', '0+'),
    timeoutMs: f('int32', '0+'),
  },
);
export type DrainNodesRequest = Infer<typeof DrainNodesRequest>;

const FINDING = struct('StopFinding', {
  /** A {@link StopCause}. */
  cause: f('string', '0+'),
  /** The node that has the trouble, or -1. */
  nodeId: f('int32', '0+'),
  /** Empty for a finding about the quorum. */
  topics: f(
    array(struct('StopTopic', { name: f('string', '0+'), partitions: f(array('int32'), '0+') })),
    '0+',
  ),
});

export const DrainNodesResponse = message(
  'DrainNodesResponse',
  { kind: 'response', apiKey: 30_012, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    /** A {@link DrainOutcome}. */
    outcome: f('string', '0+'),
    revision: f('string', '0+'),
    /** All drained nodes of the cluster, after the request. */
    drainedNodes: f(array('int32'), '0+'),
    findings: f(array(FINDING), '0+'),
  },
);
export type DrainNodesResponse = Infer<typeof DrainNodesResponse>;

export const DRAIN_NODES = { request: DrainNodesRequest, response: DrainNodesResponse };
