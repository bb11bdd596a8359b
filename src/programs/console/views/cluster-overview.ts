import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import type { LogDirDescription } from '../../../common/client/admin/log-dirs.ts';
import type { MirrorStatus } from '../../../common/client/admin/mirrors.ts';
import type { QuorumHealth } from '../../../common/client/admin/quorum-health.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { missingVoters, votersOf } from '../../diagnosis/health/node-problems.ts';
import type { Problem } from '../../diagnosis/health/problem.ts';
import { type Survey, surveyCluster } from '../../diagnosis/health/survey.ts';
import { problemsOf } from '../../diagnosis/health/verdict.ts';
import { condensedNotes, summarizeMirror } from '../../diagnosis/mirror-summary.ts';
import type { BrokerRow, Cluster, Disk, MirrorRow, Question, Quorum, Trouble } from '../api.ts';
import { absentFor } from '../problem.ts';
import type { UserSession } from '../user-session.ts';

const MIRROR_NOTES_MAX = 40;
const REST_MAX = 1_000;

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
      state: broker.fenced ? 'down' : report?.silence === undefined ? 'up' : 'silent',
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
    quorum: survey.quorum instanceof KafkaError ? absentFor(survey.quorum) : quorumOf(survey.quorum, survey),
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
  const { state, isWaiting, topics, copiedPercent = null, lagMs = null, notes } = summarizeMirror(mirror);
  const isCopying = checkpointAgeMs >= 0;
  return {
    name,
    sourceClusterId,
    state: isWaiting ? 'waiting' : state,
    topics: topics.length,
    // The source may have grown since its ends were last seen.
    copiedPercent: isWaiting ? null : copiedPercent,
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

function quorumOf(quorum: QuorumHealth, survey: Survey): Quorum {
  const missing = missingVoters(quorum, votersOf(survey));
  const { leaderId, leaderEpoch, voters } = quorum;
  return {
    leaderId,
    leaderEpoch,
    voters: voters.map(voter => ({
      id: voter.id,
      lag: voter.lag,
      silentMs: voter.silentMs < 0 ? null : voter.silentMs,
      silent: missing.includes(voter),
    })),
  };
}

function troubleOf(problem: Problem): Trouble {
  const { severity, message, rest = [], effect, next } = problem;
  return {
    severity: severity === 'critical' ? 'error' : 'warning',
    level: severity,
    message,
    rest: rest.slice(0, REST_MAX),
    effect,
    advice: next,
    why: questionOn(problem),
    consequence: false,
  };
}

function questionOn({ kind, topic, partition }: Problem): Question | null {
  if (topic === undefined || kind === 'no-redundancy') return null;
  return partition === undefined ? { question: 'isr', topic } : { question: 'lso', topic, partition };
}
