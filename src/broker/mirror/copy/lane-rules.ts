/*
 * Decides whether a partition is fetched with those that are in step, or with those that catch up. The source tells
 * only offsets, so the size of a backlog is found by a trial: a fetch with a small limit for the partition.
 *
 *   in step ── behind ──► on trial ── behind, although it was served ──► catching up
 *    ▲   ▲                   │                                                │
 *    │   └──── complete ─────┘                                                │
 *    └──────── complete, beside a backlog or for some seconds ────────────────┘
 */

export type Standing = 'in step' | 'on trial' | 'catching up';

/** The limit of a partition on trial. A hundred backlogs then delay the partitions in step by 3 MB, once. */
export const TRIAL_BYTES = 32 * 1024;
/** A load that needs further connections keeps them over its pauses. */
const SETTLED_MS = 5_000;

/** The result of one answer for a partition. */
export interface Turn {
  /** The source has shown records beyond those that the copy has. */
  readonly isBehind: boolean;
  /** The answer had records of the partition, or room for them. */
  readonly wasServed: boolean;
  /** For how long no partition of the same loop has been behind; 0 if one is now. */
  readonly calmMs: number;
}

export function standingAfter(standing: Standing, { isBehind, wasServed, calmMs }: Turn): Standing {
  if (standing === 'catching up') {
    const leaves = !isBehind && (calmMs === 0 || calmMs >= SETTLED_MS);
    return leaves ? 'in step' : standing;
  }
  if (!isBehind) return 'in step';
  return standing === 'on trial' && wasServed ? 'catching up' : 'on trial';
}
