import { ConfigType, describeConfigs } from '../../common/client/admin/configs.ts';
import { type ClusterClient, topLevel } from '../../common/client/cluster/cluster-client.ts';
import type { BrokerDescription } from '../../common/client/cluster/cluster-nodes.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import {
  DESCRIBE_HEALTH,
  type DescribeHealthResponse,
} from '../../common/protocol/messages/30005-describe-health.ts';
import { ifGiven, orRefusal } from './refusals.ts';

const RESERVE_KEY = 'log.dirs.min.free.bytes';
const DEFAULT_RESERVE_BYTES = 100 * 1024 * 1024;
/** Apache Kafka has no reserve, and fails at its next write to a disk with less room than this. */
const RESERVE_MIN_BYTES = 1024 * 1024;

/** Asks one broker. Apache Kafka gives UNSUPPORTED_VERSION. */
export function healthAt(
  client: ClusterClient,
  { id, host, port }: BrokerDescription,
  withControllers = false,
): Promise<DescribeHealthResponse | KafkaError> {
  return orRefusal(
    client.askAt(
      { host, port },
      `ask broker ${id} for its health`,
      DESCRIBE_HEALTH,
      { withControllers },
      topLevel,
    ),
  );
}

/**
 * The paths of a broker's log directories that refuse records because they are short of space. If the broker does not
 * tell them, its free space is compared with its reserve. `told` is its answer to {@link healthAt}, if that is known.
 */
export async function fullDirectories(
  client: ClusterClient,
  broker: BrokerDescription,
  directories: readonly { path: string; errorCode: number; usableBytes: number | bigint }[],
  told?: DescribeHealthResponse | KafkaError,
): Promise<readonly string[]> {
  const health = told ?? (await healthAt(client, broker));
  if (!(health instanceof KafkaError)) return health.fullDirectories;
  const name = String(broker.id);
  const options = { from: broker, keys: [RESERVE_KEY] };
  const entries = (await ifGiven(describeConfigs(client, ConfigType.broker, [name], options)))?.get(name);
  const reserveBytes = entries === undefined ? DEFAULT_RESERVE_BYTES : Number(entries[0]?.value ?? 0);
  return directories
    .filter(({ errorCode, usableBytes }) => errorCode === Errors.NONE && usableBytes >= 0)
    .filter(({ usableBytes }) => usableBytes < Math.max(reserveBytes, RESERVE_MIN_BYTES))
    .map(({ path }) => path);
}
