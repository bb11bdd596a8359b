import { atLeast, distinct, oneOf } from './validators.ts';
import { INT_MAX, int, list, long, noEffect, string } from './key-definition.ts';
import { NO_GROWTH, THREADS } from './statuses.ts';

const OWN_BUFFERS = { status: noEffect('the operating system sizes the buffers of sockets; Node cannot') };

/** Where the broker listens, and how it treats connections. */
export const LISTENER_KEYS = [
  list(
    'listeners',
    'PLAINTEXT://:9092',
    'HIGH',
    'The addresses on which the node listens, each as NAME://host:port. An empty host or 0.0.0.0 means all ' +
      'interfaces, with IPv4 and IPv6, and port 0 means any free port.',
    { check: distinct(false) },
  ),
  list(
    'advertised.listeners',
    null,
    'HIGH',
    'The addresses that clients and other nodes are told, each as NAME://host:port. The default is ' +
      "listeners, with this machine's name for an empty host. The value auto is like the default, but tells " +
      'each client the address at which it has reached this broker.',
  ),
  list(
    'bootstrap.listeners',
    null,
    'MEDIUM',
    'Further addresses at which clients find the cluster, each as NAME://host:port. NAME is an entry of ' +
      'listeners, whose security applies; clients are still told advertised.listeners. The brokers of one ' +
      'machine may share these addresses. On Linux, a connection goes to any broker ' +
      'that runs; elsewhere one broker has the port, and another takes it over when that one ends.',
  ),
  string(
    'listener.security.protocol.map',
    'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT',
    'LOW',
    'The security protocol of each listener, each as NAME:PROTOCOL.',
  ),
  string(
    'inter.broker.listener.name',
    null,
    'MEDIUM',
    'The listener that brokers use among themselves. The default is the listener whose name is the value of ' +
      'security.inter.broker.protocol.',
  ),
  string(
    'security.inter.broker.protocol',
    'PLAINTEXT',
    'MEDIUM',
    'The security protocol among brokers. It may not be given together with inter.broker.listener.name.',
    { check: oneOf('PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL') },
  ),
  list(
    'early.start.listeners',
    null,
    'HIGH',
    'The listeners that open before the ACLs have been read. The default is the controller listeners.',
    {
      status: noEffect(
        'the listeners of controllers always open at once, since the quorum forms through them, and those of brokers ' +
          'when the ACLs have been read',
      ),
    },
  ),
  int(
    'socket.listen.backlog.size',
    50,
    'MEDIUM',
    'The number of connections that may wait to be accepted. If it is not set, the broker uses 1024.',
    { check: atLeast(1) },
  ),
  int(
    'socket.send.buffer.bytes',
    102400,
    'HIGH',
    'The size in bytes of the send buffer of a connection.',
    OWN_BUFFERS,
  ),
  int(
    'socket.receive.buffer.bytes',
    102400,
    'HIGH',
    'The size in bytes of the receive buffer of a connection.',
    OWN_BUFFERS,
  ),
  int(
    'socket.request.max.bytes',
    104857600,
    'HIGH',
    'The maximum size in bytes of a request. The broker closes a connection that sends a larger one.',
    { check: atLeast(1) },
  ),
  int(
    'socket.request.max.entries',
    100_000,
    'LOW',
    'The maximum number of entries, such as topics, partitions and groups, in all lists of one request. An ' +
      'entry in a list of numbers counts as a fifth. A request with more gets INVALID_REQUEST and has no ' +
      'effect.',
    // A lower limit could refuse follower fetches: the field that identifies a follower comes after the lists.
    { check: atLeast(100_000) },
  ),
  int('max.connections', INT_MAX, 'MEDIUM', 'The maximum number of open connections to the broker.', {
    check: atLeast(0),
  }),
  int(
    'max.connections.per.ip',
    INT_MAX,
    'MEDIUM',
    'The maximum number of open connections from one address.',
    { check: atLeast(0) },
  ),
  string(
    'max.connections.per.ip.overrides',
    '',
    'MEDIUM',
    'Limits that replace max.connections.per.ip for single addresses, each as address:connections. A host name ' +
      'stands for the addresses that it has when the value is set or the node starts.',
  ),
  int(
    'max.connection.creation.rate',
    INT_MAX,
    'MEDIUM',
    'The maximum number of new connections per second.',
    { check: atLeast(0) },
  ),
  long(
    'connections.max.idle.ms',
    600000,
    'MEDIUM',
    'The time in ms without a request after which a connection is closed.',
  ),
  int(
    'connection.failed.authentication.delay.ms',
    100,
    'LOW',
    'The time in ms before a connection that failed to authenticate is closed. It doubles with each failure ' +
      'from the same address, up to 50 times this value or 5 s.',
    { check: atLeast(0) },
  ),
  int('num.network.threads', 3, 'HIGH', 'The number of threads that read requests and send responses.', {
    check: atLeast(1),
    ...THREADS,
  }),
  int('num.io.threads', 8, 'HIGH', 'The number of threads that handle requests.', {
    check: atLeast(1),
    ...THREADS,
  }),
  int('background.threads', 10, 'HIGH', 'The number of threads for background work.', {
    check: atLeast(1),
    ...THREADS,
  }),
  int('queued.max.requests', 500, 'HIGH', 'The number of requests that may wait for a thread.', {
    check: atLeast(1),
    status: noEffect(
      'requests do not wait for a thread: each connection has its own limit on requests in progress',
    ),
  }),
  long(
    'queued.max.request.bytes',
    -1,
    'MEDIUM',
    "The node stops reading large requests while it holds this many bytes of all clients' unanswered requests. Requests of other nodes do not count. The memory of the node sets a limit too, which alone applies with 0 or less.",
  ),
  int(
    'request.timeout.ms',
    30000,
    'HIGH',
    'The time in ms that the broker waits for the response to one of its own requests.',
  ),
  long(
    'socket.connection.setup.timeout.ms',
    10000,
    'MEDIUM',
    'The time in ms that this node may take to connect to another one.',
  ),
  long(
    'socket.connection.setup.timeout.max.ms',
    30000,
    'MEDIUM',
    'The limit in ms up to which socket.connection.setup.timeout.ms grows after failures.',
    NO_GROWTH,
  ),
  int('fetch.max.bytes', 57671680, 'MEDIUM', 'The maximum size in bytes of the response to one fetch.', {
    check: atLeast(1024),
  }),
  int(
    'max.incremental.fetch.session.cache.slots',
    1000,
    'MEDIUM',
    'The number of fetch sessions that the broker keeps.',
    { check: atLeast(0) },
  ),
  int(
    'max.request.partition.size.limit',
    2000,
    'MEDIUM',
    'The maximum number of partitions in one DescribeTopicPartitions response.',
    { check: atLeast(1) },
  ),
] as const;
