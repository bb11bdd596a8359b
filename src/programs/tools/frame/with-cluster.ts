import { silentLogger } from '../../../common/base/logger.ts';
import {
  addressKey,
  ConnectionRefusedError,
  type HostAndPort,
} from '../../../common/client/connection/network-client.ts';
import { parseBootstrapServers } from '../../../common/client/connection/bootstrap-servers.ts';
import type { ConnectionSecurity } from '../../../common/client/connection/connection-security.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { ADMIN_OPTIONS, type ChosenCluster } from './cluster-choice.ts';
import { scriptPatience } from './script-patience.ts';
import { plainLine } from './plain-text.ts';
import { type ToolContext, ToolError } from './tool-context.ts';
import { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';

export { ADMIN_OPTIONS };

/** Options of commands that look at a cluster. */
export const READ_OPTIONS = {
  ...ADMIN_OPTIONS,
  json: { type: 'boolean', default: false, describe: 'Print JSON' },
} as const;

/** The values of {@link ADMIN_OPTIONS}. */
export interface AdminArguments extends ChosenCluster {
  /** Whether `bootstrapServer` names controllers instead of brokers. */
  readonly asksControllers?: boolean;
  /** The APIs that get connections of their own. */
  readonly separateApis?: readonly number[];
  /** Client properties that override the file. */
  readonly properties?: ReadonlyMap<string, string>;
}

/** Where to connect, and how. */
export interface ClusterAddress {
  readonly bootstrap: readonly HostAndPort[];
  readonly security: ConnectionSecurity;
  /** All properties of the client, if it has any. */
  readonly properties?: ReadonlyMap<string, string>;
}

/** Throws {@link ToolError} if an address or the file is wrong. */
export async function clusterAddress(
  context: ToolContext,
  { bootstrapServer, commandConfig, isLoginApart, properties = new Map() }: AdminArguments,
): Promise<ClusterAddress> {
  const parsed = parseBootstrapServers(bootstrapServer);
  if (!parsed.ok) throw new ToolError(`--bootstrap-server: ${parsed.problem}`);
  const bootstrap = parsed.value;
  if (commandConfig === undefined && properties.size === 0) return { bootstrap, security: {} };
  const { connectionSecurity, readProperties, resolvedProperties, unusedByConnections } = await import(
    './command-config.ts'
  );
  const fromFile = commandConfig === undefined ? [] : readProperties(context, commandConfig);
  const origin = commandConfig ?? 'the properties';
  const all = resolvedProperties(context, origin, new Map([...fromFile, ...properties]));
  if (isLoginApart) refuseOtherCluster(origin, all, bootstrap);
  const security = connectionSecurity(context, origin, all, { isCommand: true });
  const unused = context.kafkaScript === undefined ? unusedByConnections(all, security) : [];
  if (unused.length > 0)
    context.complain(
      `Warning: ${unused.join(', ')} ${unused.length === 1 ? 'has' : 'have'} no effect in this tool.`,
    );
  return { bootstrap, security, properties: all };
}

/** A file that names other brokers may be meant for another cluster, so the current one must not get its login. */
export function refuseOtherCluster(
  file: string,
  properties: ReadonlyMap<string, string>,
  bootstrap: readonly HostAndPort[],
): void {
  const named = parseBootstrapServers(properties.get('bootstrap.servers') ?? '');
  const chosen = bootstrap.map(addressKey);
  if (!named.ok || named.value.some(each => chosen.includes(addressKey(each)))) return;
  throw new ToolError(
    `${file} has bootstrap.servers=${named.value.map(addressKey).join()}, but the current cluster is at ${chosen.join()}. ` +
      'Name the cluster with -b or --context',
  );
}

/**
 * Runs `run` with a client of a cluster, waits until the brokers know what it has changed, and closes the client. Rejects
 * with `KafkaError` if the cluster refuses.
 */
export async function withClient<T>(
  context: ToolContext,
  args: AdminArguments,
  run: (client: ClusterClient) => Promise<T>,
): Promise<T> {
  const { bootstrap, security, properties } = await clusterAddress(context, args);
  const { asksControllers = false, separateApis = [] } = args;
  let notice = args.clusterNotice;
  const nameCluster = (): void => {
    if (notice !== undefined) context.complain(notice);
    notice = undefined;
  };
  using client = new ClusterClient(context.runtime, silentLogger, bootstrap, security, {
    asksControllers,
    separateApis,
    beforeFirstChange: nameCluster,
    ...(context.kafkaScript && scriptPatience(context, properties)),
  });
  // Most requests need the active controller, so find it first.
  if (asksControllers)
    await (await import('../../../common/client/cluster/cluster-nodes.ts')).describeCluster(client);
  const result = await run(client).catch((error: unknown) => {
    // The user may have meant another cluster.
    nameCluster();
    throw error;
  });
  // Import lazily: commands that only read do not need this module.
  if (client.hasChangedMetadata)
    await (await import('../../../common/client/admin/metadata-propagation.ts')).awaitPropagation(client);
  return result;
}

/** Like {@link withClient}, but turns a `KafkaError` into a {@link ToolError} with advice. */
export async function withCluster<T>(
  context: ToolContext,
  args: AdminArguments,
  run: (client: ClusterClient) => Promise<T>,
): Promise<T> {
  try {
    return await withClient(context, args, run);
  } catch (error) {
    throw error instanceof KafkaError ? toolErrorOf(error) : error;
  }
}

/** Advice for errors that have a usual cause. */
const ADVICE: ReadonlyMap<number, string> = new Map([
  [Errors.UNKNOWN_TOPIC_OR_PARTITION, "'odradek topic list' shows the topics that there are."],
  [
    Errors.TOPIC_AUTHORIZATION_FAILED,
    "'odradek acl why' says which rule denies it, and what would allow it.",
  ],
  [
    Errors.GROUP_AUTHORIZATION_FAILED,
    "'odradek acl why' says which rule denies it, and what would allow it.",
  ],
  [
    Errors.CLUSTER_AUTHORIZATION_FAILED,
    "'odradek acl why' says which rule denies it, and what would allow it.",
  ],
  [
    Errors.SASL_AUTHENTICATION_FAILED,
    'The login was not tried again. Check the user, the password and sasl.mechanism.',
  ],
  [Errors.TOPIC_ALREADY_EXISTS, 'Choose another name, or leave it as it is with --if-not-exists.'],
]);

/** Turns the error of a request into a message with advice. */
export function toolErrorOf(error: KafkaError): ToolError {
  const advice =
    error instanceof ConnectionRefusedError
      ? "No broker listens there. Start one ('npm start' or 'odradek server start'), or name another with --bootstrap-server."
      : ADVICE.get(error.code);
  // The message may quote names that clients chose.
  const message = plainLine(error.message);
  return new ToolError(advice === undefined ? message : `${message}\n${advice}`);
}
