import type { Offset } from '../../../common/base/int64.ts';
import type { Damage } from '../damage/log-damage.ts';

/** The most bytes that one repair holds in memory. A longer range is repaired in parts. */
export const PATCH_BYTES_MAX = 32 * 1024 * 1024;

/** Verified batches that take the place of damaged bytes. */
export interface Patch {
  readonly damage: Damage;
  /** The batches replace the bytes from `damage.position` up to here. It is `damage.endPosition` if they mend all. */
  readonly endPosition: number;
  /** Likewise, the offset up to which the damage is mended. */
  readonly endOffset: Offset;
  readonly records: Buffer;
  /** The batches were compacted further than the damaged ones, or less far. */
  readonly isCompactedOtherwise: boolean;
  /** The name of the `CopySource`; `undefined` if the bytes held no record that the log still serves. */
  readonly source: string | undefined;
}

export function mendsAll({ damage, endPosition, endOffset }: Patch): boolean {
  return endPosition === damage.endPosition && endOffset === damage.endOffset;
}
