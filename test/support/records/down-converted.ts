import { downConvert } from '../../../src/common/record/down-convert.ts';
import type { LegacyMagic } from '../../../src/common/record/message-set.ts';

/** Runs all steps of {@link downConvert}. */
export function downConverted(
  records: Buffer,
  magic: LegacyMagic,
  firstOffset: number,
  maxBytes = Infinity,
): Buffer {
  const steps = downConvert([records], magic, firstOffset, maxBytes);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}
