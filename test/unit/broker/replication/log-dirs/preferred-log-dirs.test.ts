import { expect, test } from 'vitest';
import {
  PREFERRED_LOG_DIRS_MAX,
  PreferredLogDirs,
} from '../../../../../src/broker/replication/log-dirs/preferred-log-dirs.ts';

const of = (partition: number) => ({ topic: 't', partition });

test('the last wish for a replica counts, once', () => {
  const preferred = new PreferredLogDirs();
  preferred.remember(of(0), '/a');
  preferred.remember(of(0), '/b');
  expect([preferred.take(of(0)), preferred.take(of(0))]).toEqual(['/b', undefined]);
});

test('above the limit the wish that was not repeated for longest is forgotten', () => {
  const preferred = new PreferredLogDirs();
  for (let index = 0; index < PREFERRED_LOG_DIRS_MAX; index++) preferred.remember(of(index), '/a');
  preferred.remember(of(0), '/b');
  preferred.remember(of(PREFERRED_LOG_DIRS_MAX), '/a');
  expect([0, 1, 2].map(index => preferred.take(of(index)))).toEqual(['/b', undefined, '/a']);
});
