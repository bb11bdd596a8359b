import { join } from 'node:path';
import type { Logger } from '../../../common/base/logger.ts';
import { ZERO_UUID } from '../../../common/base/uuid.ts';
import { NetworkClient } from '../../../common/client/connection/network-client.ts';
import { SaslLogin } from '../../../common/client/connection/sasl-login.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import { logConfigOf } from '../../../common/config/topic/topic-config.ts';
import { LOCK_FILE } from '../../log/format/log-file-names.ts';
import { MetadataLoader } from '../../metadata/loader/metadata-loader.ts';
import { SnapshotGenerator } from '../../metadata/loader/snapshot-generator.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { FileQuorumStateStore } from '../../raft/storage/quorum-state-store.ts';
import { RaftDriver } from '../../raft/driver/raft-driver.ts';
import type { VoterEndpoint } from '../../raft/voter-set.ts';
import type { DiskLock, Runtime } from '../../../common/runtime/runtime.ts';
import { Authorizer } from '../../access/authorizer.ts';
import { BrokerToControllerChannel } from '../../channels/controller/broker-to-controller-channel.ts';
import { TopicHistory } from '../../quorum/topic-history.ts';
import { KafkaMetadataLog } from '../../quorum/kafka-metadata-log.ts';
import { KRaftVersionListener } from '../../quorum/kraft-version-listener.ts';
import {
  QUORUM_STATE_FILE,
  METADATA_DIRECTORY,
  RECOVERY_MARKER,
  RESTORE_MARKER,
} from '../../quorum/metadata-log-names.ts';
import type { QuorumAccess } from '../../quorum/quorum-access.ts';
import { RaftNetwork } from '../../quorum/raft-network.ts';
import { VoterPlace } from '../../quorum/voter-place.ts';
import type { SecurityModules } from '../../access/modules/security-modules.ts';
import type { TlsStores } from '../network/tls-stores.ts';
import type { NodeIdentity } from '../../membership/node-identity.ts';
import type { HealingRecorder } from '../../../common/base/healing.ts';
import { MemoryPublisher } from './memory-publisher.ts';

/** The longest time for which a leader of the quorum holds a Fetch if there are no new records. */
const RAFT_FETCH_MAX_WAIT_MS = 500;
/** The pause before another attempt to reach the active controller, if no new leader becomes known. */
const CHANNEL_BACKOFF_MS = 50;

export interface SharedServerOptions {
  /** The log directories that the broker has locked. */
  readonly directoriesLocked: readonly string[];
  readonly tls: TlsStores;
  readonly modules: SecurityModules | undefined;
  /** Called after a failure that the node cannot recover from. */
  readonly onFatal: (error: Error) => void;
  readonly healing: HealingRecorder;
}

/**
 * The parts that the broker and the controller of one process share: the node's identity, the metadata log with its
 * replica of the quorum, and the loader that builds metadata images. A node without a controller follows the quorum as
 * an observer, and also has a copy of the log.
 */
export class SharedServer {
  readonly identity: NodeIdentity;
  readonly network: RaftNetwork;
  readonly raft: RaftDriver;
  readonly loader: MetadataLoader;
  readonly kraftVersion = new KRaftVersionListener();
  /** Undefined if no authorizer is configured. */
  readonly authorizer: Authorizer | undefined;
  /**
   * The state of the quorum. If the active controller is in this process, its endpoint is a local address that needs no
   * name resolution.
   */
  readonly quorum: QuorumAccess;
  /** `undefined` on a node without a broker. */
  readonly topicHistory: TopicHistory | undefined;
  readonly tls: TlsStores;
  readonly modules: SecurityModules | undefined;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly config: KafkaConfig;
  /** Whether the metadata log of this node has never had any records. */
  readonly hasEmptyLog: boolean;
  /** Set if this controller must be confirmed before it acts as a voter (M13). */
  readonly unconfirmedPlace: VoterPlace | undefined;
  private readonly lock: DiskLock | undefined;
  private ownAddress: HostAndPort | undefined;
  private phase: 'open' | 'running' | 'stopped' = 'open';

  /**
   * Opens the metadata log. Throws `LockedError` and disk errors.
   */
  constructor(
    runtime: Runtime,
    logger: Logger,
    config: KafkaConfig,
    identity: NodeIdentity,
    { directoriesLocked, tls, modules, healing, onFatal }: SharedServerOptions,
  ) {
    const { metadataLogDir } = config;
    this.runtime = runtime;
    this.logger = logger;
    this.config = config;
    this.identity = identity;
    this.tls = tls;
    this.modules = modules;
    this.lock = directoriesLocked.includes(metadataLogDir)
      ? undefined
      : runtime.disk.lockSync(join(metadataLogDir, LOCK_FILE));
    try {
      const log = openMetadataLog(runtime, logger, config, healing);
      this.hasEmptyLog = log.endOffset === 0;
      const isBrokerOnly = !config.processRoles.has('controller');
      const place = new VoterPlace(runtime.disk, logger, metadataLogDir, identity.place);
      this.unconfirmedPlace = isBrokerOnly || place.adopt() ? undefined : place;
      const directoryId = identity.directoryIds.get(metadataLogDir) ?? ZERO_UUID;
      this.network = new RaftNetwork(
        runtime,
        logger,
        config,
        { clusterId: identity.clusterId, directoryId },
        tls.client(config.controllerListenerNames[0]),
      );
      this.raft = new RaftDriver(
        runtime,
        logger,
        {
          self: { id: identity.nodeId, directoryId },
          isBrokerOnly,
          isUnconfirmed: this.unconfirmedPlace !== undefined,
          staticVoters: this.network.members.staticVoters,
          bootstrapIds: this.network.members.bootstrapIds,
          electionTimeoutMs: config.int('controller.quorum.election.timeout.ms'),
          electionBackoffMaxMs: config.int('controller.quorum.election.backoff.max.ms'),
          fetchTimeoutMs: config.int('controller.quorum.fetch.timeout.ms'),
          requestTimeoutMs: config.int('controller.quorum.request.timeout.ms'),
          retryBackoffMs: config.int('controller.quorum.retry.backoff.ms'),
          fetchMaxWaitMs: RAFT_FETCH_MAX_WAIT_MS,
          healing,
          onFatal,
        },
        {
          log,
          store: new FileQuorumStateStore(runtime.disk, join(log.directory, QUORUM_STATE_FILE)),
          transport: this.network,
        },
      );
    } catch (error) {
      this.lock?.release();
      throw error;
    }
    this.quorum = this.quorumFromHere();
    this.loader = new MetadataLoader(logger, this.raft);
    if (config.string('authorizer.class.name') !== '') {
      this.authorizer = new Authorizer(logger, config, modules?.decisions);
      // First, so that the other publishers act on metadata whose ACLs are in force.
      this.loader.addPublisher(this.authorizer);
    }
    if (config.processRoles.has('broker')) {
      this.topicHistory = new TopicHistory(runtime, logger, {
        directory: join(metadataLogDir, METADATA_DIRECTORY),
        isNew: this.hasEmptyLog,
        snapshotOffset: () => this.loader.snapshotOffset,
      });
      this.loader.addPublisher(this.topicHistory);
    }
    this.loader.addPublisher(new MemoryPublisher(runtime.memory, config.nodeId));
    const snapshots = new SnapshotGenerator(runtime, logger, this.raft, {
      maxBytesBetweenSnapshots: config.long('metadata.log.max.record.bytes.between.snapshots'),
      maxIntervalMs: config.long('metadata.log.max.snapshot.interval.ms'),
    });
    this.loader.addPublisher(snapshots);
    this.raft.watchCorruptSnapshot(() => snapshots.write());
  }

  /**
   * Joins the quorum. `endpoints`: the addresses at which other nodes reach the controller of this process;
   * `ownAddress`: the address at which the process itself does. A node without a controller has none.
   */
  async start(endpoints: readonly VoterEndpoint[], ownAddress: HostAndPort | undefined): Promise<void> {
    this.phase = 'running';
    this.ownAddress = ownAddress;
    this.network.attach(this.raft, endpoints);
    await this.raft.start();
    this.raft.register(this.kraftVersion);
    this.raft.register(this.loader);
  }

  /**
   * Creates a channel to the active controller with its own connections. `clientId` identifies it to the controller.
   */
  controllerChannel(clientId: string): BrokerToControllerChannel {
    const { runtime, logger, config } = this;
    const client = new NetworkClient(runtime, logger, {
      clientId,
      connectTimeoutMs: config.long('socket.connection.setup.timeout.ms'),
      maxFrameBytes: config.int('socket.request.max.bytes'),
      tls: this.tls.client(config.controllerListenerNames[0]),
      sasl: SaslLogin.at(runtime, logger, config, config.controllerListenerNames[0]),
    });
    return new BrokerToControllerChannel(runtime, logger, client, this.quorum, {
      retryBackoffMs: CHANNEL_BACKOFF_MS,
      // Several attempts fit into one session, so that a single lost answer does not end the session.
      attemptTimeoutMs: Math.ceil(config.int('broker.session.timeout.ms') / 3),
    });
  }

  /** Resigns as leader if necessary, and leaves the quorum. */
  async stop(): Promise<void> {
    if (this.phase === 'running') await this.raft.shutdown();
    this.phase = 'stopped';
    this.network.close();
    await this.topicHistory?.settled();
  }

  private quorumFromHere(): QuorumAccess {
    const { identity } = this;
    const { members } = this.network;
    return {
      leaderAndEpoch: () => members.leaderAndEpoch(),
      leaderEndpoint: () => {
        const { leaderId } = members.leaderAndEpoch();
        const own = this.ownAddress;
        if (leaderId === identity.nodeId && own !== undefined) return { id: leaderId, ...own };
        return members.leaderEndpoint();
      },
      voterEndpoints: () => members.voterEndpoints(),
      isMajorityUnreachable: () => members.isMajorityUnreachable(),
      onLeaderChange: listener => members.onLeaderChange(listener),
      status: () => members.status(),
    };
  }

  /** Releases the lock of the metadata log directory, after everything else has stopped. */
  releaseLock(): void {
    this.lock?.release();
  }
}

function openMetadataLog(
  runtime: Runtime,
  logger: Logger,
  config: KafkaConfig,
  healing: HealingRecorder,
): KafkaMetadataLog {
  if (runtime.disk.statSync(join(config.metadataLogDir, RECOVERY_MARKER)) !== undefined) {
    throw new KafkaError(
      Errors.KAFKA_STORAGE_ERROR,
      `'odradek quorum recover' was interrupted, so the metadata in ${config.metadataLogDir} is incomplete. Run the ` +
        'same command again, then start the node',
    );
  }
  if (runtime.disk.statSync(join(config.metadataLogDir, RESTORE_MARKER)) !== undefined) {
    throw new KafkaError(
      Errors.KAFKA_STORAGE_ERROR,
      `'odradek cluster restore' has not finished, so the data in ${config.metadataLogDir} is incomplete. Run the ` +
        'same command again, then start the node',
    );
  }
  return KafkaMetadataLog.open(runtime, logger, {
    healing,
    metadataLogDir: config.metadataLogDir,
    baseConfig: logConfigOf(config, new Map()),
    segmentBytes:
      config.optionalNumber('internal.metadata.log.segment.bytes') ??
      config.int('metadata.log.segment.bytes'),
    segmentMs: config.long('metadata.log.segment.ms'),
    retentionBytes: config.long('metadata.max.retention.bytes'),
    retentionMs: config.long('metadata.max.retention.ms'),
    isObserver: !config.processRoles.has('controller'),
  });
}
