import { int, list, LONG_MAX, long, password, string } from './key-definition.ts';
import { atLeast, between, nonEmpty } from './validators.ts';

/** The backup in the store of the tier. Apache Kafka has none of these keys. */
export const BACKUP_KEYS = [
  password(
    'backup.key',
    null,
    'MEDIUM',
    'The secret of at least 32 characters that encrypts the metadata in the backup. Setting it, or ' +
      'backup.key.file, turns the backup on.',
  ),
  string('backup.key.file', null, 'MEDIUM', 'A file that holds backup.key.', { check: nonEmpty }),
  int('backup.interval.ms', 30000, 'LOW', 'The time in ms between two backups of a broker.', {
    check: between(100, 60000),
  }),
  long(
    'backup.history.ms',
    3600000,
    'LOW',
    'The time in ms for which the store keeps every state of the backup, with its remote segments. A restore can go back that far.',
    { check: atLeast(1000) },
  ),
  int(
    'backup.keep.daily',
    0,
    'LOW',
    'The number of days for which the first restore point of each day stays.',
    { check: atLeast(0) },
  ),
  int(
    'backup.keep.weekly',
    0,
    'LOW',
    'The number of weeks for which the first restore point of each week stays.',
    { check: atLeast(0) },
  ),
  long(
    'backup.max.bytes.per.second',
    LONG_MAX,
    'LOW',
    "The limit on a broker's uploads of records to its backup, in bytes per second. Keep it well above the " +
      'rate of new records.',
    { check: atLeast(1) },
  ),
  list(
    'backup.exclude.topics',
    '',
    'LOW',
    'The topics whose records the backup leaves out. A * at the end of a name matches any ending.',
  ),
] as const;
