import { durationText } from '../../../common/base/text/time-text.ts';
import { versionOf } from '../../../common/client/admin/describe-broker.ts';
import type { LogDirDescription } from '../../../common/client/admin/log-dirs.ts';
import { isSilent, type QuorumHealth, quorumHealth } from '../../../common/client/admin/quorum-health.ts';
import { listReassignments, type Reassignment } from '../../../common/client/admin/reassignments.ts';
import type { TopicPartitionState, TopicState } from '../../../common/client/admin/topics.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { within } from '../../../common/runtime/waits.ts';
import type { BrokerRow, Cluster, Disk, Health, Quorum, Trouble } from '../api.ts';
import { absentFor, counted, ifGiven, orRefusal, problemOf } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { clusterOf, disksOf, healthOf, topicsOf } from './inventory.ts';

/** A disk with less than this share free is a trouble. */
const FREE_SHARE_MIN = 0.1;
/** The most topics that get a trouble of their own, for each kind. */
const LISTED_MAX = 10;
/** A broker holds a request for the controller much longer than this while the quorum has no leader. */
const CONTROLLER_PATIENCE_MS = 3_000;

/** Each part that the cluster denies or cannot give is absent alone. */
export async function clusterOverview(session: UserSession): Promise<Cluster> {
  const { client } = session;
  const cluster = await clusterOf(session);
  const [topics, disks, versions, [health, reassigning]] = await Promise.all([
    topicsOf(session),
    disksOf(session),
    Promise.all(cluster.brokers.map(each => (each.fenced ? null : versionOf(client, each.id, each)))),
    askController(session),
  ]);
  const partitions = topics.flatMap(topic => topic.partitions);
  const brokers = cluster.brokers.map((broker, index): BrokerRow => {
    const own = disks.get(broker.id);
    return {
      ...broker,
      version: versions[index] ?? null,
      replicas: partitions.filter(({ replicas }) => replicas.includes(broker.id)).length,
      leaders: partitions.filter(({ leader }) => leader === broker.id).length,
      disks:
        own instanceof KafkaError
          ? absentFor(own)
          : (own?.map(diskOf) ?? { absent: 'The broker does not run.' }),
    };
  });
  const down = brokers.filter(({ fenced }) => fenced).map(({ id }) => id);
  const troublesWhere = (isDue: boolean): Trouble[] => {
    const chosen = topics.map(topic => ({
      ...topic,
      partitions: topic.partitions.filter(each => isDueTo(down, each) === isDue),
    }));
    return [
      ...(isDue ? [] : [...brokers.flatMap(diskTroubles), ...leaderTroubles(health)]),
      ...voterTroubles(health, id => down.includes(id) === isDue),
      ...topicTroubles(chosen, 'offline'),
      ...topicTroubles(chosen, 'under-replicated'),
    ]
      .map(each => ({ ...each, consequence: isDue }))
      .sort((a, b) => Number(b.severity === 'error') - Number(a.severity === 'error'));
  };
  return {
    clusterId: cluster.clusterId,
    brokers,
    quorum: health instanceof KafkaError ? absentFor(health) : quorumOf(health),
    topics: topics.filter(({ isInternal }) => !isInternal).length,
    partitions: {
      total: partitions.length,
      offline: partitions.filter(({ leader }) => leader < 0).length,
      underReplicated: partitions.filter(({ isr, replicas }) => isr.length < replicas.length).length,
      reassigning: reassigning?.length ?? null,
    },
    troubles: [...downTroubles(down), ...troublesWhere(true), ...troublesWhere(false)],
  };
}

/** Resolves to the state of the quorum and the reassignments, or to an error in their place if they take too long. */
async function askController(
  session: UserSession,
): Promise<[QuorumHealth | KafkaError, Reassignment[] | undefined]> {
  const { client } = session;
  const answers = session.cached('controller', () =>
    Promise.all([orRefusal(quorumHealth(client)), ifGiven(listReassignments(client))]),
  );
  const late = new KafkaError(Errors.REQUEST_TIMED_OUT, 'No active controller has answered');
  return (await within(client.runtime.timers, CONTROLLER_PATIENCE_MS, answers)) ?? [late, undefined];
}

function diskOf({ path, errorCode, totalBytes, usableBytes, isCordoned, replicas }: LogDirDescription): Disk {
  return {
    path,
    error: errorCode === Errors.NONE ? null : errorName(errorCode),
    logBytes: replicas.reduce((sum, { size }) => sum + Number(size), 0),
    totalBytes: totalBytes < 0 ? null : Number(totalBytes),
    usableBytes: usableBytes < 0 ? null : Number(usableBytes),
    cordoned: isCordoned,
  };
}

function quorumOf({ leaderId, leaderEpoch, voters }: QuorumHealth): Quorum {
  return {
    leaderId,
    leaderEpoch,
    voters: voters.map(({ id, lag, silentMs }) => ({
      id,
      lag,
      silentMs: silentMs < 0 ? null : silentMs,
      silent: isSilent({ silentMs }),
    })),
  };
}

function trouble(severity: Trouble['severity'], message: string, advice: string | null): Trouble {
  return { severity, message, advice, why: null, consequence: false };
}

function downTroubles(down: readonly number[]): Trouble[] {
  if (down.length === 0) return [];
  if (down.length === 1)
    return [trouble('error', `Broker ${down[0]} does not run.`, 'Start it, or look at its log.')];
  const names = `${down.slice(0, -1).join(', ')} and ${down.at(-1)}`;
  return [trouble('error', `Brokers ${names} do not run.`, 'Start them, or look at their logs.')];
}

/** Whether the brokers that are down explain all that is wrong with a partition. */
function isDueTo(down: readonly number[], { leader, replicas, isr }: TopicPartitionState): boolean {
  if (leader < 0) return replicas.some(id => down.includes(id)) && isr.every(id => down.includes(id));
  return replicas.every(id => isr.includes(id) || down.includes(id));
}

function diskTroubles({ id, disks }: BrokerRow): Trouble[] {
  if (!Array.isArray(disks)) return [];
  return disks.flatMap(({ path, error, totalBytes, usableBytes }) => {
    if (error !== null) {
      return [
        trouble(
          'error',
          `${path} of broker ${id} has failed: ${error}.`,
          'Repair the disk, and restart the broker.',
        ),
      ];
    }
    if (totalBytes === null || usableBytes === null || usableBytes >= FREE_SHARE_MIN * totalBytes) return [];
    const percent = Math.floor((100 * usableBytes) / totalBytes);
    const advice = 'Add space, lower the retention of large topics, or move partitions to other brokers.';
    return [trouble('warning', `The disk of ${path} on broker ${id} has ${percent} % free.`, advice)];
  });
}

function leaderTroubles(health: QuorumHealth | KafkaError): Trouble[] {
  if (!(health instanceof KafkaError) || problemOf(health).code !== 'unreachable') return [];
  const advice =
    'A majority of the controllers must run. Until then no leader is elected and no topic is changed.';
  return [trouble('error', 'No active controller answers.', advice)];
}

function voterTroubles(health: QuorumHealth | KafkaError, isChosen: (id: number) => boolean): Trouble[] {
  if (health instanceof KafkaError) return [];
  return health.voters
    .filter(voter => isSilent(voter) && isChosen(voter.id))
    .map(({ id, silentMs }) =>
      trouble(
        'warning',
        `Controller ${id} has been silent for ${durationText(silentMs)}.`,
        'Start it: the quorum needs a majority.',
      ),
    );
}

function topicTroubles(topics: readonly TopicState[], health: Exclude<Health, 'ok'>): Trouble[] {
  const severity = health === 'offline' ? 'error' : 'warning';
  const state = health === 'offline' ? 'without a leader' : 'with replicas that are not in sync';
  const affected = topics
    .map(({ name, partitions }) => ({
      name,
      count: partitions.filter(each => healthOf(each) === health).length,
    }))
    .filter(({ count }) => count > 0);
  const listed = affected.slice(0, LISTED_MAX).map(
    ({ name, count }): Trouble => ({
      ...trouble(severity, `Topic ${name} has ${counted(count, 'partition')} ${state}.`, null),
      why: { question: 'isr', topic: name },
    }),
  );
  if (affected.length <= LISTED_MAX) return listed;
  const message = `There are partitions ${state} in ${counted(affected.length - LISTED_MAX, 'more topic')}.`;
  return [...listed, trouble(severity, message, 'Sort the list of topics by health.')];
}
