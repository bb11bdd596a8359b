import { expect, test } from 'vitest';
import type { SurveyedNode } from '../../../../../src/programs/diagnosis/migration/migration-survey.ts';
import { mayLackStrays } from '../../../../../src/programs/diagnosis/migration/way-back.ts';

const LEVELS = { '3.5': 11, '3.6': 14, '3.7': 15 } as const;

const running = (...versions: string[]): SurveyedNode[] =>
  versions.map((version, id) => ({
    id,
    address: null,
    software: { product: 'apache-kafka', version },
    broker: 'running',
    controller: null,
  }));

test('Apache Kafka may lack stray directories unless the feature level or its nodes show 3.7', () => {
  expect(mayLackStrays(LEVELS['3.6'], [])).toBe(true);
  expect(mayLackStrays(LEVELS['3.7'], [])).toBe(false);
  expect(mayLackStrays(LEVELS['3.5'], running('3.9', 'after 4.4'))).toBe(false);
  expect(mayLackStrays(LEVELS['3.5'], running('3.9', '3.6'))).toBe(true);
});
