import { hasReference } from '../properties/config-references.ts';
import { parseConfigValue } from '../values/config-value.ts';
import { nearest } from '../edit-distance.ts';
import type { KafkaConfig } from '../kafka-config.ts';
import type { KeyDefinition, NameOf } from '../keys/key-definition.ts';
import type { ConfigValue } from '../keys/validators.ts';

/** A value that keeps a part of the broker from working. The message continues a sentence that names the key. */
export class UnusableKeyError extends Error {
  readonly key: string;

  constructor(key: string, message: string) {
    super(message);
    this.name = 'UnusableKeyError';
    this.key = key;
  }
}

/**
 * The keys of a plug-in, named without their prefix. Only the node's file and command line count: a dynamic value
 * would let a client send the broker's credentials elsewhere. The getters throw {@link UnusableKeyError}.
 */
export class PrefixedKeys<Key extends KeyDefinition> {
  private readonly config: KafkaConfig;
  private readonly prefix: string;
  private readonly definitions: ReadonlyMap<string, KeyDefinition>;
  private readonly asked = new Set<string>();

  constructor(config: KafkaConfig, prefix: string, definitions: readonly Key[]) {
    this.config = config;
    this.prefix = prefix;
    this.definitions = new Map(definitions.map(key => [key.name, key]));
  }

  fullName(name: Key['name']): string {
    return this.prefix + name;
  }

  unusable(name: Key['name'], message: string): UnusableKeyError {
    return new UnusableKeyError(this.fullName(name), message);
  }

  string(name: NameOf<Key, 'STRING' | 'CLASS' | 'PASSWORD'>): string | undefined {
    return this.value(name) as string | undefined;
  }

  requiredString(name: NameOf<Key, 'STRING' | 'CLASS' | 'PASSWORD'>): string {
    const value = this.string(name);
    if (value === undefined) throw this.unusable(name, 'is missing');
    return value;
  }

  number(name: NameOf<Key, 'LONG' | 'INT' | 'SHORT'>): number | undefined {
    return this.value(name) as number | undefined;
  }

  boolean(name: NameOf<Key, 'BOOLEAN'>): boolean | undefined {
    return this.value(name) as boolean | undefined;
  }

  /** The given keys that no getter was asked for, each with the reason. `unused` has reasons by the start of a name. */
  unasked(unused: ReadonlyMap<string, string>): { key: string; reason: string }[] {
    return [...this.config.names()].flatMap(key => {
      const name = key.slice(this.prefix.length);
      if (!key.startsWith(this.prefix) || this.asked.has(name)) return [];
      const definition = this.definitions.get(name);
      if (definition !== undefined && this.text(name) === definition.defaultText) return [];
      return [{ key, reason: this.reasonOf(name, unused) }];
    });
  }

  private reasonOf(name: string, unused: ReadonlyMap<string, string>): string {
    const status = this.definitions.get(name)?.status;
    if (status !== undefined)
      return status.kind === 'supported' ? 'the chosen store does not use it' : status.reason;
    for (const [start, reason] of unused) if (name.startsWith(start)) return reason;
    const near = nearest(name, this.definitions.keys());
    return `it is not a known key${near === undefined ? '' : `; the nearest known one is ${this.prefix}${near}`}`;
  }

  private text(name: string): string | undefined {
    return this.config.unchecked.staticText(this.prefix + name);
  }

  private value(name: Key['name']): Exclude<ConfigValue, null> | undefined {
    const key = this.definitions.get(name)!;
    this.asked.add(name);
    const text = this.text(name) ?? key.defaultText ?? null;
    if (text !== null && hasReference(text)) {
      throw this.unusable(name, 'has a reference to a variable or a file that cannot be resolved');
    }
    const parsed = parseConfigValue(key, text);
    if (parsed.ok) return parsed.value ?? undefined;
    throw this.unusable(name, `${key.type === 'PASSWORD' ? 'the value' : `'${text}'`} ${parsed.problem}`);
  }
}
