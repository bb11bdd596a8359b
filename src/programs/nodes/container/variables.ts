import type { ConfigMessage } from '../../../common/config/config-message.ts';
import { BROKER_KEYS } from '../../../common/config/keys/broker-keys.ts';
import {
  type PropertiesFile,
  parsePropertiesFile,
} from '../../../common/config/properties/properties-file.ts';
import type { NodeContext } from '../node-context.ts';

/** The variables that the images of Apache Kafka, Confluent, Bitnami and wurstmeister read. */
const OF_IMAGES = new RegExp(
  '^(KAFKA|CONFLUENT|BITNAMI)_|^(BROKER_ID|HOSTNAME|PORT|RACK)_COMMAND$|' +
    '^(JMX_PORT|EXTRA_ARGS|CUSTOM_INIT_SCRIPT|ALLOW_PLAINTEXT_LISTENER)$',
);

const NO_JAVA = 'no Java virtual machine runs here';

/** The variables that name no key of `server.properties`, each with the reason why it has no effect. */
const NO_KEYS: readonly (readonly [RegExp, string])[] = [
  [/^(KAFKA_JMX_|JMX_PORT$)/, 'there is no JMX; KAFKA_METRICS_LISTENER publishes the metrics over HTTP'],
  [/^KAFKA_(\w+_)?OPTS$|^EXTRA_ARGS$/, NO_JAVA],
  [/^KAFKA_(TOOLS_)?LOG4J_/, 'there is no Log4j; KAFKA_LOG4J_ROOT_LOGLEVEL sets the level of the log'],
  [/^KAFKA_(ENABLE_KRAFT|KRAFT_MODE)$/, 'a node always runs without ZooKeeper'],
  [/^KAFKA_REST_/, 'this image has no REST proxy'],
  [/_COMMAND$/, 'this image runs no command from a variable; give the value itself'],
  [/^KAFKA_(TLS_|CERTIFICATE_PASSWORD|SSL_\w+_(FILENAME|CREDENTIALS)$)/, 'no listener with TLS reads it'],
  [/^KAFKA_(CLIENT|INTER_BROKER|CONTROLLER)_(USER|PASSWORD)/, 'no listener with SASL reads it'],
  [/^KAFKA_CLIENT_/, 'this image writes no configuration for clients'],
  [/^ALLOW_PLAINTEXT_LISTENER$/, 'listeners without TLS need no permission'],
  [/^(?!KAFKA_)/, 'it belongs to another image'],
];

/** An empty value of these keys stands for no value, as in the image of Apache Kafka. */
const UNSET_IF_EMPTY: ReadonlySet<string> = new Set([
  'listeners',
  'advertised.listeners',
  'log.dirs',
  'broker.id',
]);

/**
 * Returns the key that a variable sets. After `KAFKA_` or Bitnami's `KAFKA_CFG_`, `_` is a dot, `__` an underscore and
 * `___` a dash. Bitnami's names keep the underscore in the listeners `SASL_SSL` and `SASL_PLAINTEXT`.
 */
export function keyOfVariable(name: string): string {
  const key = name
    .replace(/^KAFKA_(CFG_)?/, '')
    .toLowerCase()
    .replace(/_{1,3}/g, run => ['.', '_', '-'][run.length - 1]!);
  return name.startsWith('KAFKA_CFG_') ? key.replace(/sasl\.(ssl|plaintext)/, 'sasl_$1') : key;
}

/**
 * The other images paste a value into a properties file, so it may have that file's escapes and continued lines. A plain
 * line end stays in the value.
 */
function unescaped(value: string): string {
  if (!value.includes('\\')) return value;
  const line = value.replace(/\\\r?\n|\\.|(\r?\n)/gs, (text, end?: string) => (end ? '\\n' : text));
  return parsePropertiesFile('', Buffer.from(`key=${line}`)).entries[0]?.value ?? '';
}

/** The variables of a container. It keeps track of which were read, so that the others can be named. */
export class Variables {
  /** One message for each variable that has no effect or is translated. No message has the value of a variable. */
  readonly warnings: ConfigMessage[] = [];
  private readonly environment: NodeContext['environment'];
  private readonly unread: Set<string>;

  constructor(environment: NodeContext['environment']) {
    this.environment = environment;
    this.unread = new Set(
      Object.keys(environment)
        .filter(name => OF_IMAGES.test(name))
        .sort(),
    );
  }

  /** Returns the value of a variable, which then counts as read; `undefined` if it is not set or empty. */
  take(name: string): string | undefined {
    this.unread.delete(name);
    return this.environment[name] || undefined;
  }

  /** Returns the first of several variables of one meaning that is set. Warns of others that differ from it. */
  takeFirst(...names: string[]): { name: string; value: string } | undefined {
    const [first, ...others] = names.flatMap(name => {
      const value = this.take(name);
      return value === undefined ? [] : [{ name, value }];
    });
    for (const { name, value } of others) {
      if (value !== first!.value) this.ignore(name, `${first!.name} counts more`);
    }
    return first;
  }

  ignore(name: string, reason: string): void {
    this.unread.delete(name);
    this.warn(name, `has no effect: ${reason}`);
  }

  warn(name: string, message: string): void {
    this.warnings.push({ key: name, source: { kind: 'default' }, message });
  }

  /** Takes all unread variables that name a key. `KAFKA_X` counts more than `KAFKA_CFG_X`, as in Bitnami's image. */
  takeKeys(file: PropertiesFile | undefined): Map<string, { name: string; value: string }> {
    const texts = [...(file?.entries.map(({ value }) => value) ?? []), ...Object.values(this.environment)];
    const keys = new Map<string, { name: string; value: string }>();
    const isBitnami = (name: string): number => Number(name.startsWith('KAFKA_CFG_'));
    for (const name of [...this.unread].sort((a, b) => isBitnami(a) - isBitnami(b))) {
      const key = keyOfVariable(name);
      const isKnown = BROKER_KEYS.has(key);
      const isReferenced = texts.some(text => text?.includes(`:${name}}`));
      if (!isKnown && !isReferenced && NO_KEYS.some(([pattern]) => pattern.test(name))) continue;
      this.unread.delete(name);
      if (!isKnown && isReferenced && !key.startsWith('listener.name.')) continue;
      const value = unescaped(this.environment[name] ?? '');
      const stronger = keys.get(key);
      if (value === '' && UNSET_IF_EMPTY.has(key)) continue;
      if (stronger === undefined) keys.set(key, { name, value });
      else if (stronger.value !== value) this.ignore(name, `${stronger.name} counts more`);
    }
    return keys;
  }

  /** Warns of every variable that nothing has read. Call it last, after {@link takeKeys}. */
  ignoreUnread(): void {
    for (const name of [...this.unread])
      this.ignore(name, NO_KEYS.find(([pattern]) => pattern.test(name))![1]);
  }
}
