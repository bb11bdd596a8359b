import { type UpdateMode, updateModeOf } from './update-modes.ts';
import type { Validator } from './validators.ts';

export type KeyType =
  'BOOLEAN' | 'STRING' | 'INT' | 'SHORT' | 'LONG' | 'DOUBLE' | 'LIST' | 'CLASS' | 'PASSWORD';

export type Importance = 'HIGH' | 'MEDIUM' | 'LOW';

/**
 * What a key does in this broker. `no-effect`: it is read and checked, and nothing depends on it. `refused`: a value
 * other than the default prevents startup, because it would break behaviour that clients or administrators rely on.
 */
export type KeyStatus =
  | { readonly kind: 'supported' }
  | { readonly kind: 'no-effect'; readonly reason: string }
  | { readonly kind: 'refused'; readonly reason: string };

/** How the broker behaves otherwise than Apache Kafka while a key is not set. */
export interface OwnDefault {
  readonly kafka: string;
  readonly here: string;
  /** One sentence. */
  readonly reason: string;
  /** A cluster that Apache Kafka or an earlier release has created keeps Kafka's default. */
  readonly isOnlyForNewClusters?: boolean;
}

/** One configuration key. */
export interface KeyDefinition<Name extends string = string, Type extends KeyType = KeyType> {
  readonly name: Name;
  readonly type: Type;
  /** The default as written in a file; `null` for none; `undefined` if the key is required. */
  readonly defaultText: string | null | undefined;
  readonly importance: Importance;
  /** One or two sentences, with the unit. */
  readonly documentation: string;
  readonly validator: Validator | undefined;
  readonly status: KeyStatus;
  readonly updateMode: UpdateMode;
  /** Kafka leaves it out of its documentation. */
  readonly internal: boolean;
  readonly ownDefault?: OwnDefault | undefined;
}

/** The names of the keys in the union `Key` that have one of the types `Type`. */
export type NameOf<Key extends KeyDefinition, Type extends KeyType = KeyType> = Extract<
  Key,
  { type: Type }
>['name'];

const SUPPORTED: KeyStatus = { kind: 'supported' };

/** The optional properties of a key. */
export interface KeyOptions {
  readonly check?: Validator;
  readonly status?: KeyStatus;
  readonly internal?: boolean;
  readonly ownDefault?: OwnDefault;
}

function definer<Type extends KeyType, Default extends boolean | number | bigint | string>(type: Type) {
  return <Name extends string>(
    name: Name,
    defaultValue: Default | null | undefined,
    importance: Importance,
    documentation: string,
    { check: validator, status = SUPPORTED, internal = false, ownDefault }: KeyOptions = {},
  ): KeyDefinition<Name, Type> => {
    const defaultText = defaultValue === null ? null : defaultValue?.toString();
    const updateMode = updateModeOf(name);
    return {
      name,
      type,
      defaultText,
      importance,
      documentation,
      validator,
      status,
      updateMode,
      internal,
      ownDefault,
    };
  };
}

/** The definers of keys, one for each type: `int('num.partitions', 1, 'MEDIUM', 'Partitions of ...', {...})`. */
export const boolean = definer<'BOOLEAN', boolean>('BOOLEAN');
export const int = definer<'INT', number>('INT');
export const short = definer<'SHORT', number>('SHORT');
export const long = definer<'LONG', number | bigint>('LONG');
/** A DOUBLE's default is text: Kafka prints the largest one in its own way. */
export const double = definer<'DOUBLE', string>('DOUBLE');
export const string = definer<'STRING', string>('STRING');
export const className = definer<'CLASS', string>('CLASS');
export const password = definer<'PASSWORD', string>('PASSWORD');
export const list = definer<'LIST', string>('LIST');

/** {@link KeyStatus} for a key that is read and checked, and changes nothing. */
export function noEffect(reason: string): KeyStatus {
  return { kind: 'no-effect', reason };
}

/** {@link KeyStatus} for a key that must keep its default. */
export function refused(reason: string): KeyStatus {
  return { kind: 'refused', reason };
}

export const LONG_MAX = 9223372036854775807n;
export const INT_MAX = 2147483647;
export const DOUBLE_MAX = '1.7976931348623157E308';
