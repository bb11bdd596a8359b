import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { PartitionRegistration } from '../../metadata/image/partition-registration.ts';

/** A reassignment in progress. `replicas` lists the targets in order, then the replicas to be removed. */
export interface Reassignment {
  readonly replicas: readonly number[];
  readonly adding: readonly number[];
  readonly removing: readonly number[];
}

/**
 * Plans the move from the current replicas to `target`, which has no duplicates. It replaces a reassignment in
 * progress, but added replicas are still relative to the original ones, so a cancellation restores the originals. A
 * replica that only the replaced reassignment wanted is dropped at once, unless it is in sync.
 */
export function reassignmentTo(partition: PartitionRegistration, target: readonly number[]): Reassignment {
  const { replicas, addingReplicas, isr, elr } = partition;
  const isOriginal = (id: number): boolean => replicas.includes(id) && !addingReplicas.includes(id);
  const ascending = (a: number, b: number): number => a - b;
  const removing = replicas
    .filter(id => !target.includes(id) && (isOriginal(id) || isr.includes(id) || elr.includes(id)))
    .sort(ascending);
  const adding = target.filter(id => !isOriginal(id)).sort(ascending);
  return { replicas: [...target, ...removing], adding, removing };
}

/**
 * The partition after its reassignment; `undefined` if there is none or it must wait. It waits until all added replicas
 * are in the ISR. A target that was already a replica and is down does not block it, unless the replication factor
 * shrinks: then all targets must be in the ISR.
 */
export function completedReassignment(
  state: Reassignment & { readonly isr: readonly number[] },
): { readonly replicas: readonly number[]; readonly isr: readonly number[] } | undefined {
  const { replicas, adding, removing } = state;
  if (adding.length === 0 && removing.length === 0) return undefined;
  const stays = (id: number): boolean => !removing.includes(id);
  const targets = replicas.filter(stays);
  const isr = state.isr.filter(stays);
  const awaited = adding.length < removing.length ? targets : adding;
  if (isr.length === 0 || !awaited.every(id => isr.includes(id))) return undefined;
  return { replicas: targets, isr };
}

/**
 * The partition without the replicas that its reassignment was adding. `unclean` is true if no original replica is in
 * sync; the first one then becomes the ISR. Throws INVALID_REPLICA_ASSIGNMENT if no original replica is left.
 */
export function revertedReassignment(partition: PartitionRegistration): {
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly unclean: boolean;
} {
  const stays = (id: number): boolean => !partition.addingReplicas.includes(id);
  const replicas = partition.replicas.filter(stays);
  const isr = partition.isr.filter(stays);
  if (isr.length > 0) return { replicas, isr, unclean: false };
  const [first] = replicas;
  if (first === undefined) {
    const text = 'the reassignment cannot be cancelled: it was adding all of the replicas';
    throw new KafkaError(Errors.INVALID_REPLICA_ASSIGNMENT, text);
  }
  return { replicas, isr: [first], unclean: true };
}
