import { type ConfigReferences, hasReference } from '../properties/config-references.ts';
import { isKeyWithoutEffect, runningBrokerKey } from './dynamic-broker-keys.ts';
import { parseStoredValue } from '../values/stored-value.ts';
import type { ConfigValue } from '../keys/validators.ts';

/** A broker value that was set while the cluster runs: for this broker, or for all. */
export interface DynamicValue {
  readonly name: string;
  readonly kind: 'dynamic-broker' | 'dynamic-default';
  /** The text with its references resolved. */
  readonly text: string;
  readonly value: ConfigValue;
  /** The stored text, if it contains a reference. Messages and answers show it in place of {@link text}. */
  readonly reference: string | undefined;
  /** Why the value cannot be used; `undefined` if it can. Never contains a secret or a resolved reference. */
  readonly problem: string | undefined;
}

/** Replaces a problem that could quote the content of a file. */
export const BAD_REFERENCED_VALUE = 'the reference leads to a value that this key cannot have';

/**
 * Resolves and parses the stored values of one broker resource. Leaves out the keys that a running broker does not
 * change. `references` is `undefined` on a node that reads no references.
 */
export function readDynamicValues(
  stored: ReadonlyMap<string, string>,
  kind: DynamicValue['kind'],
  references: ConfigReferences | undefined,
): DynamicValue[] {
  const values: DynamicValue[] = [];
  for (const [name, given] of stored) {
    const plain = { name, kind, text: given, value: given, reference: undefined, problem: undefined };
    const key = runningBrokerKey(name);
    if (key === undefined) {
      if (isKeyWithoutEffect(name)) values.push(plain);
      continue;
    }
    const resolved = hasReference(given) ? references?.resolve(given) : undefined;
    if (resolved?.ok === false) {
      values.push({ ...plain, problem: resolved.problem });
      continue;
    }
    const isResolved = resolved !== undefined && resolved.text !== given;
    const text = isResolved ? resolved.text.trim() : given;
    const parsed = parseStoredValue(key, text);
    if (parsed.ok) {
      values.push({ ...plain, text, value: parsed.value, reference: isResolved ? given : undefined });
      continue;
    }
    const shown = key.type === 'PASSWORD' ? 'the value' : JSON.stringify(given);
    values.push({ ...plain, problem: isResolved ? BAD_REFERENCED_VALUE : `${shown} ${parsed.problem}` });
  }
  return values;
}
