import { ToolError } from '../../../common/base/tool-error.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import { attempt } from '../install/installation.ts';
import type { NodeContext } from '../node-context.ts';
import type { SupervisedNode } from '../supervised-node.ts';

const START_MB = 10;

/** A node keeps running on a full disk, and cannot start there. Throws {@link ToolError} before such a restart. */
export function requireRoomToStart({ runtime }: NodeContext, nodes: readonly SupervisedNode[]): void {
  // A node starts without a log directory that is missing or dead.
  const full = nodes
    .flatMap(({ config }) => directoriesOf(config))
    .find(path => attempt(() => runtime.disk.spaceSync(path).usableBytes < START_MB * 1e6));
  if (full === undefined) return;
  throw new ToolError(
    `the disk of ${full} is full, and the node would not start again, so nothing was stopped. Free ${START_MB} MB ` +
      "there without removing the node's files, and run this again",
  );
}
