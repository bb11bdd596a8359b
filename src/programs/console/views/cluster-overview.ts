import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import type { LogDirDescription } from '../../../common/client/admin/log-dirs.ts';
import type { MirrorStatus } from '../../../common/client/admin/mirrors.ts';
import { isSilent, type QuorumHealth } from '../../../common/client/admin/quorum-health.ts';
import { hasNewDisk } from '../../diagnosis/health/observing-voters.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import type { Problem } from '../../diagnosis/health/problem.ts';
import { surveyCluster } from '../../diagnosis/health/survey.ts';
import { problemsOf } from '../../diagnosis/health/verdict.ts';
import { condensedNotes, summarizeMirror } from '../../diagnosis/mirror-summary.ts';
import type { BrokerRow, Cluster, Disk, MirrorRow, Quorum, Trouble } from '../api.ts';
import { absentFor } from '../problem.ts';
import type { UserSession } from '../user-session.ts';

const MIRROR_NOTES_MAX = 40;

/** Each part that the cluster denies or cannot give is absent alone. */
export async function clusterOverview(session: UserSession): Promise<Cluster> {
  const survey = await session.cached('survey', () => surveyCluster(session.client));
  if ('failures' in survey) throw survey.failures[0];
  const { partitions } = survey;
  if (partitions instanceof KafkaError) throw partitions;
  const topics = new Set(partitions.map(({ topic }) => topic));
  for (const name of Object.values(InternalTopic)) topics.delete(name);
  const brokers = survey.brokers.map((broker): BrokerRow => {
    const report = survey.reports.find(each => each.broker.id === broker.id);
    return {
      ...broker,
      version: report?.version ?? null,
      replicas: partitions.filter(({ replicas }) => replicas.includes(broker.id)).length,
      leaders: partitions.filter(({ leader }) => leader === broker.id).length,
      disks:
        report?.directories instanceof KafkaError
          ? absentFor(report.directories)
          : (report?.directories.map(each => diskOf(each, report.fullDirectories)) ?? {
              absent: 'The broker does not run.',
            }),
    };
  });
  return {
    clusterId: survey.clusterId,
    brokers,
    quorum: survey.quorum instanceof KafkaError ? absentFor(survey.quorum) : quorumOf(survey.quorum),
    topics: topics.size,
    partitions: {
      total: partitions.length,
      offline: partitions.filter(({ leader }) => leader < 0).length,
      underReplicated: partitions.filter(({ isr, replicas }) => isr.length < replicas.length).length,
      reassigning: survey.reassigning?.length ?? null,
    },
    troubles: problemsOf(survey, session.suggest).map(troubleOf),
    mirrors: survey.mirrors.map(mirrorRowOf),
  };
}

function mirrorRowOf(mirror: MirrorStatus): MirrorRow {
  const { name, sourceClusterId, checkpointMs, checkpointAgeMs } = mirror;
  const { state, topics, copiedPercent = null, lagMs = null, notes } = summarizeMirror(mirror);
  const isCopying = checkpointAgeMs >= 0;
  return {
    name,
    sourceClusterId,
    state,
    topics: topics.length,
    copiedPercent,
    lagMs: isCopying ? lagMs : null,
    checkpointAgeMs: isCopying && checkpointMs >= 0 ? Number(checkpointAgeMs) : null,
    notes: condensedNotes(notes).slice(0, MIRROR_NOTES_MAX),
  };
}

function diskOf(
  { path, errorCode, totalBytes, usableBytes, isCordoned, replicas }: LogDirDescription,
  full: readonly string[],
): Disk {
  return {
    path,
    error: errorCode === Errors.NONE ? null : errorName(errorCode),
    logBytes: replicas.reduce((sum, { size }) => sum + Number(size), 0),
    totalBytes: totalBytes < 0 ? null : Number(totalBytes),
    usableBytes: usableBytes < 0 ? null : Number(usableBytes),
    cordoned: isCordoned,
    full: full.includes(path),
  };
}

function quorumOf(quorum: QuorumHealth): Quorum {
  const { leaderId, leaderEpoch, voters } = quorum;
  return {
    leaderId,
    leaderEpoch,
    voters: voters.map(voter => ({
      id: voter.id,
      lag: voter.lag,
      silentMs: voter.silentMs < 0 ? null : voter.silentMs,
      silent: isSilent(voter) || hasNewDisk(quorum, voter),
    })),
  };
}

function troubleOf({ kind, severity, message, effect, next, topic }: Problem): Trouble {
  return {
    severity: severity === 'critical' ? 'error' : 'warning',
    level: severity,
    message,
    effect,
    advice: next,
    why: topic !== undefined && kind !== 'no-redundancy' ? { question: 'isr', topic } : null,
    consequence: false,
  };
}
