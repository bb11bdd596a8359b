import { int, LONG_MAX, long, string } from './key-definition.ts';
import { atLeast, between, nonEmpty } from './validators.ts';

/** Mirrors of other clusters. Apache Kafka reserves the keys `mirror.*` for its own mirroring. */
export const MIRROR_KEYS = [
  string(
    'odradek.mirror.directory',
    '/etc/odradek/mirrors',
    'MEDIUM',
    'The directory with a file NAME.properties for each mirror. The file has the address and the login of the ' +
      'source, in the keys of a Kafka client.',
    { check: nonEmpty },
  ),
  int(
    'odradek.mirror.interval.ms',
    5000,
    'LOW',
    'The time in ms between two searches for new topics, and between two checkpoints of the offsets of groups. ' +
      'Settings and ACLs are copied every sixth time.',
    { check: between(100, 600000) },
  ),
  long(
    'odradek.mirror.max.bytes.per.second',
    LONG_MAX,
    'MEDIUM',
    'The limit on the records that a broker fetches for all mirrors, in bytes per second. Keep it well above the ' +
      'rate of new records.',
    { check: atLeast(1) },
  ),
] as const;
