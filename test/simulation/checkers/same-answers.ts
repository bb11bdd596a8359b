import type { Offset } from '../../../src/common/base/int64.ts';
import { type Checker, Findings } from './checker.ts';
import { CHANGELOG_TOPIC, COMPACTED_TOPIC } from './compaction.ts';
import type { BatchAtRest, ReplicaAtRest } from './final-state.ts';

/**
 * R14: at rest, a client that reads a compacted partition with `read_committed` gets the same last value of each key from
 * every member of the ISR, and is stopped by the same open transactions. Not checked where records may be lost: a replica
 * may have been compacted for the sake of records that are gone.
 */
export const checkSameAnswers: Checker = (_history, end, { lossAllowed, uncleanElections, atRest }) => {
  const findings = new Findings();
  if (lossAllowed || uncleanElections || !atRest) return [];
  for (const { partition, name, isr } of end.partitions) {
    if (![COMPACTED_TOPIC, CHANGELOG_TOPIC].some(topic => name.startsWith(`${topic}-`))) continue;
    const [first, ...others] = end.replicas
      .filter(
        replica =>
          replica.partition === partition && isr.includes(replica.node) && end.up.includes(replica.node),
      )
      .map(replica => ({ node: replica.node, answers: answersOf(replica) }));
    for (const other of others) {
      for (const question of new Set([...first!.answers.keys(), ...other.answers.keys()])) {
        const [one, another] = [first!, other].map(({ answers }) => answers.get(question) ?? 'absent');
        if (one === another) continue;
        const text = `${question} is ${one} on node ${first!.node}, and ${another} on node ${other.node}`;
        findings.add('R14', end.atMs, `${name}: ${text}`);
      }
    }
  }
  return findings.violations;
};

/** The last committed value of each key that is not deleted, and the producers with an open transaction. */
function answersOf({ batches }: ReplicaAtRest): Map<string, string> {
  const open = new Map<string, BatchAtRest[]>();
  const last = new Map<string, { offset: Offset; value: string }>();
  const commit = ({ keys = [], values, offsets }: BatchAtRest): void => {
    for (const [index, key] of keys.entries()) {
      const offset = offsets[index]!;
      if (offset > (last.get(key)?.offset ?? -1)) last.set(key, { offset, value: values[index]! });
    }
  };
  for (const batch of batches) {
    const producer = String(batch.producerId);
    if (batch.marker !== undefined) {
      if (batch.marker.isCommit) open.get(producer)?.forEach(commit);
      open.delete(producer);
    } else if (!batch.isTransactional) commit(batch);
    else if (!batch.isControl) open.set(producer, [...(open.get(producer) ?? []), batch]);
  }
  const answers = new Map<string, string>();
  for (const [key, { offset, value }] of last)
    if (value !== '') answers.set(`key ${key}`, `'${value}' at ${offset}`);
  for (const producer of open.keys()) answers.set(`a transaction of producer ${producer}`, 'open');
  return answers;
}
