import { TOPIC_KEYS } from '../keys/topic-keys.ts';

/** The keys of a mirrored topic that follow its source. The operator sets all others. */
export const MIRRORED_KEYS: ReadonlySet<string> = new Set(
  [...TOPIC_KEYS.values()].filter(key => key.isMirrored).map(({ name }) => name),
);
