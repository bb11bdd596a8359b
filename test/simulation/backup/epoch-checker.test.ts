import { expect, test } from 'vitest';
import { formatEpochs } from '../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { MemoryDisk } from '../../support/runtime/memory-disk.ts';
import type { ClusterNode } from '../sim-node.ts';
import { checkEpochs } from './epoch-checker.ts';

test.each([
  [3, []],
  [5, ['restore-epoch']],
])('a batch of epoch 3 under a checkpoint with epoch %i gives %j', (epoch, found) => {
  const builder = new RecordBatchBuilder({ partitionLeaderEpoch: 3 });
  builder.append({ timestamp: 0, key: null, value: null });
  const disk = new MemoryDisk();
  disk.makeDirectorySync('/t-0');
  disk.replaceFileSync('/t-0/00000000000000000000.log', builder.build());
  disk.replaceFileSync('/t-0/leader-epoch-checkpoint', formatEpochs([{ epoch, startOffset: 0 }]));
  const node = { disk, process: { name: 'B/1' } } as unknown as ClusterNode;
  expect([...checkEpochs(node)].map(({ invariant }) => invariant)).toEqual(found);
});
