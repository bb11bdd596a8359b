import type { HostAndPort, NetworkClient } from '../../common/client/connection/network-client.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { PartDemand } from '../../common/config/topic/topic-config.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';

export const PARTS = ['key', 'value'] as const;
export type Part = (typeof PARTS)[number];

/** A topic that demands valid records. A change of its keys makes a new object. */
export interface CheckedTopic extends Readonly<Record<Part, PartDemand | undefined>> {
  readonly name: string;
  /** The batches that were refused for good, and those that got a retriable error. */
  readonly counts: { refused: number; unchecked: number };
}

/** The records of a Produce request for one partition. */
export interface ProducedBatch {
  readonly topic: CheckedTopic;
  readonly records: Buffer;
}

/** The parts of a broker that the checks use. */
export interface CheckingBroker {
  readonly runtime: Runtime;
  readonly logger: Logger;
  metadata(): MetadataImage;
  /** The address of this broker's inter-broker listener. */
  ownAddress(): HostAndPort | undefined;
  /** Makes a client for the inter-broker listeners. */
  connect(): NetworkClient;
  hasSession(): boolean;
  /** `batch.decompressed.max.bytes`. */
  maxDecompressedBytes(): number;
}
