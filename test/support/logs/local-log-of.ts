import type { LocalLog } from '../../../src/broker/log/local-log.ts';
import type { UnifiedLog } from '../../../src/broker/log/unified-log.ts';

/** The private part of a log, for a test that must stage or inspect a state that no interface of the log offers. */
export function localLogOf(log: UnifiedLog): LocalLog {
  return log['local'];
}
