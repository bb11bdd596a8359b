import { VoterPast } from '../../../broker/quorum/voter-past.ts';
import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { silentLogger } from '../../../common/base/logger.ts';
import { describeQuorum } from '../../../common/client/admin/quorum.ts';
import { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { formatHostAndPort, type HostAndPort, isWildcardHost } from '../../../common/config/listeners.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { interBrokerListenerOf, interBrokerSecurity } from '../node-client.ts';
import { warnOfMissingBrokers } from './further-brokers.ts';
import type { Installation } from './installation.ts';
import { AUTO_JOIN, SERVICE } from '../layout.ts';
import { otherControllersOf } from './machine-checks.ts';
import { serviceFailure, unitProperty } from './service.ts';

const POLL_MS = 250;
const ASK_MS = 2_000;
const REPORT_MS = 5_000;
const ANSWER_BYTES_MAX = 64 * 1024;

/**
 * Waits until the node is ready, and reports what it lacks. Resolves to no addresses then, or earlier to those of the
 * controllers without which it cannot get ready. Throws {@link ToolError} if the service ends, and after `limitMs`.
 * `isNew`: the node was formatted just now.
 */
export async function awaitReadiness(
  installation: Installation,
  limitMs: number,
  isNew: boolean,
): Promise<string[]> {
  const { context, admin, config } = installation;
  const { runtime } = context;
  const listener = config.metricsListener;
  if (listener === undefined)
    throw new ToolError('the node runs, but without metrics.listener it cannot say whether it is ready');
  const startMs = runtime.clock.monotonicMs();
  let reportedMs = startMs;
  for (;;) {
    const lack = (await lackOf(runtime, listener)) ?? (await lackInCluster(installation, isNew));
    if (lack === undefined) return [];
    const nowMs = runtime.clock.monotonicMs();
    if (nowMs - startMs >= limitMs) {
      throw new ToolError(
        `the node runs, but is not ready after ${limitMs / 1_000} s: ${lack}. It goes on; run this again to wait longer`,
      );
    }
    if (nowMs - reportedMs >= REPORT_MS) {
      reportedMs = nowMs;
      if (!['active', 'activating'].includes(await unitProperty(admin, SERVICE, 'ActiveState')))
        throw await serviceFailure(admin);
      const missing = await missingMajority(installation);
      if (missing.length > 0) return missing;
      context.print(`Waiting: ${lack}`);
    }
    await sleep(runtime.timers, POLL_MS);
  }
}

/** Whether the running node is ready now, and is reached with the addresses and credentials of its new files. */
export async function isReady(installation: Installation): Promise<boolean> {
  const listener = installation.config.metricsListener;
  if (listener === undefined) return false;
  return (
    ((await lackOf(installation.context.runtime, listener)) ?? (await lackInCluster(installation, false))) ===
    undefined
  );
}

/** `undefined` if the node is ready. */
async function lackOf({ http }: Runtime, { host, port }: HostAndPort): Promise<string | undefined> {
  const url = `http://${formatHostAndPort({ host: isWildcardHost(host) ? 'localhost' : host, port })}/readyz`;
  const request = { url, method: 'GET', headers: {}, timeoutMs: ASK_MS, maxBytes: ANSWER_BYTES_MAX } as const;
  const answer = await http!.ask(request).catch(() => undefined);
  if (answer === undefined) return `${url} does not answer`;
  return answer.status === 200 ? undefined : answer.body.toString().trim().replaceAll('\n', '; ');
}

/**
 * `undefined` when the node has added itself to the voters. A new node also waits for the brokers that a topic needs,
 * because the other machines of a new cluster start at the same time.
 */
async function lackInCluster(installation: Installation, isNew: boolean): Promise<string | undefined> {
  const { context, config } = installation;
  if (!config.processRoles.has('broker')) return undefined;
  const { runtime } = context;
  const own = readMetaProperties(runtime.disk, config.metadataLogDir)?.directoryId;
  using client = new ClusterClient(
    runtime,
    silentLogger,
    [interBrokerListenerOf(config)],
    interBrokerSecurity(context, config),
  );
  try {
    const { voters } = await describeQuorum(client);
    // A node that was removed from the voters does not join them again.
    const past = own === undefined ? undefined : new VoterPast(runtime.disk, config.metadataLogDir, own);
    const joins = config.boolean(AUTO_JOIN) && past?.hasBeenVoter() !== true;
    if (joins && !voters.some(({ replicaDirectoryId }) => replicaDirectoryId === own))
      return 'the node is no voter yet';
    const needed = isNew ? Math.min(voters.length, config.int('default.replication.factor')) : 0;
    const { brokers } = await describeCluster(client);
    if (brokers.length < needed) return `${brokers.length} of ${needed} brokers have registered`;
    await warnOfMissingBrokers(installation, brokers);
    return undefined;
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return error.message;
  }
}

/** The controllers that take no connection, if the others are no majority. */
async function missingMajority({ context, config }: Installation): Promise<string[]> {
  const others = otherControllersOf(config);
  const sockets = await Promise.all(
    others.map(address =>
      context.runtime.network.connect({ ...address, timeoutMs: ASK_MS }).catch(() => undefined),
    ),
  );
  for (const socket of sockets) socket?.destroy();
  const missing = others.filter((_, index) => sockets[index] === undefined);
  const count = others.length + (config.processRoles.has('controller') ? 1 : 0);
  return 2 * missing.length >= count ? missing.map(formatHostAndPort) : [];
}
