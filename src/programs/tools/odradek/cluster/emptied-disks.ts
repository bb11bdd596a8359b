import { askForLogDirs, keptFilesOf, removeKeptFiles } from '../../../../common/client/admin/log-dirs.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { RetryTimer } from '../../../../common/client/cluster/retry-timer.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { DescribeLogDirsResponse } from '../../../../common/protocol/messages/35-describe-log-dirs.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';

const POLL_MS = 500;
/** How long a running broker may give no response, or still list a log. */
const PATIENCE_MS = 30_000;
const NAMED_MAX = 10;

/**
 * Checks the disks of a broker whose replicas have moved. Resolves with a sentence for each reason why they may still
 * have the only copy of some records, and with none only if the broker has listed all its log directories.
 * `emptyAgain` moves partitions that it has got meanwhile.
 */
export async function checkEmptiedDisks(
  context: ToolContext,
  client: ClusterClient,
  node: number,
  emptyAgain: () => Promise<void>,
): Promise<readonly string[]> {
  for (const retry = new RetryTimer(client.runtime, PATIENCE_MS, POLL_MS); ; await retry.pause()) {
    const broker = (await describeCluster(client)).brokers.find(({ id }) => id === node);
    if (broker?.fenced !== false) return [`Broker ${node} is not running, so its disks were not checked.`];
    const listing = await listingOf(client, broker).catch(error => {
      if (!(error instanceof KafkaError) || retry.isExpired) throw error;
    });
    if (listing === undefined) {
      if (retry.isExpired) throw new ToolError(`broker ${node} still has replicas: run this again`);
      await emptyAgain();
      continue;
    }
    const { results, directories } = listing;
    const online = results.filter(({ errorCode }) => errorCode === Errors.NONE).map(({ logDir }) => logDir);
    if (directories !== null && online.length > 0)
      context.print(`Checked ${online.join(', ')}, and no disk outside log.dirs`);
    return doubtsIn(listing, node);
  }
}

/** Resolves with `undefined` while the broker has a log. Files that it would delete by itself are removed first. */
async function listingOf(
  client: ClusterClient,
  broker: BrokerDescription,
): Promise<DescribeLogDirsResponse | undefined> {
  const list = () => askForLogDirs(client, broker, { withDirectories: true, withKept: true });
  const hasLogs = ({ results }: DescribeLogDirsResponse) =>
    results.some(({ topics }) => topics.some(({ partitions }) => partitions.length > 0));
  let listing = await list();
  const expiring = listing.results
    .flatMap(result => keptFilesOf(result) ?? [])
    .filter(({ expiresInMs, hasLastCopy }) => expiresInMs !== null && !hasLastCopy);
  if (hasLogs(listing)) return undefined;
  // The listing may also name a directory that the broker has deleted by itself since.
  if (expiring.length > 0) await removeKeptFiles(client, broker, expiring);
  if (listing.directories?.length) listing = await list();
  return hasLogs(listing) ? undefined : listing;
}

function doubtsIn({ results, directories }: DescribeLogDirsResponse, node: number): string[] {
  const doubts = results
    .filter(({ errorCode }) => errorCode !== Errors.NONE)
    .map(({ logDir }) => `The log directory ${logDir} is offline, so it was not checked.`);
  if (directories === null) doubts.push(`Broker ${node} runs Apache Kafka, so its disks were not checked.`);
  else if (directories.length > 0) {
    const more = directories.length > NAMED_MAX ? ` and ${directories.length - NAMED_MAX} more` : '';
    // A `-delete` directory with set-aside files is about to become a `-stray` one.
    const paths = directories.slice(0, NAMED_MAX).map(path => path.replace(/-delete$/, '*'));
    doubts.push(
      `Broker ${node} keeps stray replicas, or unknown or set-aside files: ${paths.join(', ')}${more}.`,
    );
  }
  return doubts;
}
