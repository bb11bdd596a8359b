import { join } from 'node:path';
import type { MetadataImage } from '../../../broker/metadata/image/metadata-image.ts';
import { METADATA_DIRECTORY } from '../../../broker/quorum/metadata-log-names.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { isSystemError } from '../../../common/runtime/system-error.ts';
import type { NodeContext } from '../node-context.ts';
import { readMetadataCopy, replay } from '../recovery/metadata-copy.ts';
import type { SupervisedNode } from '../supervised-node.ts';

/** The metadata on a node's own disk, which needs no answer of the node; `undefined` if it is unreadable. */
export function ownMetadata({ runtime }: NodeContext, { config }: SupervisedNode): MetadataImage | undefined {
  try {
    return replay(readMetadataCopy(runtime.disk, join(config.metadataLogDir, METADATA_DIRECTORY))).image;
  } catch (error) {
    if (error instanceof ToolError || isSystemError(error)) return undefined;
    throw error;
  }
}
