import { expect, test } from 'vitest';
import {
  type Action,
  decide,
  INPUTS,
  type Situation,
  STARTUP_RULES,
} from '../../../../../src/broker/log/recovery/startup-rules.ts';

const ALL = Object.entries<readonly unknown[]>(INPUTS).reduce<object[]>(
  (situations, [input, values]) =>
    situations.flatMap(each => values.map(value => ({ ...each, [input]: value }))),
  [{}],
) as Situation[];

/** The five rules of RECOVERY.md, written without the table. */
function expected(situation: Situation): Action {
  const { finding, isSynced, isUnconfirmed, role, copies, mayRepair, policy, hasManifest } = situation;
  const isHole =
    finding === 'gap'
      ? hasManifest && policy === 'plain'
      : /^(badEnd|badRange|shortOfRoll|strayBytes)$/.test(finding);
  if (isHole && isUnconfirmed && role !== 'metadata') return 'discard';
  if (role === 'future' && !isSynced && /^(badEnd|badRange|shortOfRoll)$/.test(finding)) return 'discard';
  const canAsk = role === 'replica' && copies !== 'none';
  const unsynced = canAsk && mayRepair ? 'askCopies' : 'truncate';
  const unlessMetadata = (action: Action): Action => (role === 'metadata' ? 'truncate' : action);
  switch (finding) {
    case 'badEnd':
      return unlessMetadata(isSynced ? 'repair' : 'truncate');
    case 'badRange':
      return unlessMetadata(isSynced ? 'repair' : unsynced);
    case 'strayBytes':
      return unlessMetadata('repair');
    case 'shortOfRoll':
      return unlessMetadata(isSynced ? 'adopt' : unsynced);
    case 'gap':
      return unlessMetadata(canAsk && !isSynced && hasManifest && policy === 'plain' ? 'repair' : 'adopt');
    case 'shortOfManifest':
      return copies === 'none' ? 'skip' : 'repair';
    case 'noNewest':
      return canAsk && copies !== 'replicas' ? 'repair' : 'endEarlier';
    case 'noOldest':
      return canAsk && copies !== 'tier' && policy === 'compact' ? 'repair' : 'startLater';
    case 'overlap':
      return 'setAside';
    case 'unlisted':
      return 'recompact';
  }
}

const leadingTo = (action: Action): Situation[] => ALL.filter(each => decide(each) === action);

test('each of the 5,760 situations gets the action of its rule', () => {
  expect(ALL).toHaveLength(5_760);
  expect(ALL.filter(each => decide(each) !== expected(each))).toEqual([]);
});

test('each row of the table decides some situation', () => {
  const firstRow = (situation: Situation): number =>
    STARTUP_RULES.findIndex(([, when]) =>
      Object.entries<readonly unknown[]>(when).every(([input, values]) =>
        values.includes(situation[input as keyof Situation]),
      ),
    );
  expect([...new Set(ALL.map(firstRow))].sort((a, b) => a - b)).toEqual([...STARTUP_RULES.keys()]);
});

test('no synced byte of a partition is truncated', () => {
  expect(leadingTo('truncate').filter(({ isSynced, role }) => isSynced && role !== 'metadata')).toEqual([]);
});

test('valid batches are truncated only if no copy can be asked', () => {
  const asked = leadingTo('truncate').filter(
    ({ role, copies, mayRepair }) => role === 'replica' && copies !== 'none' && mayRepair,
  );
  expect(new Set(asked.map(({ finding }) => finding))).toEqual(new Set(['badEnd']));
});

test('a replica is held only while a repair can end its wait', () => {
  for (const each of leadingTo('askCopies')) {
    expect(each).toMatchObject({ role: 'replica', mayRepair: true, isSynced: false });
    expect(each.copies).not.toBe('none');
  }
});

test('a gap of a partition that may be compacted, or that Apache Kafka has written, is served', () => {
  const gaps = ALL.filter(
    ({ finding, role, policy, hasManifest }) =>
      finding === 'gap' && role !== 'metadata' && (policy !== 'plain' || !hasManifest),
  );
  expect(new Set(gaps.map(decide))).toEqual(new Set(['adopt']));
});
