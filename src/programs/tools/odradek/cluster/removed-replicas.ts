import { askForLogDirs, replicaSizes } from '../../../../common/client/admin/log-dirs.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { RetryTimer } from '../../../../common/client/cluster/retry-timer.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import { healingAt, healingText } from '../../../findings/why/why-healing.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

const POLL_MS = 500;
/** How long a running broker may give no response, or still list a log. */
const PATIENCE_MS = 30_000;
const NAMED_MAX = 10;

/** The state of the disks of a broker that has no log. */
interface Remains {
  /** A line of progress, while removed replicas are not verified yet. */
  readonly waiting: string | undefined;
  /** The log directories that the broker has listed. */
  readonly listed: readonly string[];
  /** A sentence for each reason why the disks may still have the only copy of some records. */
  readonly doubts: readonly string[];
}

/**
 * Waits until an emptied broker has deleted or kept each of its removed replicas, because until then its disks may have
 * the only intact copy. Resolves with {@link Remains.doubts}, which is empty only if the broker has listed all its log
 * directories. `emptyAgain` moves partitions that it has got meanwhile.
 */
export async function awaitRemovedReplicas(
  context: ToolContext,
  client: ClusterClient,
  node: number,
  emptyAgain: () => Promise<void>,
): Promise<readonly string[]> {
  const patience = () => new RetryTimer(client.runtime, PATIENCE_MS, POLL_MS);
  let shown: string | undefined;
  for (let retry = patience(); ; await retry.pause()) {
    const broker = (await describeCluster(client)).brokers.find(({ id }) => id === node);
    if (broker?.fenced !== false) {
      if (shown === undefined) return [`Broker ${node} is not running, so its disks were not checked.`];
      throw new ToolError(
        `broker ${node} has stopped before its removed replicas were verified. Start it, then run this again. ` +
          'If you run this while it is stopped, nothing is verified',
      );
    }
    const remains = await remainsOf(client, broker).catch(error => {
      if (!(error instanceof KafkaError) || retry.isExpired) throw error;
    });
    if (remains === undefined) {
      if (retry.isExpired) throw new ToolError(`broker ${node} still has replicas: run this again`);
      await emptyAgain();
      continue;
    }
    const { waiting: line, doubts, listed } = remains;
    if (listed.length > 0) context.print(`Checked ${listed.join(', ')}, and no disk outside log.dirs`);
    if (line === undefined) return doubts;
    if (line !== shown) context.print(line);
    shown = line;
    retry = patience();
  }
}

/** `undefined` while the broker has a log. Rejects with `ToolError` if its wait is blocked. */
async function remainsOf(client: ClusterClient, broker: BrokerDescription): Promise<Remains | undefined> {
  if ((await replicaSizes(client, broker)).size > 0) return undefined;
  const waiting = await waitingAt(client, broker);
  if (waiting !== undefined) return { waiting, listed: [], doubts: [] };
  const { results, directories } = await askForLogDirs(client, broker, true);
  if (results.some(({ topics }) => topics.some(({ partitions }) => partitions.length > 0))) return undefined;
  const doubts = results
    .filter(({ errorCode }) => errorCode !== Errors.NONE)
    .map(({ logDir }) => `The log directory ${logDir} is offline, so it was not checked.`);
  if (directories === null)
    doubts.push(
      `Broker ${broker.id} runs Apache Kafka or an earlier release, so its disks were not checked.`,
    );
  else if (directories.length > 0) {
    const more = directories.length > NAMED_MAX ? ` and ${directories.length - NAMED_MAX} more` : '';
    // A `-delete` directory with set-aside files is about to become a `-stray` one.
    const paths = directories.slice(0, NAMED_MAX).map(path => path.replace(/-delete$/, '-*'));
    doubts.push(
      `Broker ${broker.id} keeps stray replicas, or unknown or set-aside files: ${paths.join(', ')}${more}.`,
    );
  }
  const online = results.filter(({ errorCode }) => errorCode === Errors.NONE).map(({ logDir }) => logDir);
  return { waiting, listed: directories === null ? [] : online, doubts };
}

/** See {@link Remains.waiting}. If the broker has left its report out, the listing still shows the directories. */
async function waitingAt(client: ClusterClient, broker: BrokerDescription): Promise<string | undefined> {
  const reports = await healingAt(client, broker).catch(error => {
    if (error instanceof KafkaError && error.code === Errors.UNSUPPORTED_VERSION) return [];
    throw error;
  });
  const report = reports.find(({ details }) => 'waitingReplicas' in details);
  if (report === undefined) return undefined;
  if (report.state === 'blocked')
    throw new ToolError(`${healingText(report)} ${report.advice} Then run this again`);
  const { waitingReplicas, problem } = report.details;
  const reason = problem === undefined ? '' : ` (${problem})`;
  return `Waiting until other brokers have verified the records of ${waitingReplicas} partitions${reason}`;
}
