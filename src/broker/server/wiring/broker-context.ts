import type { Logger } from '../../../common/base/logger.ts';
import type { NetworkClient } from '../../../common/client/connection/network-client.ts';
import { interBrokerClient } from '../../../common/client/connection/inter-broker-client.ts';
import { DynamicBrokerConfig } from '../../../common/config/dynamic/dynamic-broker-config.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { brokerEndPoint } from '../../replication/replication-options.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { BrokerLifecycleManager } from '../../membership/broker-lifecycle-manager.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { LeaderChannel, type OpenLeaderChannel } from '../../channels/leader/leader-channel.ts';
import type { NodeIdentity } from '../../membership/node-identity.ts';
import type { SocketServer } from '../network/socket-server.ts';
import type { TlsStores } from '../network/tls-stores.ts';

/**
 * Accept answers to Fetch of any size, because a leader returns the first batch whole even if it is larger than
 * requested.
 */
export const FETCH_FRAME_MAX_BYTES = 0x7fff_ffff;
/** The default size limit for the answers of other brokers. Most have a few bytes per partition. */
const FRAME_MAX_BYTES = 0x400_0000;

/** The parts of a broker that exist once its logs are loaded. */
export interface LoadedBroker {
  readonly services: BrokerServices;
  readonly lifecycle: BrokerLifecycleManager;
  readonly socketServer: SocketServer;
}

/** The configuration, the metadata and the connections from which the parts of a broker are made. */
export type BrokerContext = ReturnType<typeof createBrokerContext>;

interface BrokerBasis {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly identity: NodeIdentity;
  /** The configuration from the broker's properties file. */
  readonly staticConfig: KafkaConfig;
  /** The image is empty until the node has read its metadata log. */
  readonly metadata: () => MetadataImage;
  /** The parts refer to each other through this function, so their constructors must not call it. */
  readonly parts: () => LoadedBroker;
}

export function createBrokerContext(basis: BrokerBasis, stores: TlsStores) {
  const { runtime, logger, staticConfig, metadata } = basis;
  const { nodeId, clusterId } = basis.identity;
  const listenerName = staticConfig.interBrokerListenerName;
  const requestTimeoutMs = staticConfig.int('request.timeout.ms');
  const dynamicConfig = new DynamicBrokerConfig(staticConfig);
  const connect = (purpose: string, maxFrameBytes = FRAME_MAX_BYTES): NetworkClient =>
    interBrokerClient(runtime, logger, staticConfig, {
      purpose,
      clusterId,
      maxFrameBytes,
      tls: stores.client(listenerName),
    });
  const openLeaderChannel: OpenLeaderChannel = (purpose, limits) => {
    const client = connect(purpose, limits?.maxFrameBytes);
    const timeoutMs = limits?.timeoutMs ?? requestTimeoutMs;
    return new LeaderChannel({ nodeId, timers: runtime.timers, metadata, listenerName, timeoutMs, client });
  };
  return {
    ...basis,
    nodeId,
    requestTimeoutMs,
    dynamicConfig,
    config: () => dynamicConfig.current,
    topicConfig: (topic: string) => dynamicConfig.logConfig(metadata().configs.topic(topic)),
    brokerEpoch: () => basis.parts().lifecycle.brokerEpoch,
    hasSession: () => basis.parts().lifecycle.hasSession,
    /** The address of a broker's inter-broker listener. */
    addressOf: (brokerId: number) => brokerEndPoint(metadata(), brokerId, listenerName),
    /** Makes a client for the inter-broker listeners. The caller closes it. */
    connect,
    openLeaderChannel,
  };
}
