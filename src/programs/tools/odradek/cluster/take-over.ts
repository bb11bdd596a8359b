import { BackupFolder } from '../../../../broker/backup/format/backup-folder.ts';
import { RESTORED_FROM_KEY } from '../../../../broker/backup/store-read-only.ts';
import { durationText } from '../../../../common/base/text/time-text.ts';
import { ConfigType, endReadOnlyState, ownSettings } from '../../../../common/client/admin/configs.ts';
import { type BrokerTierReport, describeTier } from '../../../../common/client/admin/tier.ts';
import { listTopics } from '../../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { tierConfigOf } from '../../../../common/config/tier/tier-config.ts';
import { readNodes } from '../../../nodes/configuration-files.ts';
import { type BackupStore, withBackupStore } from '../../../restore/source/restore-source.ts';
import { type ClaimingBroker, StoreClaim } from '../../../restore/store-claim.ts';
import { isStillWritten, recentRelativesOf } from '../../../restore/take-over.ts';
import { Errors } from '../../../../common/protocol/errors.ts';
import { OwnerRecords } from '../../../../broker/tiered/owner/owner-records.ts';
import { TOKEN_INTERVAL_MAX_MS, tokenIntervalMs } from '../../../../broker/tiered/owner/token-chain.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import { type AdminArguments, withCluster } from '../../frame/with-cluster.ts';

const POLL_MS = 200;
/** A broker's request for a token may take this long. */
const TOKEN_DELAY_MS = 1_000;

export interface StoreArguments extends AdminArguments {
  /** Configuration files, or directories of them. */
  readonly configs: readonly string[];
  readonly override: readonly string[];
  readonly force: boolean;
}

export interface TakeOverOptions {
  /** The backup from which the cluster was restored, if it has not taken the store over before. */
  readonly original: BackupFolder | undefined;
  readonly topicIds: readonly string[];
  readonly brokers: readonly ClaimingBroker[];
  readonly force: boolean;
}

/** `odradek cluster take-over`: makes a running cluster, which is restored, fenced or in a new place, the owner of its store. */
export async function takeOver(context: ToolContext, args: StoreArguments): Promise<number> {
  const configured = readNodes(context, args.configs, args.override);
  await withCluster(context, args, async client => {
    const [setting] = await ownSettings(client, [{ type: ConfigType.broker, name: '' }], [RESTORED_FROM_KEY]);
    const name = setting?.value ?? undefined;
    const reports = await describeTier(client);
    if (reports.length === 0)
      throw new ToolError(
        'no broker is serving, so none can take the store over. Run this again when one is',
      );
    const silent = reports.filter(isSilent);
    for (const { broker, error } of silent) {
      const problem = `broker ${broker} does not answer (${error!.message}), so it may stay fenced`;
      if (!args.force)
        throw new ToolError(
          `${problem}. Run this again when it answers or has stopped, or go on with --force`,
        );
      context.complain(`Warning: ${problem}. When it answers, check it with odradek why tier`);
    }
    const states = reports.flatMap(({ state }) => state ?? []);
    if (name === undefined && !args.force && states.every(isOwner)) {
      context.print('This cluster writes to its store already.');
      return;
    }
    const { clusterId } = await describeCluster(client);
    const topicIds = (await listTopics(client)).map(({ id }) => id);
    const brokers = states.flatMap(({ ownerChain: chain, incarnationId }) =>
      chain === null ? [] : [{ chain, incarnationId }],
    );
    const claimIn = async (store: BackupStore): Promise<void> => {
      const original =
        name === undefined ? undefined : new BackupFolder(store.segments.objects, store.root, name);
      if (!args.force && (await original?.listManifests())?.length === 0) {
        throw new ToolError(
          `${original!.placeOf(store.root + name)} is not there, so it is not known whether the original cluster still ` +
            "runs. Give the configuration of one of this cluster's brokers, or go on with --force",
        );
      }
      const claim = await beginTakeOver(context, store, { original, topicIds, brokers, force: args.force });
      await claim.complete(clusterId);
    };
    await withBackupStore(context.runtime, configured, claimIn, { isWritable: true });
    if (name !== undefined) await endReadOnlyState(client);
    await awaitOwnership(context, client, new Set(silent.map(({ broker }) => broker)));
    context.print(
      silent.length === 0
        ? 'The cluster now copies to the store, deletes there, and makes a backup of its own.'
        : `The store is taken over, but these brokers have not confirmed it: ${silent.map(({ broker }) => broker).join(', ')}.`,
    );
  });
  return 0;
}

/** Throws {@link ToolError} if another cluster with these topics writes to the store, unless `force` is set. */
export async function beginTakeOver(
  context: ToolContext,
  { segments, root, node }: BackupStore,
  { original, topicIds, brokers, force }: TakeOverOptions,
): Promise<StoreClaim> {
  const { runtime } = context;
  const records = new OwnerRecords(segments.objects, tierConfigOf(node.config)!.keyPrefix);
  // The cluster may have deleted topics that the original still has. The name ends with the id of the original's catalog.
  const entries = (await original?.survey())?.entries.values() ?? [];
  const inherited = [
    ...Array.from(entries, ({ topicId }) => topicId),
    ...(original?.name.split('.').slice(1) ?? []),
  ];
  const claim = await StoreClaim.begin(runtime, records, [...topicIds, ...inherited], brokers);
  if (force) return claim;
  const refuseIf = async (cluster: string, watch: (onWait: (ms: number) => void) => Promise<boolean>) => {
    const onWait = (ms: number): void =>
      context.complain(
        `Watching for up to ${durationText(ms)} whether ${cluster} still writes; --force skips this`,
      );
    if (!(await watch(onWait))) return;
    throw new ToolError(
      `${cluster} still writes to ${segments.objects.name}. A take-over would end its tier and its backup, so the ` +
        'store is not taken over. Stop that cluster, then run this again',
    );
  };
  // A backup may be restored from a cluster of an early release, which writes no tokens.
  for (const folder of original ? [original, ...(await recentRelativesOf(runtime, original, root))] : []) {
    const cluster =
      folder === original
        ? 'the original cluster'
        : `another cluster with these topics (backup ${folder.name})`;
    await refuseIf(cluster, onWait => isStillWritten(runtime, folder, onWait));
  }
  const watchMs = 2 * tokenIntervalMs(node.config) + TOKEN_DELAY_MS;
  await refuseIf('another cluster with these topics', onWait => claim.isOwnerRunning(watchMs, onWait));
  return claim;
}

function isOwner({ ownerProblem, probationLeftMs }: NonNullable<BrokerTierReport['state']>): boolean {
  return ownerProblem === null && probationLeftMs <= 0;
}

/** A broker of Apache Kafka cannot answer, and is never fenced. */
function isSilent({ error }: BrokerTierReport): boolean {
  return error !== undefined && error.code !== Errors.UNSUPPORTED_VERSION;
}

/** Waits until all brokers but the `skipped` ones say that they have seen the take-over. */
export async function awaitOwnership(
  { runtime: { clock } }: ToolContext,
  client: ClusterClient,
  skipped: ReadonlySet<number>,
): Promise<void> {
  const isBehind = (report: BrokerTierReport): boolean =>
    isSilent(report) ? !skipped.has(report.broker) : report.state !== undefined && !isOwner(report.state);
  for (const endMs = clock.monotonicMs() + 3 * TOKEN_INTERVAL_MAX_MS; ; await client.pause(POLL_MS)) {
    const reports = await describeTier(client);
    const fenced = reports.find(isBehind);
    if (fenced === undefined && reports.length > 0) return;
    if (clock.monotonicMs() < endMs) continue;
    if (fenced === undefined)
      throw new ToolError(
        'no broker is serving, so none has confirmed the take-over. Run this again when one is',
      );
    throw new ToolError(
      `broker ${fenced.broker} has not seen the take-over: ${fenced.error?.message ?? fenced.state!.ownerProblem ?? 'its deletions still wait'}. Check that the configuration ` +
        "file names the brokers' store, and that they reach it. Then run this again",
    );
  }
}
