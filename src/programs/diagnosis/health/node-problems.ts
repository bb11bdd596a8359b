import { machineOf } from '../../../common/client/admin/broker-machines.ts';
import { durationText } from '../../../common/base/text/time-text.ts';
import { isSilent, type QuorumHealth, type VoterHealth } from '../../../common/client/admin/quorum-health.ts';
import { ConnectionError, failureOf } from '../../../common/client/connection/connection-error.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { VoterReport } from '../../../common/protocol/messages/30005-describe-health.ts';
import { counted } from '../counted.ts';
import { restOf, someOf } from '../some-of.ts';
import { keepsMajority } from '../../../broker/metadata/stop-rule.ts';
import type { Suggest } from '../suggest.ts';
import { hasNewDisk, newDiskAdvice, unlistedVoters } from './observing-voters.ts';
import { notChecked, type Problem, problem } from './problem.ts';
import { quorumSpreadProblems } from './quorum-spread.ts';
import { given, isPassing, type Survey } from './survey.ts';

/** KafkaCertificateExpires and KafkaUncleanElection have the same limits. */
const CERTIFICATE_NOTICE_MS = 14 * 86_400_000;
const UNCLEAN_NOTICE_MS = 600_000;
/** A voter that has lacked records of the leader for this long is catching up. */
const BEHIND_MS = 5_000;
const RENEW =
  "Replace each node's certificate; that needs no restart. For those that odradek made, run where the folder secure/ " +
  'is: odradek security renew';

export function expiredCertificates(message: string, rest?: readonly string[]): Problem {
  return problem(
    'certificate-expired',
    message,
    'Clients and other nodes cannot open new connections.',
    RENEW,
    rest,
  );
}

export function startAdvice(hosts: readonly string[]): string {
  const where = hosts.length === 0 ? 'its machine' : someOf([...new Set(hosts)]);
  return `Read the node's log, and start it. With the service, run on ${where}: sudo systemctl start odradek`;
}

/** Brokers that are fenced, or that clients cannot use at their address. */
export function* brokerProblems(
  { brokers, reports, partitions }: Survey,
  suggest: Suggest,
): Iterable<Problem> {
  // Apache Kafka before 4.0 does not list fenced brokers.
  for (const id of new Set(given(partitions)?.flatMap(({ replicas }) => replicas))) {
    if (brokers.some(each => each.id === id)) continue;
    const effect = 'New records of its partitions have one copy fewer.';
    yield problem(
      'broker-down',
      `Broker ${id} is not running, or is not registered`,
      effect,
      startAdvice([]),
    );
  }
  for (const each of brokers) {
    const { id, host, port, fenced } = each;
    const name = `Broker ${id} at ${formatHostAndPort({ host, port })}`;
    const report = reports.find(({ broker }) => broker.id === id);
    if (fenced) {
      const message = `${name} is not running, or is fenced`;
      const held = given(partitions)?.filter(({ replicas }) => replicas.includes(id)).length;
      if (held === 0) {
        const remove = suggest('odradek cluster decommission', [id]);
        const next = `Start it. If it is gone for good, run: ${remove}`;
        yield problem('spare-node-down', message, 'Clients are served: it has no replicas.', next);
      } else {
        const effect = `New records of its ${held === undefined ? 'partitions' : counted(held, 'partition')} have one copy fewer.`;
        yield problem('broker-down', message, effect, startAdvice([machineOf(each)]));
      }
    } else if (report === undefined) {
      yield notChecked(
        `${name} has only just started`,
        `Ask again: ${suggest('odradek cluster status', [])}`,
      );
    } else if (report.silence !== undefined) {
      const { silence } = report;
      const reason = silence instanceof ConnectionError ? `it ${silence.reason}` : silence.message;
      yield failureOf(silence) === 'certificate-expired'
        ? expiredCertificates(`${name} has an expired certificate`)
        : problem(
            'broker-silent',
            `${name} cannot be used: ${reason}`,
            'Clients here cannot use the partitions and groups that it leads.',
            failureOf(silence) === 'unresolved'
              ? `Check the name servers of this machine, and advertised.listeners of broker ${id}. Here, run: getent hosts ${host}`
              : `If it runs, check the firewall and advertised.listeners of broker ${id}. With the service, run on ${machineOf(each)}: systemctl status odradek`,
          );
    }
  }
}

/**
 * The voters as the brokers see them. Of several reports on one voter, an answer counts before a failure, and a failure
 * with a cause before one without.
 */
export function votersOf({ reports }: Survey): VoterReport[] {
  const rank = (voter: VoterReport): number =>
    voter.errorCode === Errors.NONE ? 3 : isAbsent(voter) ? Number(voter.failure !== '') : 2;
  const all = reports.flatMap(({ health }) => given(health)?.voters ?? []).sort((a, b) => rank(a) - rank(b));
  return [...new Map(all.map(voter => [voter.nodeId, voter])).values()].sort((a, b) => a.nodeId - b.nodeId);
}

export function isAbsent({ errorCode }: VoterReport): boolean {
  return errorCode === Errors.NETWORK_EXCEPTION || errorCode === Errors.REQUEST_TIMED_OUT;
}

/** The voters that do not vote now. `probed` is the result of {@link votersOf}. */
export function missingVoters(quorum: QuorumHealth, probed: readonly VoterReport[]): VoterHealth[] {
  return quorum.voters.filter(voter => {
    // A voter that has stopped a moment ago is not silent yet, but it does not answer the brokers.
    const probe = probed.find(({ nodeId }) => nodeId === voter.id);
    if ((probe !== undefined && isAbsent(probe)) || hasNewDisk(quorum, voter)) return true;
    // A new leader has never heard from the leader that has died before it.
    return isSilent(voter) || (voter.silentMs < 0 && voter.id !== quorum.leaderId && probe === undefined);
  });
}

export function* quorumProblems(survey: Survey, suggest: Suggest): Iterable<Problem> {
  const { quorum, brokers } = survey;
  const probed = votersOf(survey);
  if (quorum instanceof KafkaError) {
    if (isPassing(quorum)) yield lostQuorum(survey, probed);
    return;
  }
  const probeOf = (id: number) => probed.find(({ nodeId }) => nodeId === id);
  const missing = missingVoters(quorum, probed);
  const count = quorum.voters.length;
  const status = suggest('kafka-metadata-quorum.sh', []);
  for (const voter of quorum.voters) {
    const { id, behindMs, lag } = voter;
    const probe = probeOf(id);
    const name = `Controller ${id}${probe === undefined ? '' : ` at ${formatHostAndPort(probe)}`}`;
    if (missing.includes(voter)) {
      const isReplaced = hasNewDisk(quorum, voter);
      const message = isReplaced
        ? `${name} does not vote: it runs on a new disk, and the voter set still names the old one`
        : `${name} is missing from the quorum`;
      const next = isReplaced
        ? newDiskAdvice(voter, probe !== undefined && isAbsent(probe) ? null : probe, suggest)
        : missingVoterAdvice(probe);
      yield keepsMajority(count, missing.length + 1)
        ? problem(
            isReplaced ? 'not-voting' : 'spare-node-down',
            message,
            'Clients are served, and the quorum can lose another controller.',
            next,
          )
        : problem('voter-down', message, 'If one more controller fails, the quorum is lost.', next);
    } else if (id !== quorum.leaderId && (behindMs > BEHIND_MS || (behindMs < 0 && lag > 0))) {
      const effect = 'Clients are served, but the quorum may stall if another controller stops.';
      const next = `Wait until it has caught up: ${status} describe --replication`;
      yield problem('voter-behind', `${name} is ${counted(lag, 'record')} behind`, effect, next);
    }
  }
  yield* unlistedVoters(quorum, survey, suggest);
  // Its advice removes a voter, which is safe only while all of them run.
  if (missing.length === 0) yield* quorumSpreadProblems(quorum, brokers, probed, suggest);
  // All nodes of a cluster on one machine fail together anyway.
  const isSpread = new Set(brokers.map(machineOf)).size > 1;
  if (count === 2 || (count === 1 && isSpread)) {
    yield problem(
      'no-redundancy',
      `The quorum has only ${counted(count, 'controller')}`,
      'Clients are served, but the quorum is lost whenever a controller stops.',
      `Add controllers up to three (OPERATIONS.md). To list them, run: ${status} describe --status`,
    );
  }
}

function missingVoterAdvice(probe: VoterReport | undefined): string {
  if (probe?.failure === 'unresolved') return lookUpAdvice([probe]);
  return probe === undefined || isAbsent(probe)
    ? startAdvice(probe === undefined ? [] : [probe.host])
    : `It runs, but does not follow the leader. Read its log on ${probe.host}: sudo journalctl -u odradek -n 100`;
}

function lostQuorum({ configuredVoters }: Survey, probed: readonly VoterReport[]): Problem {
  const effect =
    'No leader is elected and no topic can be changed. Writes with acks=all fail wherever a replica is down.';
  const absent = probed.filter(isAbsent);
  const lost = (detail: string, next: string): Problem =>
    problem('no-quorum', `The quorum is lost: no active controller answers. ${detail}`, effect, next);
  if (probed.length === 0) {
    const known = configuredVoters === undefined ? '' : ` They are configured as ${configuredVoters}`;
    return lost(`The brokers do not tell which controllers are missing.${known}`, startAdvice([]));
  }
  const names = (voters: readonly VoterReport[]): string =>
    voters.map(each => `${each.nodeId} at ${formatHostAndPort(each)}`).join(', ');
  if (absent.length === 0) {
    return lost(
      `All controllers run: ${names(probed)}`,
      'Check that they reach each other, and that their disks have space. On each, run: sudo journalctl -u odradek -n 100',
    );
  }
  return lost(
    `Missing controllers (${absent.length} of ${probed.length}): ${names(absent)}`,
    absent.every(({ failure }) => failure === 'unresolved')
      ? lookUpAdvice(absent)
      : startAdvice(absent.map(({ host }) => host)),
  );
}

function lookUpAdvice(voters: readonly VoterReport[]): string {
  const hosts = [...new Set(voters.map(({ host }) => host))];
  return `The brokers cannot look up ${someOf(hosts)}. Start the machine if it is down, and else check the name servers. On a broker's machine, run: getent hosts ${hosts[0]}`;
}

export function* certificateProblems(survey: Survey): Iterable<Problem> {
  const voters = votersOf(survey);
  const nodes = [
    ...survey.reports.map(({ broker, health }) => ({
      nodeId: broker.id,
      certificates: [],
      ...given(health),
    })),
    ...voters,
  ];
  const all = nodes.flatMap(({ nodeId, certificates }) =>
    certificates.map(({ listener, expiresInMs }) => ({
      name: `node ${nodeId} (${listener})`,
      leftMs: Number(expiresInMs),
    })),
  );
  const names = (some: typeof all): string[] => [...new Set(some.map(({ name }) => name))];
  const expired = [
    ...names(all.filter(({ leftMs }) => leftMs <= 0)),
    ...voters.filter(each => each.failure === 'certificate-expired').map(each => `controller ${each.nodeId}`),
  ];
  if (expired.length > 0)
    yield expiredCertificates(`Certificates have expired: ${someOf(expired)}`, restOf(expired));
  const soon = all.filter(({ leftMs }) => leftMs > 0 && leftMs < CERTIFICATE_NOTICE_MS);
  if (soon.length === 0) return;
  const first = durationText(Math.min(...soon.map(({ leftMs }) => leftMs)));
  const message = `Certificates expire, the first in ${first}: ${someOf(names(soon))}`;
  yield problem(
    'certificate-expires',
    message,
    'Clients are served until then, and refused afterwards.',
    RENEW,
    restOf(names(soon)),
  );
}

export function* electionProblems(survey: Survey): Iterable<Problem> {
  for (const { nodeId, host, uncleanElectionAgeMs: ageMs } of votersOf(survey)) {
    if (ageMs < 0 || ageMs > UNCLEAN_NOTICE_MS) continue;
    yield problem(
      'unclean-election',
      `Controller ${nodeId} has elected a leader that may lack records, ${durationText(Number(ageMs))} ago`,
      'Acknowledged records may be lost.',
      `If the former leader is still down, copy the partition's folder from it before it starts, or after a power cut its whole log directory. This entry ends after ten minutes. To find the partition, run on ${host}: sudo journalctl -u odradek -p warning`,
    );
  }
}
