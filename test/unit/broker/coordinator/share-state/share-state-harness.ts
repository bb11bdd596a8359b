import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type { ShareCoordinatorConfig } from '../../../../../src/broker/coordinator/share-state/share-coordinator-config.ts';
import {
  type ShareRecord,
  shareRecordSerde,
} from '../../../../../src/broker/coordinator/share-state/share-records.ts';
import type {
  SharePartitionResult,
  ShareStateApi,
  ShareStateResponse,
} from '../../../../../src/broker/coordinator/share-state/share-state-apis.ts';
import { ShareCoordinator } from '../../../../../src/broker/coordinator/share-coordinator.ts';
import type { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import { errorName } from '../../../../../src/common/protocol/errors.ts';
import { DEFAULT_SHARE_COORDINATOR_CONFIG } from '../../../../support/groups/coordinator-configs.ts';
import { broker, partition, topic } from '../../server/handlers/cluster-image.ts';
import { imageOf } from '../../server/handlers/handler-harness.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { MemoryPartitions } from '../memory-partition.ts';

export const TOPIC_ID = 'dHR0dHR0dHR0dHR0dHR0dA';

/** A topic `t` with partitions from 0 on. */
export function imageWith(partitions: number, leaderEpoch = 0): MetadataImage {
  const ids = Array.from({ length: partitions }, (_, id) => partition(TOPIC_ID, id, { leaderEpoch }));
  return imageOf(broker(1), ...(partitions === 0 ? [] : [topic('t', TOPIC_ID), ...ids]));
}

/** A share coordinator with one partition in memory and a clock that stands still. */
export class ShareHarness {
  readonly clock = new ManualRuntime();
  readonly partitions = new MemoryPartitions();
  readonly logger = new MemoryLogger();
  readonly config: ShareCoordinatorConfig;
  metadata = imageWith(3);
  coordinator: ShareCoordinator;
  private epoch = 0;

  constructor(config: Partial<ShareCoordinatorConfig> = {}) {
    this.config = { ...DEFAULT_SHARE_COORDINATOR_CONFIG, ...config };
    this.coordinator = this.make();
  }

  static async started(config: Partial<ShareCoordinatorConfig> = {}): Promise<ShareHarness> {
    const harness = new ShareHarness(config);
    await harness.elect();
    return harness;
  }

  private make(): ShareCoordinator {
    return new ShareCoordinator(this.clock, this.logger, {
      config: this.config,
      metadata: () => this.metadata,
      writer: this.partitions,
      reader: this.partitions,
      partitionCount: () => 1,
    });
  }

  async elect(): Promise<void> {
    const load = this.coordinator.onElection(0, ++this.epoch);
    await this.clock.settle();
    await load;
    await this.clock.settle();
  }

  /** The broker goes without a word, and another loads what it has written. */
  async failOver(): Promise<void> {
    this.coordinator.shutdown();
    this.coordinator = this.make();
    await this.elect();
  }

  /** The result for one partition of the topic, with the name of its error, or without one. */
  async ask(
    api: ShareStateApi,
    data: object = {},
    groupId = 'g',
  ): Promise<Partial<SharePartitionResult> & { readonly error?: string }> {
    const partitions = [{ partition: 0, ...data }];
    const request = { groupId, topics: [{ topicId: TOPIC_ID, partitions }] };
    const asking: Promise<ShareStateResponse> = this.coordinator[api](request as never);
    await this.clock.settle();
    const { errorCode, errorMessage: _, partition: __, ...state } = (await asking).results[0]!.partitions[0]!;
    return errorCode === 0 ? state : { error: errorName(errorCode) };
  }

  /** The records in the log. */
  records(): ShareRecord[] {
    return this.partitions.records().map(({ key, value }) => shareRecordSerde.deserialize(key, value)!);
  }
}
