import { decodeMetadataRecord } from '../../../src/broker/metadata/records/metadata-record-serde.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { readReplica } from '../../support/logs/replicas.ts';
import type { ClusterNode } from '../../support/processes/cluster-process.ts';

/** The time from the signal that ends a broker until its next process serves, by the wall clock. */
export interface Absence {
  readonly id: number;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Each change between fenced and unfenced in a node's metadata log since the first absence, in words. */
export function fencingsIn(node: ClusterNode, absences: readonly Absence[]): string[] {
  const log = readReplica(node, '__cluster_metadata-0');
  if (log?.startOffset !== 0) throw new Error(`node ${node.id} does not have the whole metadata log`);
  const states = new Map<number, boolean>();
  const changes: string[] = [];
  for (const batch of batchesOf(log.bytes)) {
    for (const { value, timestamp } of batch.isControlBatch ? [] : batch.records()) {
      const state = stateIn(value!);
      if (state === undefined || states.get(state[0]) === state[1]) continue;
      states.set(...state);
      if (timestamp < absences[0]!.fromMs) continue;
      const [id, isFenced] = state;
      const isAbsent = absences.some(
        each => each.id === id && each.fromMs <= timestamp && timestamp <= each.toMs,
      );
      const when = isAbsent ? '' : ` while it ran, at ${new Date(Number(timestamp)).toISOString()}`;
      changes.push(`${id} ${isFenced ? 'fenced' : 'unfenced'}${when}`);
    }
  }
  return changes;
}

function stateIn(value: Buffer): [id: number, isFenced: boolean] | undefined {
  const { type, data } = decodeMetadataRecord(value);
  if (type === 'RegisterBrokerRecord') return [data.brokerId, data.fenced];
  if (type === 'BrokerRegistrationChangeRecord' && data.fenced !== 0) return [data.brokerId, data.fenced > 0];
  if (type === 'FenceBrokerRecord' || type === 'UnfenceBrokerRecord')
    return [data.id, type === 'FenceBrokerRecord'];
  return undefined;
}
