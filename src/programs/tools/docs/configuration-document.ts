import { BROKER_KEY_GROUPS, brokerKeyFallbacks } from '../../../common/config/keys/broker-keys.ts';
import type { KeyDefinition } from '../../../common/config/keys/key-definition.ts';
import { CATALOG_KEYS, STORE_KEYS } from '../../../common/config/keys/store-keys.ts';
import { TOPIC_KEYS } from '../../../common/config/keys/topic-keys.ts';
import { ownDefaults } from '../../diagnosis/migration/own-defaults.ts';

/** `docs/reference/CONFIGURATION.md`, printed from the definitions of the keys. */
export function configurationDocument(): string {
  const groups = BROKER_KEY_GROUPS.map(({ title, keys }) => ({
    title,
    keys: keys.filter(key => !key.internal),
  }));
  const all = groups.flatMap(group => group.keys);
  const count = (kind: string): number => all.filter(key => key.status.kind === kind).length;
  const topicKeys = [...TOPIC_KEYS.values()].filter(key => !key.internal);
  return [
    '# Configuration',
    '',
    'This page is printed from the code by `npm run docs`.',
    '',
    'A node is configured by a properties file with the keys of Apache Kafka 4.4, with the same units, and by',
    '`--override key=value` on the command line, which counts more than the file. A relative directory is relative to where',
    'the server is started. Each key is one of these:',
    '',
    `- **supported** (${count('supported')} keys): it does what it says.`,
    `- **no effect** (${count('no-effect')} keys): it is read and checked, and nothing depends on it. Where it is set, the start`,
    '  logs a warning with the reason.',
    `- **default only** (${count('refused')} keys): another value than the default does not start, because it asks for something`,
    '  that this version does not do.',
    '',
    'A misspelt key, a value of the wrong form, and keys that contradict each other do not start either: each is reported',
    'with its file and line before anything is written, and the exit code is 1. `odradek config check FILE` prints what',
    'a file changes, where it says so and what that does; with `--all` the other keys too, with `--json` for programs.',
    '',
    'The file is in UTF-8, or in UTF-16 with a byte-order mark. A value may stand elsewhere: `${env:NAME}` is a variable of the',
    'environment, `${file:PATH:KEY}` a key of another properties file, `${file:PATH}` a whole file. `config.providers` can',
    'give them other names and limits, as in Apache Kafka. Quotes, `~` and a comment behind a value are part of the value,',
    'and a single backslash is lost, as in Apache Kafka: a warning names the line.',
    '',
    'A key counts as misspelt if it differs from a known one only in case and separators, in one or two characters, or in',
    'its unit (`log.retention.days`). All other unknown keys are ignored with a warning: keys that Apache Kafka had before',
    '4.0 (`zookeeper.connect`, `log.message.format.version`, ...), and keys of clients, plug-ins and other products.',
    '`max.connections`, `max.connection.creation.rate` and the keys of TLS and SASL can be set for one listener:',
    '`listener.name.<listener>.max.connections`. Other keys with this prefix have no effect, as in Apache Kafka.',
    '',
    'Apache Kafka does not have `log.durability`, `log.dirs.min.free.bytes`, `log.dirs.queue.bytes`, `batch.decompressed.max.bytes`,',
    '`log.compressed.batch.validation`, `broker.crash.detection.enable`, `metrics.listener`, `bootstrap.listeners`, `quota.divisor`,',
    '`metrics.password`, `socket.request.max.entries`, `remote.log.storage.url`, the keys of the backup,',
    '`create.topic.policy` and `alter.config.policy`. The three keys of warm-up tasks have the names of KIP-1071;',
    'Apache Kafka 4.4 ignores them.',
    '',
    "## Defaults that differ from Apache Kafka's",
    '',
    "A key that is set has Kafka's meaning. The keys `share.*` and `errors.*` are settings of a group. Beyond this table, other local users",
    "cannot read a node's files, whatever the umask is. All other defaults are Kafka's.",
    '',
    '| key | Apache Kafka | Odradek | reason |',
    '|---|---|---|---|',
    ...ownDefaults().map(
      ({ name, kafka, here, reason }) => `| \`${name}\` | ${kafka} | ${here} | ${reason} |`,
    ),
    '',
    '## Keys of the server',
    ...groups.flatMap(({ title, keys }) => ['', `### ${title}`, '', ...table(keys, brokerRow)]),
    '',
    '## Keys of the store for tiered storage',
    '',
    "These keys have the names of Aiven's plug-in and of Apache Kafka's own classes. They count only in the file and on the",
    'command line, and their values are never shown. With `remote.log.storage.url`, a wrong value does not start. Without it',
    'the broker starts with a warning, and does not serve tiered topics. [TIERED-STORAGE.md](../operators/TIERED-STORAGE.md) has examples.',
    '',
    ...table([...prefixed('rsm.config.', STORE_KEYS), ...prefixed('rlmm.config.', CATALOG_KEYS)], brokerRow),
    '',
    '## Keys of topics',
    '',
    "A topic has values of its own where they were given when it was created or later; else the server's key counts.",
    '',
    'Apache Kafka does not have the six keys by which a topic demands [valid records](../applications/VALID-RECORDS.md).',
    'Brokers describe these keys only for a topic that has set them.',
    '',
    '| key | type | default | key of the server | what it does |',
    '|---|---|---|---|---|',
    ...topicKeys.map(key => {
      const synonyms = (key.inherits ? brokerKeyFallbacks(key.inherits.name) : []).map(
        each => `\`${each.key}\``,
      );
      return `| \`${key.name}\` | ${key.type} | ${defaultCell(key)} | ${synonyms.join(', ')} | ${whatItDoes(key)} |`;
    }),
    '',
  ].join('\n');
}

function prefixed(prefix: string, keys: readonly KeyDefinition[]): KeyDefinition[] {
  return keys.map(key => ({ ...key, name: prefix + key.name }));
}

function table(keys: readonly KeyDefinition[], row: (key: KeyDefinition) => string): string[] {
  return ['| key | type | default | what it does |', '|---|---|---|---|', ...keys.map(row)];
}

function brokerRow(key: KeyDefinition): string {
  return `| \`${key.name}\` | ${key.type} | ${defaultCell(key)} | ${whatItDoes(key)} |`;
}

function defaultCell(key: KeyDefinition): string {
  if (key.defaultText === undefined) return '(must be given)';
  if (key.defaultText === null) return '';
  return key.defaultText === '' ? '(empty)' : `\`${key.defaultText}\``;
}

function whatItDoes(key: KeyDefinition): string {
  const allowed = key.validator === undefined ? '' : ` Allowed: ${key.validator.allowed}.`;
  return `${key.documentation}${allowed}${statusSentence(key)}`.replaceAll('|', '\\|');
}

function statusSentence({ status }: KeyDefinition): string {
  switch (status.kind) {
    case 'supported':
      return '';
    case 'no-effect':
      return ` **No effect**: ${status.reason}.`;
    case 'refused':
      return ` **Default only**: ${status.reason}.`;
  }
}
