import { matchesAny } from '../../base/text/name-patterns.ts';
import { TOPIC_KEYS } from '../keys/topic-keys.ts';

/** The keys of replication, the tier, the disks and this cluster's own state. */
const LOCAL_KEYS = [
  ...['min.insync.replicas', 'unclean.*', 'leader.*', 'follower.*', 'remote.*', 'local.*'],
  ...['flush.*', 'file.*', 'preallocate', 'backup.*', 'odradek.*', 'internal.*'],
];

/** The keys of a mirrored topic that follow its source. The operator sets all others. */
export const MIRRORED_KEYS: ReadonlySet<string> = new Set(
  [...TOPIC_KEYS.keys()].filter(name => !matchesAny(LOCAL_KEYS, name)),
);
