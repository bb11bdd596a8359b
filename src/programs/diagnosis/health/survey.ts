import { withMachines } from '../../../common/client/admin/broker-machines.ts';
import { compare64 } from '../../../common/base/int64.ts';
import { ConfigType, describeConfigs } from '../../../common/client/admin/configs.ts';
import { type ClockOffset, describeBroker } from '../../../common/client/admin/describe-broker.ts';
import { askApiVersions } from '../../../common/client/admin/features.ts';
import { describeLogDirs, type LogDirDescription } from '../../../common/client/admin/log-dirs.ts';
import { minInsyncReplicasOf } from '../../../common/client/admin/min-insync-replicas.ts';
import { type MirrorStatus, mergeReports } from '../../../common/client/admin/mirrors.ts';
import { configuredVoters as readVoters } from '../../../common/client/admin/quorum.ts';
import { type QuorumHealth, quorumHealth } from '../../../common/client/admin/quorum-health.ts';
import { listReassignments, type Reassignment } from '../../../common/client/admin/reassignments.ts';
import { listPartitions, type PartitionDescription } from '../../../common/client/admin/topics.ts';
import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';
import {
  type BrokerDescription,
  type ClusterDescription,
  describeCluster,
} from '../../../common/client/cluster/cluster-nodes.ts';
import { RetryTimer } from '../../../common/client/cluster/retry-timer.ts';
import { ConnectionError } from '../../../common/client/connection/connection-error.ts';
import {
  addressKey,
  ConnectionRefusedError,
  type HostAndPort,
} from '../../../common/client/connection/network-client.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import {
  DESCRIBE_TIER,
  type DescribeTierResponse,
} from '../../../common/protocol/messages/30001-describe-tier.ts';
import {
  DESCRIBE_HEALING,
  DescribeHealingRequest,
  type NodeHealing,
} from '../../../common/protocol/messages/30002-describe-healing.ts';
import {
  DescribeHealthRequest,
  type DescribeHealthResponse,
} from '../../../common/protocol/messages/30005-describe-health.ts';
import {
  DESCRIBE_MIRRORS,
  type DescribedMirror,
} from '../../../common/protocol/messages/30008-describe-mirrors.ts';
import { within } from '../../../common/runtime/waits.ts';
import { fullDirectories, healthAt } from '../full-directories.ts';
import { ifGiven, isRefusal, orRefusal } from '../refusals.ts';
import { surveyTransactions, type TransactionSurvey } from '../transaction-survey.ts';
import { firstAnswer } from './first-answer.ts';

/** A broker may hold these APIs while it waits for controllers, so the client of a survey needs them as `separateApis`. */
export const HELD_APIS: readonly number[] = [
  ApiKeys.DESCRIBE_QUORUM,
  ApiKeys.LIST_PARTITION_REASSIGNMENTS,
  DescribeHealingRequest.apiKey!,
  DescribeHealthRequest.apiKey!,
];

/** The limits of the three steps of a survey. The first is longer than the delay with which a login may be refused. */
const ENTRY_MS = 7_000;
const NODES_MS = 4_500;
const METADATA_MS = 3_500;
/** The search for hanging transactions follows the metadata, and may wait for a coordinator that moves. */
const TRANSACTIONS_MS = 4_500;
/** A part of the last step, so that a slow broker leaves time for the rest of it. */
const VOTER_LIST_MS = 2_000;
/** A broker that is about to start refuses connections, so they are tried for this long. */
const REFUSED_MS = 3_000;
const RETRY_MS = 250;

/** The answers of a broker that is not fenced. A `KafkaError` stands for an answer that it has not given. */
export interface BrokerReport {
  readonly broker: BrokerDescription;
  /** Why the broker cannot be used at its address; `undefined` if it can. */
  readonly silence: KafkaError | undefined;
  /** The version of Odradek; `null` if unknown. */
  readonly version: string | null;
  /** `undefined` if unknown. */
  readonly uptimeMs: number | undefined;
  /** `undefined` if unknown. */
  readonly clock?: ClockOffset | undefined;
  readonly directories: readonly LogDirDescription[] | KafkaError;
  readonly fullDirectories: readonly string[];
  readonly health: DescribeHealthResponse | KafkaError;
  readonly tier: DescribeTierResponse | KafkaError;
  /** The healing of the broker, and of the controllers that are not running brokers. */
  readonly healing: readonly NodeHealing[] | KafkaError;
  readonly mirrors: readonly DescribedMirror[] | KafkaError;
}

/** The facts from which the verdict on a cluster's health is computed. */
export interface Survey extends ClusterDescription {
  /** The broker whose metadata was read. It reaches the controller if any does. */
  readonly from: HostAndPort;
  readonly reports: readonly BrokerReport[];
  readonly quorum: QuorumHealth | KafkaError;
  /** The controllers in a broker's configuration. They are read only if neither the quorum nor a broker names them. */
  readonly configuredVoters: string | undefined;
  /** The ids in `controller.quorum.voters` of each broker that has told them. Read only if the quorum has observers. */
  readonly voterLists: ReadonlyMap<number, readonly number[]>;
  readonly partitions: readonly PartitionDescription[] | KafkaError;
  /** The `min.insync.replicas` of each topic whose configuration could be read. */
  readonly minimums: ReadonlyMap<string, number>;
  /** `undefined` if unknown. */
  readonly reassigning: readonly Reassignment[] | undefined;
  /** Empty also if no broker has described them. */
  readonly mirrors: readonly MirrorStatus[];
  /** The open transactions in the partitions whose leaders answer. Left out if they were not looked for. */
  readonly transactions?: TransactionSurvey | KafkaError | undefined;
}

/** The result of a survey in which no address has answered: an error for each. */
export interface Unreached {
  readonly failures: readonly KafkaError[];
}

/**
 * Asks all brokers and the quorum at once, and stops waiting for each after a few seconds. Requests may still be
 * pending when it resolves.
 */
export async function surveyCluster(
  client: ClusterClient,
  { withTransactions = true } = {},
): Promise<Survey | Unreached> {
  const entry = await findEntry(client);
  if ('failures' in entry) return entry;

  const running = entry.answer.brokers.filter(({ fenced }) => !fenced);
  const others = running.filter(each => addressKey(each) !== addressKey(entry.from));
  const [answers, located, { from = entry.from, quorum }] = await Promise.all([
    Promise.all(running.map(broker => reportOf(client, broker))),
    locate(client, entry.answer.brokers),
    askQuorum(client, [entry.from, ...others]),
  ]);
  const machines = new Map(located.map(({ id, machine }) => [id, machine]));
  const withMachine = (broker: BrokerDescription): BrokerDescription => {
    const machine = broker.machine ?? machines.get(broker.id);
    return machine === undefined ? broker : { ...broker, machine };
  };
  const reports = answers.map(report => ({ ...report, broker: withMachine(report.broker) }));

  // The metadata is read last, and from a broker that reaches the controller, because another may have an old state.
  const inTime = limitOf(client, from, METADATA_MS);
  const hasQuorum = !(quorum instanceof KafkaError);
  const lacksVoters = !hasQuorum && reports.every(({ health }) => health instanceof KafkaError);
  const [cluster, partitions, reassigning, configuredVoters, voterLists] = await Promise.all([
    inTime(describeCluster(client, { from, withMachines: true })),
    inTime(listPartitions(client, from)),
    hasQuorum ? inTime(listReassignments(client, from)) : undefined,
    lacksVoters ? inTime(configuredVotersOf(client, reports)) : undefined,
    voterListsOf(client, hasQuorum && quorum.observers.length > 0 ? reports : []),
  ]);
  const { clusterId, brokers } = given(cluster) ?? entry.answer;
  const topics = given(partitions)?.map(({ topic }) => topic) ?? [];
  const mirrors = mirrorsOf(reports);
  const [minimums, transactions] = await Promise.all([
    inTime(minInsyncReplicasOf(client, topics, { from, skipsRefused: true })),
    withTransactions
      ? limitOf(
          client,
          from,
          TRANSACTIONS_MS,
        )(transactionsOf(client, reports, given(partitions) ?? [], mirrors))
      : undefined,
  ]);
  return {
    clusterId,
    brokers: brokers.map(withMachine),
    from,
    reports: reports.filter(({ broker }) => brokers.some(({ id, fenced }) => id === broker.id && !fenced)),
    quorum,
    configuredVoters: given(configuredVoters),
    voterLists,
    partitions,
    minimums: given(minimums) ?? new Map(),
    reassigning: given(reassigning),
    mirrors,
    transactions,
  };
}

/** The transactions in the copies of a mirror have their coordinators at the source. */
function transactionsOf(
  client: ClusterClient,
  reports: readonly BrokerReport[],
  partitions: readonly PartitionDescription[],
  mirrors: readonly MirrorStatus[],
): Promise<TransactionSurvey> {
  const answering = reports.filter(({ silence }) => silence === undefined);
  const copies = new Set(mirrors.flatMap(mirror => mirror.partitions.map(({ topic }) => topic)));
  return surveyTransactions(
    client,
    new Map(answering.map(({ broker }) => [broker.id, broker])),
    partitions.filter(({ topic }) => !copies.has(topic)),
  );
}

/** The first broker that answers, and its list of brokers. Rejects if none answers. */
export async function enterCluster(client: ClusterClient): Promise<Entry> {
  const entry = await findEntry(client);
  if ('failures' in entry) throw entry.failures.find(isRefusal) ?? entry.failures[0]!;
  return entry;
}

/** Adds the machines that the brokers' list lacks, as far as they can be read within a few seconds. */
export function locate(client: ClusterClient, brokers: readonly BrokerDescription[]) {
  return withMachines(client, brokers, (broker, work) => limitOf(client, broker, NODES_MS)(work));
}

interface Entry {
  readonly from: HostAndPort;
  readonly answer: ClusterDescription;
}

async function findEntry(client: ClusterClient): Promise<Entry | Unreached> {
  const addresses = [...client.knownAddresses];
  const entry = await firstAnswer(client.runtime, addresses, ENTRY_MS, (from, isOver) =>
    retrying(
      client,
      REFUSED_MS,
      isOver,
      () => describeCluster(client, { from, withMachines: true }),
      isRefused,
    ),
  );
  if (!Array.isArray(entry)) return entry;
  return { failures: entry.map((error, index) => error ?? silenceOf(addresses[index]!)) };
}

/** An answer, or `undefined` in place of its error. */
export function given<T>(answer: T | KafkaError): T | undefined {
  return answer instanceof KafkaError ? undefined : answer;
}

async function reportOf(client: ClusterClient, broker: BrokerDescription): Promise<BrokerReport> {
  const { id, host, port } = broker;
  const from = { host, port };
  const inTime = limitOf(client, from, NODES_MS);
  // The first request needs no right and no disk, so only a broker that clients cannot use fails it.
  const [presence, causes, mirrors, tier, directories, health, healing] = await Promise.all([
    inTime(askApiVersions(client, from)),
    inTime(describeBroker(client, id, from)),
    inTime(client.askAt(from, `ask broker ${id} for its mirrors`, DESCRIBE_MIRRORS, {}, topLevel)),
    inTime(client.askAt(from, `ask broker ${id} for its tier`, DESCRIBE_TIER, { topic: null }, topLevel)),
    inTime(describeLogDirs(client, broker)),
    inTime(healthAt(client, broker, true)),
    inTime(
      client.askAt(
        from,
        `ask broker ${id} for its healing`,
        DESCRIBE_HEALING,
        { withControllers: true },
        topLevel,
      ),
    ),
  ]);
  const full = await inTime(fullDirectories(client, broker, given(directories) ?? [], health));
  const about = given(causes);
  const answeringId = given(healing)?.nodes[0]?.nodeId ?? id;
  const stranger = new KafkaError(Errors.NETWORK_EXCEPTION, `broker ${answeringId} answers there`);
  return {
    broker,
    silence: presence instanceof KafkaError ? presence : answeringId === id ? undefined : stranger,
    version: about?.softwareVersion || null,
    uptimeMs: about && Number(about.brokerTimestamp) - Number(about.sinceTimestamp),
    clock: about?.clock,
    directories,
    fullDirectories: given(full) ?? [],
    health,
    tier,
    healing: healing instanceof KafkaError ? healing : healing.nodes,
    mirrors: mirrors instanceof KafkaError ? mirrors : mirrors.mirrors,
  };
}

/** The broker with the latest checkpoint has the newest metadata. */
function mirrorsOf(reports: readonly BrokerReport[]): MirrorStatus[] {
  const answered = reports.filter(({ silence }) => silence === undefined);
  const answers = new Map(answered.map(({ broker, mirrors }) => [broker.id, given(mirrors) ?? []]));
  const oldestFirst = [...answers.values()].flat().sort((a, b) => compare64(a.checkpointMs, b.checkpointMs));
  return mergeReports([...new Map(oldestFirst.map(each => [each.name, each])).values()], answers);
}

/** Asks through several brokers, because the first may be cut off from the controllers. */
async function askQuorum(client: ClusterClient, addresses: readonly HostAndPort[]) {
  const found = await firstAnswer(client.runtime, addresses, NODES_MS, (from, isOver) =>
    retrying(client, NODES_MS, isOver, () => quorumHealth(client, from), isPassing),
  );
  if (!Array.isArray(found)) return { from: found.from, quorum: found.answer };
  const late = new KafkaError(Errors.REQUEST_TIMED_OUT, 'No active controller has answered');
  return { quorum: found.find(error => error !== undefined && !isPassing(error)) ?? late };
}

async function configuredVotersOf(client: ClusterClient, reports: readonly BrokerReport[]) {
  const from = reports.find(({ silence }) => silence === undefined)?.broker;
  if (from === undefined) return undefined;
  const keys = ['controller.quorum.voters', 'controller.quorum.bootstrap.servers'];
  const configs = await ifGiven(describeConfigs(client, ConfigType.broker, [`${from.id}`], { from, keys }));
  return configs?.get(`${from.id}`)?.find(({ value }) => value)?.value ?? undefined;
}

async function voterListsOf(client: ClusterClient, reports: readonly BrokerReport[]) {
  const lists = new Map<number, readonly number[]>();
  const asking = reports
    .filter(({ silence }) => silence === undefined)
    .map(async ({ broker }) => {
      const voters = given(await limitOf(client, broker, VOTER_LIST_MS)(readVoters(client, broker)));
      if (voters !== undefined) lists.set(broker.id, [...voters.keys()]);
    });
  await Promise.all(asking);
  return lists;
}

/** Returns a function that waits for an answer of `address` until `limitMs` after the look-up of its name. */
export function limitOf({ runtime }: ClusterClient, address: HostAndPort, limitMs: number) {
  const { clock, network, timers } = runtime;
  const endFromNow = (): number => clock.monotonicMs() + limitMs;
  const end = network.lookUp?.(address.host).then(endFromNow, endFromNow) ?? endFromNow();
  return async <T>(work: Promise<T>): Promise<T | KafkaError> => {
    const outcome = Promise.all([orRefusal(work)]);
    // An open connection answers without the look-up.
    const endMs = await Promise.race([end, outcome.then(endFromNow)]);
    const settled = await within(timers, Math.max(0, endMs - clock.monotonicMs()), outcome);
    return settled === undefined ? silenceOf(address) : settled[0];
  };
}

async function retrying<T>(
  client: ClusterClient,
  limitMs: number,
  isOver: () => boolean,
  ask: () => Promise<T>,
  mayPass: (error: KafkaError) => boolean,
): Promise<T | KafkaError> {
  const retry = new RetryTimer(client.runtime, limitMs, RETRY_MS);
  for (;;) {
    const answer = await orRefusal(ask());
    if (!(answer instanceof KafkaError) || !mayPass(answer) || retry.isExpired) return answer;
    await retry.pause();
    if (isOver() || client.isClosed) return answer;
  }
}

function isRefused(error: KafkaError): boolean {
  return error instanceof ConnectionRefusedError;
}

/** Whether an error of DescribeQuorum means that no active controller was reached. */
export function isPassing({ code }: KafkaError): boolean {
  return isRetriable(code) || code === Errors.BROKER_NOT_AVAILABLE;
}

function silenceOf(address: HostAndPort): KafkaError {
  return ConnectionError.of('silent', addressKey(address), 'does not answer in time');
}
