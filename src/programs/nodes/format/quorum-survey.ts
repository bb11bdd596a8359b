import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import { TlsStores } from '../../../broker/server/network/tls-stores.ts';
import { FETCH_MIN_VERSION } from '../../../broker/quorum/raft-network-messages.ts';
import { Backoff } from '../../../common/base/backoff.ts';
import { LimitedLogger, type Logger, silentLogger } from '../../../common/base/logger.ts';
import { METADATA_TOPIC_ID } from '../../../common/base/uuid.ts';
import { NetworkClient } from '../../../common/client/connection/network-client.ts';
import { candidatesOf } from '../../../common/client/connection/name-addresses.ts';
import { SaslLogin } from '../../../common/client/connection/sasl-login.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { formatHostAndPort, type HostAndPort } from '../../../common/config/listeners.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { FETCH } from '../../../common/protocol/messages/01-fetch.ts';
import { DESCRIBE_QUORUM } from '../../../common/protocol/messages/55-describe-quorum.ts';
import { DESCRIBE_CLUSTER } from '../../../common/protocol/messages/60-describe-cluster.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { announceEmptyVoter, askEmptyVoter } from './empty-voter.ts';

/** The state of one controller, as a controller with an empty volume sees it. */
export type PeerState = { readonly address: string } & (
  | { readonly kind: 'self' | 'empty' }
  | { readonly kind: 'silent'; readonly problem: string }
  /**
   * - `unused`: it has never seen an election.
   * - `used`: it has, but its metadata may be old.
   * - `leader`: it leads, and the asking node has never been a part of its quorum.
   * - `witness`: it knows the asking node as a controller, or its metadata version keeps no list of them.
   */
  | { readonly kind: 'unused' | 'used' | 'leader' | 'witness'; readonly clusterId: string }
);

export interface Verdict {
  /**
   * - `alone`: every address is this node's own.
   * - `new-quorum`: all others have answered, and none has a history.
   * - `newcomer`: the quorum runs, and this node has never been a part of it.
   * - `known`: this node has run in the quorum before.
   * - `undecided`: the answers show none of these.
   */
  readonly kind: 'alone' | 'new-quorum' | 'newcomer' | 'known' | 'undecided';
  readonly peers: readonly PeerState[];
}

const TIMEOUT_MS = 2_000;
const MAX_FRAME_BYTES = 16 * 1024 * 1024;
const PAUSE = new Backoff(50, 500);
const QUIET_MS = 2_000;
const LOG_PERIOD_MS = 10_000;
const CONTROLLER_ENDPOINTS = 2;
const METADATA_TOPIC = InternalTopic.CLUSTER_METADATA;

/** Returns `undefined` while the answers do not decide. A controller that is silent may be the only one with the data. */
export function verdictOf(peers: readonly PeerState[]): Verdict['kind'] | undefined {
  const kinds = peers.map(({ kind }) => kind).filter(kind => kind !== 'self');
  if (kinds.length === 0) return 'alone';
  if (kinds.includes('witness')) return 'known';
  if (kinds.includes('leader')) return 'newcomer';
  return kinds.every(kind => kind === 'empty' || kind === 'unused') ? 'new-quorum' : undefined;
}

export interface SurveyOptions {
  /** The survey resolves to `undecided` after this time, or after one round if it is 0. Default: it never does. */
  readonly limitMs?: number;
  /** Replaces `limitMs` once each controller has answered: an empty one is silent between its survey and its start. */
  readonly limitIfAllSeenMs?: number;
  /** Whether the first voters are named. If not, a node that the addresses leave out waits for a leader. */
  readonly hasFirstVoters?: boolean;
  /** Whether any controller that has run before means `known`, which suits a node that joins without a vote. */
  readonly acceptsAnyHistory?: boolean;
  /** The advice in the log while the survey waits. */
  readonly advice?: string;
}

/**
 * Asks the controllers at `addresses` whether the node of `config`, whose volume is empty, has run with them before. It
 * asks until their answers decide, and logs what it waits for. It neither votes nor changes anything.
 */
export async function surveyQuorum(
  runtime: Runtime,
  logger: Logger,
  config: KafkaConfig,
  addresses: readonly HostAndPort[],
  {
    limitMs = Number.POSITIVE_INFINITY,
    limitIfAllSeenMs = limitMs,
    hasFirstVoters = true,
    acceptsAnyHistory,
    advice,
  }: SurveyOptions = {},
): Promise<Verdict> {
  const listenerName = config.controllerListenerNames[0]!;
  const own = config.controllerListeners.find(each => each.listenerName === listenerName);
  let announcement: Awaited<ReturnType<typeof announceEmptyVoter>> | undefined;
  const tls = new TlsStores(runtime, silentLogger);
  let client: NetworkClient | undefined;
  try {
    if (config.protocolOf(listenerName)?.endsWith('SSL')) await tls.load(config);
    // The others may end their surveys as soon as they see this node, so it must be able to ask them by then.
    announcement = own && (await announceEmptyVoter(runtime, own));
    const network = new NetworkClient(runtime, silentLogger, {
      clientId: `node-${config.nodeId}-format`,
      connectTimeoutMs: TIMEOUT_MS,
      waitsForLookUps: true,
      maxFrameBytes: MAX_FRAME_BYTES,
      tls: tls.client(listenerName),
      sasl: SaslLogin.at(runtime, silentLogger, config, listenerName),
    });
    client = network;
    const stateOf = async (to: HostAndPort): Promise<PeerState> => {
      const address = formatHostAndPort(to);
      try {
        return { address, ...(await askController(network, to, config.nodeId)) };
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        const token = await askEmptyVoter(runtime, to);
        if (token === undefined) return { address, kind: 'silent', problem: error.message };
        return { address, kind: token === announcement?.token ? 'self' : 'empty' };
      }
    };
    const now = (): number => runtime.clock.monotonicMs();
    const limited = new LimitedLogger(logger, now, LOG_PERIOD_MS);
    const startMs = now();
    let before: Verdict['kind'] | undefined;
    const seen = new Set<string>();
    for (let round = 0; ; round++) {
      // One name may have the addresses of all controllers, and the first may be this node's own.
      const candidates = await Promise.all(addresses.map(each => candidatesOf(runtime.network, each)));
      const peers = await Promise.all(candidates.flat().map(stateOf));
      for (const { kind, address } of peers) if (kind !== 'silent') seen.add(address);
      const hasHistory = acceptsAnyHistory && peers.some(({ kind }) => kind === 'used');
      const verdict = verdictOf(peers) ?? (hasHistory ? 'known' : undefined);
      // One of the others may be about to begin the quorum alone.
      const isLeftOut =
        verdict === 'new-quorum' && !hasFirstVoters && !peers.some(each => each.kind === 'self');
      const kind = isLeftOut ? undefined : verdict;
      // A new leader answers from an old snapshot for a moment, so its word must hold twice.
      if (kind !== undefined && (kind !== 'newcomer' || before === kind || limitMs === 0))
        return { kind, peers };
      if (
        kind === undefined &&
        now() - startMs >= (peers.every(({ address }) => seen.has(address)) ? limitIfAllSeenMs : limitMs)
      )
        return { kind: 'undecided', peers };
      before = kind;
      if (kind === undefined && now() - startMs >= QUIET_MS) {
        limited.warn(
          'survey',
          'the storage is empty, and is formatted only when the other controllers show whether this node is new',
          {
            waitsFor: isLeftOut
              ? ['all of them are new, and none begins the quorum']
              : peers.flatMap(whyUndecided),
            advice,
          },
        );
      }
      await sleep(runtime.timers, PAUSE.delayMs(round));
    }
  } finally {
    client?.close();
    tls.close();
    await announcement?.close();
  }
}

export function whyUndecided(peer: PeerState): string[] {
  if (peer.kind === 'silent')
    return [
      peer.problem.startsWith(peer.address)
        ? peer.problem
        : `${peer.address} does not answer: ${peer.problem}`,
    ];
  return peer.kind === 'used' ? [`${peer.address} has run before, and does not lead`] : [];
}

/** Rejects with `KafkaError` if no running controller answers. */
async function askController(
  client: NetworkClient,
  to: HostAndPort,
  nodeId: number,
): Promise<{ kind: 'unused' | 'used' | 'leader' | 'witness'; clusterId: string }> {
  const options = { timeoutMs: TIMEOUT_MS };
  // Only a Fetch tells the epoch of a controller that does not lead. Without a replica id, no leader counts it.
  const partitions = [{ partition: 0, currentLeaderEpoch: 0, fetchOffset: 0, lastFetchedEpoch: 0 }];
  const fetched = await client.send(
    to,
    FETCH,
    { maxWaitMs: 0, topics: [{ topic: METADATA_TOPIC, topicId: METADATA_TOPIC_ID, partitions }] },
    { ...options, minVersion: FETCH_MIN_VERSION },
  );
  const epoch = fetched.responses[0]?.partitions[0]?.currentLeader.leaderEpoch ?? -1;
  if (epoch < 0)
    throw new KafkaError(Errors.INVALID_REQUEST, `it tells no epoch (${errorName(fetched.errorCode)})`);
  const quorum = await client.send(
    to,
    DESCRIBE_QUORUM,
    { topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }] },
    options,
  );
  const {
    errorCode,
    clusterId,
    brokers: registered,
  } = await client.send(
    to,
    DESCRIBE_CLUSTER,
    { endpointType: CONTROLLER_ENDPOINTS },
    { ...options, minVersion: 1 },
  );
  if (epoch === 0) return { kind: 'unused', clusterId };
  const led = quorum.topics[0]?.partitions.find(
    each => each.errorCode === Errors.NONE && each.highWatermark > 0,
  );
  const hasFetched = led?.currentVoters.some(each => each.replicaId === nodeId && each.logEndOffset > 0);
  if (hasFetched || registered.some(each => each.brokerId === nodeId)) return { kind: 'witness', clusterId };
  if (led === undefined) return { kind: 'used', clusterId };
  if (errorCode === Errors.UNSUPPORTED_VERSION) return { kind: 'witness', clusterId };
  if (errorCode !== Errors.NONE)
    throw new KafkaError(errorCode, `it lists no controllers (${errorName(errorCode)})`);
  return { kind: registered.some(each => each.brokerId === led.leaderId) ? 'leader' : 'used', clusterId };
}
