import { posix } from 'node:path';
import { parseEpochs } from '../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { LEADER_EPOCH_CHECKPOINT, LOG_SUFFIX } from '../../../src/broker/log/format/log-file-names.ts';
import { METADATA_DIRECTORY } from '../../../src/broker/quorum/metadata-log-names.ts';
import { epochAt } from '../../../src/broker/tiered/lineage.ts';
import { batchesIn } from '../disk-batches.ts';
import type { ClusterNode } from '../sim-node.ts';
import type { Violation } from '../simulation-types.ts';

/** Each batch that a restore has written to a node has the leader epoch that the checkpoint gives its offset. */
export function* checkEpochs({ disk, process }: ClusterNode): Iterable<Violation> {
  const paths = new Set(disk.paths());
  for (const path of paths) {
    if (!path.endsWith(LOG_SUFFIX) || path.includes(METADATA_DIRECTORY)) continue;
    const checkpoint = posix.join(posix.dirname(path), LEADER_EPOCH_CHECKPOINT);
    const epochs = paths.has(checkpoint) ? parseEpochs(disk.contentOf(checkpoint), checkpoint) : [];
    const wrong = batchesIn(disk, path).find(
      each => each.partitionLeaderEpoch !== epochAt(epochs, each.lastOffset),
    );
    if (wrong === undefined) continue;
    yield {
      invariant: 'restore-epoch',
      message:
        `${process.name}: the batch at offset ${wrong.baseOffset} of ${path} has the leader epoch ` +
        `${wrong.partitionLeaderEpoch}, but the checkpoint has ${JSON.stringify(epochs)}`,
    };
  }
}
