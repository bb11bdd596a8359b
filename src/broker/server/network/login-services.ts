import type { Logger } from '../../../common/base/logger.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { SecurityModules } from '../../access/modules/security-modules.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';

/** The parts of a node that a listener needs to log clients in. */
export interface LoginServices {
  readonly runtime: Runtime;
  readonly logger: Logger;
  /** The configuration, including the changes made while the cluster runs. It can differ from call to call. */
  readonly config: KafkaConfig;
  /** The cluster id from `meta.properties`: any text, and usually a UUID. */
  readonly clusterId: Uuid;
  /** The latest committed metadata image of this node. It can differ from call to call, so call it once per request. */
  metadata(): MetadataImage;
  /** Undefined if the node has no module for logins or rights. */
  readonly modules?: SecurityModules | undefined;
}
