import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Hold } from '../../log/state/holds.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { readOnlyText } from '../../metadata/mirrors.ts';

/** Whether only a mirror may change the log. */
export function isMirrored({ config }: UnifiedLog): boolean {
  return config.mirrorState !== '';
}

/** Throws `code` if the log is mirrored. */
export function refuseIfMirrored(log: UnifiedLog, code: number = Errors.POLICY_VIOLATION): void {
  if (isMirrored(log)) throw new KafkaError(code, readOnlyText(log.config.mirrorState));
}

/** Segments end elsewhere than at the source, so retention could delete records that a group has yet to read there. */
export const MIRROR_HOLD: Hold<UnifiedLog> = {
  stops: ['retention'],
  reason:
    'The topic is mirrored. Its records go when the source deletes them, or after odradek mirror promote.',
  from: log => (isMirrored(log) ? log.logStartOffset : undefined),
};
