import { describe, expect, it } from 'vitest';
import { Findings } from './checker.ts';
import { P } from './history-builder.ts';
import { KeptRecords, type LogLook, UNREACHED_LIMIT } from './kept-records.ts';

const [FIRST, SECOND, ACTIVE] = [{ baseOffset: 0 }, { baseOffset: 10 }, { baseOffset: 20 }];
const WHOLE: LogLook = {
  node: 1,
  partition: P,
  name: 'retained-0',
  logStartOffset: 0,
  life: 0,
  segments: [FIRST, SECOND, ACTIVE],
};
const EXPIRED = { ...WHOLE, logStartOffset: 10, segments: [SECOND, ACTIVE] };
const COMPACTED = { ...WHOLE, segments: [{ baseOffset: 0 }, ACTIVE] };

function check(after: LogLook, configs: Record<string, string>[], kept = new KeptRecords()): string[] {
  const findings = new Findings();
  kept.check(
    WHOLE,
    after,
    configs.map(config => new Map(Object.entries(config))),
    0,
    findings,
  );
  return findings.violations.map(({ invariant }) => invariant);
}

describe('no record goes that the committed configuration keeps', () => {
  it.each<Record<string, string>>([
    {},
    { 'retention.ms': '-1', 'retention.bytes': String(UNREACHED_LIMIT) },
    { 'retention.ms': '100', 'cleanup.policy': 'compact,compact' },
    { 'retention.bytes': '0', 'cleanup.policy': '' },
  ])('S9: a log start rises under %j', config => {
    expect(check(EXPIRED, [config])).toEqual(['S9']);
  });

  it('S10: a log is compacted without that policy', () => {
    expect(check(COMPACTED, [{ 'retention.ms': '100' }])).toEqual(['S10']);
  });

  it('passes what the configuration before or after the event allows', () => {
    expect(check(EXPIRED, [{ 'retention.ms': '100' }, {}])).toEqual([]);
    expect(check(EXPIRED, [{}, { 'retention.bytes': '0', 'cleanup.policy': 'compact,delete' }])).toEqual([]);
    expect(check(COMPACTED, [{ 'cleanup.policy': 'compact' }])).toEqual([]);
  });

  it('passes a follower that goes to the start of another replica, and no further', () => {
    const kept = new KeptRecords();
    kept.accept({ ...EXPIRED, node: 2 });
    expect(check(EXPIRED, [{}], kept)).toEqual([]);
    expect(check({ ...EXPIRED, logStartOffset: 11 }, [{}], kept)).toEqual(['S9']);
  });

  it('passes new segments and truncations', () => {
    expect(check({ ...WHOLE, segments: [...WHOLE.segments, { baseOffset: 30 }] }, [{}])).toEqual([]);
    expect(check({ ...WHOLE, life: 1, segments: [{ baseOffset: 0 }] }, [{}])).toEqual([]);
  });
});
