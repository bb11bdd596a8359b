import type { Logger } from '../../../common/base/logger.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  UPDATE_MIRROR,
  type UpdateMirrorRequest,
} from '../../../common/protocol/messages/30010-update-mirror.ts';
import type { MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import type { Input } from '../../../common/protocol/schema.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { BrokerToControllerChannel } from '../../channels/controller/broker-to-controller-channel.ts';
import type { OpenLeaderChannel } from '../../channels/leader/leader-channel.ts';
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { Mirror } from '../../metadata/mirrors.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';

const UPDATE_TIMEOUT_MS = 15_000;

/** The coordinator reads all settings and ACLs once in this many intervals. */
export const ROUNDS_PER_SETTINGS = 6;

/** The parts of a broker that mirrors use. */
export interface MirrorBroker {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly nodeId: number;
  readonly clusterId: string;
  readonly config: () => KafkaConfig;
  readonly metadata: () => MetadataImage;
  readonly replicaManager: ReplicaManager;
  readonly groupCoordinator: GroupCoordinator;
  readonly controllerChannel: BrokerToControllerChannel;
  readonly openLeaderChannel: OpenLeaderChannel;
  readonly createTopics: (names: readonly string[]) => void;
}

/** Has the controller store `changes`, and returns what it has refused. Rejects with `KafkaError`. */
export async function updateMirror(
  { runtime, controllerChannel }: MirrorBroker,
  { name, id }: Mirror,
  changes: Input<typeof UpdateMirrorRequest>,
): Promise<readonly MirrorNote[]> {
  const body = { name, mirrorId: id, timeMs: runtime.clock.wallMs(), ...changes };
  const answer = await controllerChannel.send(UPDATE_MIRROR, body, { timeoutMs: UPDATE_TIMEOUT_MS });
  if (answer.errorCode !== Errors.NONE)
    throw new KafkaError(answer.errorCode, answer.errorMessage ?? undefined);
  return answer.notes;
}
