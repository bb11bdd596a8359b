import { RESTORE_MARK_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import { whyNoTier } from '../../../common/config/tier/tier-config.ts';
import {
  DESCRIBE_TIER,
  type DescribeTierResponse,
  NO_BACKUP_AGE_MS,
} from '../../../common/protocol/messages/30001-describe-tier.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import { tierOf } from '../../tiered/local/log-tier.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import { defineHandler } from './handler.ts';

/** Replaces a problem for a client that must not learn the names and addresses of the store. */
const HIDDEN = 'to see the reason, you need Describe on the cluster';

type TierPartition = NonNullable<Input<typeof DescribeTierResponse>['partitions']>[number];

/**
 * DescribeTier, 0: the state of this broker's tiered storage and backup, and of the tiered partitions that it leads.
 */
export const describeTier = defineHandler({
  ...DESCRIBE_TIER,
  authorize: ['Describe Topic', 'Describe Cluster'],
  async handle(_context, { topic: wanted }, { tier, config, metadata, replicaManager, runtime }, rights) {
    if (wanted === null) rights.require('Describe Cluster');
    else rights.require('Describe Topic', wanted);
    const seesCluster = rights.allowsQuietly('Describe Cluster');
    const shown = (problem: string | undefined) =>
      problem === undefined ? null : seesCluster ? problem : HIDDEN;
    if (tier === undefined)
      return { noTierReason: shown(whyNoTier(config) ?? 'it was off when the broker started') };

    const isAsked = (topic: string): boolean =>
      wanted === null ? rights.allowsQuietly('Describe Topic', topic) : topic === wanted;
    const partitions: TierPartition[] = [];
    const keptCopies: DescribeTierResponse['keptCopies'][number][] = [];
    const isOver = runtime.turns.answers.begin();
    for (const replica of [...replicaManager.partitions()]) {
      const { log, topicPartition } = replica;
      if (log === undefined || !isAsked(topicPartition.topic)) continue;
      const status = replica.isLeader ? tier.statusOf(log) : undefined;
      if (status !== undefined)
        partitions.push({ ...topicPartition, ...status, problem: shown(status.problem) });
      const kept = !replica.isLeader && log.isTiered ? tierOf(log).remote?.keptCopy : undefined;
      if (kept !== undefined) keptCopies.push({ ...topicPartition, ...kept });
      if (isOver()) await runtime.turns.answers.next();
    }
    const restoringTopics: string[] = [];
    for (const { resource, values } of wanted === null
      ? metadata().configs.ofType(ConfigResourceType.TOPIC)
      : []) {
      if (values.has(RESTORE_MARK_KEY)) restoringTopics.push(isAsked(resource.name) ? resource.name : '');
      if (isOver()) await runtime.turns.answers.next();
    }
    const { backup } = tier;
    return {
      store: seesCluster ? tier.store.objects.name : '',
      storeProblem: shown(tier.storeProblem),
      catalogProblem: shown(tier.catalog.problem),
      readProblem: shown(tier.readerStats.lastError),
      isReadOnly: tier.isReadOnly,
      ownerProblem: shown(tier.ownership.problem),
      isWatchingOwner: tier.ownership.isWatching,
      probationLeftMs: tier.ownership.probationLeftMs,
      ...(seesCluster ? { ownerChain: tier.ownership.chain ?? null, incarnationId: tier.incarnationId } : {}),
      ...(backup.state === 'on'
        ? {
            backupAgeMs: Math.min(backup.ageMs, NO_BACKUP_AGE_MS),
            backupProblem: shown(backup.problem),
            backupWarnings: backup.warnings.map(each => shown(each)!),
          }
        : {}),
      unknownTopics: tier.unknownTopics.filter(({ topic }) => isAsked(topic)),
      keptCopies,
      restoringTopics,
      partitions,
    };
  },
});
