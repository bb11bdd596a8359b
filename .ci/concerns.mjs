/* The groups of paths that steps name in `concerns`, for `.ci/run changed`. */

export const common = (...folders) => folders.map(folder => `src/common/${folder}/`);
export const broker = (...folders) => folders.map(folder => `src/broker/${folder}/`);
export const programs = (...folders) => folders.map(folder => `src/programs/${folder}/`);
export const tests = (...folders) => folders.map(folder => `test/${folder}/`);

/** The code that every request passes, and that stores and replicates records. */
export const CORE = [
  ...common('base', 'runtime', 'config', 'compression', 'protocol', 'record', 'client', 'schemas'),
  ...broker('log', 'raft', 'metadata', 'controller', 'replication', 'coordinator', 'quorum', 'channels'),
  ...broker(
    'access',
    'membership',
    'auto-topics',
    'healing',
    'delay',
    'record-checks',
    'telemetry',
    'server',
  ),
];
export const BROKER = [
  ...CORE,
  ...common('security'),
  ...broker('share-delivery', 'tiered', 'backup', 'mirror'),
];
/** The programs around the broker. */
export const PROGRAMS = [
  ...programs(
    'nodes',
    'restore',
    'erasure',
    'diagnosis',
    'decoding',
    'search',
    'console',
    'registry',
    'local-cluster',
    'tools',
  ),
  'src/cluster/',
];
export const PRODUCT = [...BROKER, ...PROGRAMS, 'bin/', 'config/', 'src/native/'];
/** Checks with real programs share the helpers of these folders. */
export const DRIVERS = tests('interop/clients', 'interop/kafka-comparison', 'faults/killed-brokers');
/** What decides how the product is packed, installed and started on a machine. */
export const PACKAGING = [
  'bin/',
  'config/',
  'src/native/',
  ...common('runtime/node/platform'),
  ...programs(...['bundle', 'container', 'host', 'install', 'service'].map(name => `nodes/${name}`)),
  ...programs(...['container', 'host', 'node', 'server'].map(name => `tools/odradek/${name}`)),
];
