import type { KeyDefinition } from '../../common/config/keys/key-definition.ts';
import { HIDDEN } from '../../common/config/values/secret-text.ts';
import type { Redactor } from './redactor.ts';
import { isPlainValue } from '../nodes/plain-settings.ts';

/**
 * Returns the value if it is a valid number, boolean or choice, or a plain value of a listed key. Any other value is
 * hidden. The redactor learns it, so that it is also hidden in messages that quote it.
 */
export function shownValue(redactor: Redactor, key: KeyDefinition | undefined, text: string | null): string {
  if (text === null) return HIDDEN;
  const value = text.trim();
  if (key !== undefined && isPlainValue(key, value)) return value;
  if (key === undefined || key.type === 'PASSWORD') redactor.learnWithParts(value);
  else redactor.learn(value);
  return HIDDEN;
}
