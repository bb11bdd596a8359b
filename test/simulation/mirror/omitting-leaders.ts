import { CONSUMER } from '../../../src/broker/replication/fetch/fetch-params.ts';
import type { TargetRead } from '../../../src/broker/replication/fetch/fetch-target.ts';
import { ReplicaManager } from '../../../src/broker/replication/replica-manager.ts';
import { type Inner, patch } from '../../support/faults/patch.ts';

/**
 * Makes all leaders answer a consumer's fetch session as Odradek 0.2.0 does when the answer is full or the disk is
 * slow: a partition that gets none of its records is left out, although its high watermark has moved. Returns the
 * function that ends this.
 */
export function omitUnservedPartitions(): () => void {
  const isUnserved = ({ result }: TargetRead): boolean =>
    result.errorCode === 0 && !result.isAtEnd && !result.data?.sizeInBytes;
  return patch(
    ReplicaManager,
    'fetch',
    original =>
      function (this: Inner, params: Inner, context: Inner, onComplete: Inner) {
        const omits = params.replicaId === CONSUMER && !context.isFull;
        return original.call(this, params, context, (reads: TargetRead[]) =>
          onComplete(omits ? reads.filter(read => !isUnserved(read)) : reads),
        );
      },
  );
}
