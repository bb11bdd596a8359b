import type { AcceptedGrowth } from './growth.ts';

/** The counts that have grown by more than half since the last release, and why that is worth it. */
export const ACCEPTED_GROWTH: readonly AcceptedGrowth[] = [];
