import { int, type KeyDefinition, list, LONG_MAX, long, password, string } from '../key-definition.ts';
import { atLeast, between, nonEmpty } from '../validators.ts';

/** The backup in the store of the tier. Apache Kafka has none of these keys. */
export const BACKUP_KEYS: readonly KeyDefinition[] = [
  password(
    'backup.key',
    null,
    'MEDIUM',
    'The secret, of at least 32 characters, that encrypts the metadata in the backup. With it or backup.key.file, ' +
      'each broker backs up its partitions to the store of the tier.',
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
    {
      check: atLeast(0),
    },
  ),
  int(
    'backup.keep.weekly',
    0,
    'LOW',
    'The number of weeks for which the first restore point of each week stays.',
    {
      check: atLeast(0),
    },
  ),
  long(
    'backup.max.bytes.per.second',
    LONG_MAX,
    'LOW',
    'Most bytes of records a second that a broker uploads to its backup. It must be well above the rate of new records.',
    { check: atLeast(1) },
  ),
  list(
    'backup.exclude.topics',
    '',
    'LOW',
    'Topics whose records the backup leaves out. A name that ends with * stands for all names that begin so.',
  ),
];
