import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { PLEASE_REPORT } from '../../../common/base/please-report.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { MirrorNote, NoteLevel } from '../../../common/protocol/mirror-structs.ts';

/** A text may quote the source, which decides its length. */
const TEXT_MAX = 500;

export function note(level: NoteLevel, text: string, { topic = '', group = '' } = {}): MirrorNote {
  return { level, topic, group, text: text.slice(0, TEXT_MAX) };
}

/** The text of a failed step, which is tried again. A mirror must not end its broker, so a defect is only logged. */
export function reasonOf(error: unknown, logger: Logger): string {
  if (!(error instanceof KafkaError || error instanceof MalformedError)) {
    const fields = { error: String((error as Error)?.stack ?? error) };
    logger.error(`a step of a mirror has failed unexpectedly: ${PLEASE_REPORT}`, fields);
  }
  return String((error as Error)?.message ?? error).slice(0, TEXT_MAX);
}
