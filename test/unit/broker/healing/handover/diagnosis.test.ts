import { describe, expect, test } from 'vitest';
import { concerns, diagnose } from '../../../../../src/broker/healing/handover/diagnosis.ts';
import { DirectoryId } from '../../../../../src/broker/metadata/directory-id.ts';
import type { BrokerRegistration } from '../../../../../src/broker/metadata/image/broker-registration.ts';
import { ClusterImage } from '../../../../../src/broker/metadata/image/cluster-image.ts';
import { PersistentMap } from '../../../../../src/common/base/collections/persistent-map.ts';
import { Condition, type HealthReport } from '../../../../../src/common/protocol/broker-health.ts';

const { DOUBTFUL, FAILING, HEALTHY } = Condition;

interface Options {
  readonly busy?: number;
  readonly fenced?: number;
}

/** `links`: `1>2` is a failing link from broker 1 to broker 2, `1?2` a doubtful one, and `1~2` one with late answers. */
function conditions(brokers: number, links: string, { busy, fenced }: Options = {}): Record<number, number> {
  const ids = Array.from({ length: brokers }, (_, index) => index + 1);
  const registrations = ids.map(id => [id, { id, fenced: id === fenced } as BrokerRegistration] as const);
  const cluster = new ClusterImage(PersistentMap.from(registrations), PersistentMap.empty());
  const reportOf = (id: number): HealthReport => ({
    sequence: 0,
    isBusy: id === busy,
    links: links
      .split(' ')
      .filter(([from]) => Number(from) === id)
      .map(([, kind, to]) => ({
        brokerId: Number(to),
        silence: kind === '>' ? FAILING : kind === '?' ? DOUBTFUL : HEALTHY,
        delay: kind === '~' ? FAILING : HEALTHY,
      })),
    directories: [],
    unfitReplicas: [],
  });
  const findings = diagnose(cluster, new Map(ids.map(id => [id, reportOf(id)])));
  return Object.fromEntries(
    Array.from(findings, ([id, all]) => [id, Math.max(...all.map(({ condition }) => condition))]),
  );
}

describe('the blame for bad links', () => {
  test.each([
    ['a broker that reaches nobody', 3, '1>2 1>3', { 1: FAILING }],
    ['that broker alone, also before its second link is failing', 3, '1>2 1?3', { 1: DOUBTFUL }],
    ['a broker that nobody reaches', 3, '2>1 3>1', { 1: FAILING }],
    [
      'two such brokers, and not the third, which reaches nobody',
      3,
      '3>1 3>2 1>2 2>1',
      { 1: FAILING, 2: FAILING },
    ],
    ['both ends of one link', 4, '1~2 2~1', { 1: FAILING, 2: FAILING }],
    ['the target, if there are only two brokers', 2, '1>2', { 2: FAILING }],
    ['the smaller side of a split', 4, '1>2 1>3 1>4 2>1 3>1 4>1', { 1: FAILING }],
  ])('goes to %s', (_, brokers, links, expected) => {
    expect(conditions(brokers, links)).toEqual(expected);
  });

  test('does not go to a busy broker for late answers, but for none', () => {
    expect(conditions(3, '2~1 3~1', { busy: 1 })).toEqual({});
    expect(conditions(3, '2>1 3>1', { busy: 1 })).toEqual({ 1: FAILING });
  });

  test('leaves out links to brokers that are fenced or unknown', () => {
    expect(conditions(3, '1>3 1>9', { fenced: 3 })).toEqual({});
  });
});

test('a bad disk concerns the replicas on it, and those whose directory is not known', () => {
  const finding = { condition: FAILING, reason: '', directory: 'first' };
  const directories = ['first', 'second', DirectoryId.UNASSIGNED];
  expect(directories.map(directory => concerns(finding, directory))).toEqual([true, false, true]);
});
