import type { KafkaRaftServer } from '../../src/broker/server/wiring/kafka-raft-server.ts';

/** What runs in the process of a node. */
export type NodeServer = KafkaRaftServer;
