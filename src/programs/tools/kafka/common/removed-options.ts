const BOOTSTRAP = 'use --bootstrap-server with the address of a broker';
const UNNEEDED = 'leave it out';

/** The options that Apache Kafka removed in 4.0, each with advice on its replacement. */
const REMOVED: ReadonlyMap<string, string> = new Map([
  ['zookeeper', BOOTSTRAP],
  ['broker-list', BOOTSTRAP],
  ['authorizer', BOOTSTRAP],
  ['authorizer-properties', BOOTSTRAP],
  ['zk-tls-config-file', 'use --command-config for the TLS settings of the client'],
  ['whitelist', 'use --include'],
  ['blacklist', 'use --include with an expression for the wanted topics'],
  ['new-consumer', UNNEEDED],
  ['new-producer', UNNEEDED],
  ['threads', UNNEEDED],
  ['num-fetch-threads', UNNEEDED],
  ['max-wait-ms', UNNEEDED],
]);

/** A further line for the message about an unknown option, if that option once existed; otherwise ''. */
export function successorNote(name: string): string {
  const successor = REMOVED.get(name);
  return successor === undefined ? '' : `\nApache Kafka has removed --${name}: ${successor}.`;
}
