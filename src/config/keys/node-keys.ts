import { atLeast, distinct, someOf } from '../validators.ts';
import { boolean, int, LONG_MAX, list, long, string } from '../key-definition.ts';
import { CONTROLLER_TIMEOUT, INTERNAL, TURN } from './statuses.ts';

/** The node's identity and the controller quorum. */
export const NODE_KEYS = [
  list('process.roles', undefined, 'HIGH', 'The roles of this node: broker, controller, or both.', {
    check: someOf(['broker', 'controller']),
  }),
  int('node.id', undefined, 'HIGH', 'The id of this node. It must be unique in the cluster.', {
    check: atLeast(0),
  }),
  int('broker.id', -1, 'HIGH', 'The older name of node.id. If both are given they must be equal.'),
  string(
    'broker.rack',
    null,
    'MEDIUM',
    "The broker's location, such as a rack or a zone, as free text. Clients may prefer a broker that is near them.",
  ),
  int(
    'broker.heartbeat.interval.ms',
    2000,
    'MEDIUM',
    'The time in ms between heartbeats of a broker to the controller.',
  ),
  boolean(
    'broker.crash.detection.enable',
    true,
    'MEDIUM',
    'Whether the active controller fences a crashed broker before its session ends. A broker counts as ' +
      'crashed if it has missed two heartbeats and its listeners refuse connections. Only controllers use this ' +
      'key.',
  ),
  int(
    'broker.session.timeout.ms',
    9000,
    'MEDIUM',
    'The time in ms without a heartbeat after which the controller fences a broker.',
  ),
  int(
    'initial.broker.registration.timeout.ms',
    60000,
    'MEDIUM',
    'The time in ms for which the controller may refuse the registration of a starting broker before the ' +
      'broker gives up. While no controller answers, the broker keeps trying.',
  ),
  boolean(
    'controlled.shutdown.enable',
    true,
    'MEDIUM',
    'Whether a broker moves its leaderships to other brokers before it stops.',
  ),
  list(
    'controller.listener.names',
    undefined,
    'HIGH',
    'The names of the listeners for controllers. The first is the one that brokers connect to.',
    { check: distinct(false) },
  ),
  list(
    'controller.quorum.voters',
    '',
    'HIGH',
    'The controllers of a quorum with fixed members, each as id@host:port. Leave it empty for a quorum whose members ' +
      'are in the metadata log.',
  ),
  list(
    'controller.quorum.bootstrap.servers',
    '',
    'HIGH',
    'The addresses, each as host:port, at which a node looks for the controllers when it does not know them yet.',
  ),
  boolean(
    'controller.quorum.auto.join.enable',
    false,
    'LOW',
    'Whether a controller adds itself to the voters when it starts.',
  ),
  int(
    'controller.quorum.append.linger.ms',
    25,
    'MEDIUM',
    'The time in ms that the leader of the quorum gathers records before it writes them.',
    { check: atLeast(0), ...TURN },
  ),
  int(
    'controller.quorum.election.timeout.ms',
    1000,
    'HIGH',
    'The time in ms without votes from a majority after which a candidate starts another election.',
    { check: atLeast(0) },
  ),
  int(
    'controller.quorum.election.backoff.max.ms',
    1000,
    'HIGH',
    'The upper limit in ms of the random pause after a failed election.',
    { check: atLeast(0) },
  ),
  int(
    'controller.quorum.fetch.timeout.ms',
    2000,
    'HIGH',
    'The time in ms without an answer from the leader of the quorum after which a voter calls an election. A ' +
      'leader resigns when it has had no requests from a majority for one and a half times as long.',
    { check: atLeast(0) },
  ),
  int(
    'controller.quorum.request.timeout.ms',
    2000,
    'MEDIUM',
    'The time in ms that a node waits for a response from a member of the quorum.',
    {
      check: atLeast(0),
    },
  ),
  int(
    'controller.quorum.retry.backoff.ms',
    20,
    'LOW',
    'The time in ms before a failed request to a member of the quorum is sent again.',
    {
      check: atLeast(0),
    },
  ),
  int(
    'controller.quorum.fetch.max.bytes',
    1048576,
    'LOW',
    'The maximum size in bytes of one fetch from the metadata log.',
    {
      check: atLeast(1),
    },
  ),
  int(
    'controller.quorum.fetch.snapshot.max.bytes',
    1048576,
    'LOW',
    'The maximum size in bytes of one fetch from a metadata snapshot.',
    {
      check: atLeast(1),
    },
  ),
  int(
    'controller.socket.timeout.ms',
    30000,
    'MEDIUM',
    'The time in ms that a broker waits for a response from the controller.',
    CONTROLLER_TIMEOUT,
  ),
  string(
    'metadata.log.dir',
    null,
    'HIGH',
    'The directory of the metadata log. The default is the first of log.dirs.',
  ),
  int(
    'metadata.log.segment.bytes',
    1073741824,
    'HIGH',
    'The size in bytes of a segment of the metadata log.',
    {
      check: atLeast(8388608),
    },
  ),
  long(
    'metadata.log.segment.ms',
    604800000,
    'HIGH',
    'The age in ms after which a segment of the metadata log is closed.',
  ),
  long(
    'metadata.log.max.record.bytes.between.snapshots',
    20971520,
    'HIGH',
    'A node writes a snapshot after this many bytes of new metadata records.',
    { check: atLeast(1) },
  ),
  long(
    'metadata.log.max.snapshot.interval.ms',
    3600000,
    'HIGH',
    'A node writes a snapshot after this many ms if there are new metadata records. With 0, only their size counts.',
    { check: atLeast(0) },
  ),
  long(
    'metadata.max.retention.bytes',
    104857600,
    'HIGH',
    'The total size in bytes of the metadata log and its snapshots above which old parts are deleted, if a ' +
      'later snapshot covers them.',
  ),
  long(
    'metadata.max.retention.ms',
    604800000,
    'HIGH',
    'The age in ms after which parts of the metadata log are deleted, if a later snapshot covers them.',
  ),
  int(
    'metadata.max.idle.interval.ms',
    500,
    'LOW',
    'The time in ms after which an idle controller writes an empty record, unless it is the only node. 0 means never.',
    { check: atLeast(0) },
  ),
  boolean(
    'auto.leader.rebalance.enable',
    true,
    'HIGH',
    'Whether leadership goes back to the preferred replica of a partition in the background.',
  ),
  long(
    'leader.imbalance.check.interval.seconds',
    300,
    'HIGH',
    'The time in seconds between two checks for leaders that are not the preferred ones.',
    { check: atLeast(1) },
  ),
  long(
    'unclean.leader.election.interval.ms',
    300000,
    'MEDIUM',
    'The time in ms between two checks for partitions that need an unclean election.',
    { check: atLeast(1), internal: true },
  ),
  int(
    'internal.metadata.log.segment.bytes',
    null,
    'LOW',
    'The same as metadata.log.segment.bytes, but without its lower limit.',
    {
      internal: true,
    },
  ),
  int(
    'internal.metadata.max.batch.size.in.bytes',
    8388608,
    'LOW',
    'The maximum size in bytes of one batch of metadata records.',
    {
      internal: true,
      ...INTERNAL,
    },
  ),
  long(
    'internal.metadata.delete.delay.millis',
    60000,
    'LOW',
    'The time in ms before files of the metadata log are removed.',
    { internal: true, ...INTERNAL },
  ),
  long(
    'controller.performance.always.log.threshold.ms',
    2000,
    'MEDIUM',
    'A controller event is logged if it takes longer than this many ms.',
    { check: atLeast(0), internal: true, ...INTERNAL },
  ),
  long(
    'controller.performance.sample.period.ms',
    60000,
    'MEDIUM',
    'The time in ms between two log lines about slow controller events.',
    { check: atLeast(100), internal: true, ...INTERNAL },
  ),
  long('server.max.startup.time.ms', LONG_MAX, 'MEDIUM', 'The longest time in ms that a start may take.', {
    check: atLeast(0),
    internal: true,
    ...INTERNAL,
  }),
  boolean(
    'unstable.api.versions.enable',
    false,
    'HIGH',
    'Whether versions of APIs that are not final are served.',
    {
      internal: true,
      ...INTERNAL,
    },
  ),
  boolean(
    'unstable.feature.versions.enable',
    false,
    'HIGH',
    'Whether feature levels that are not final are allowed.',
    {
      internal: true,
      ...INTERNAL,
    },
  ),
] as const;
