import { parseConfigValue } from '../../../common/config/values/config-value.ts';
import type { KeyDefinition } from '../../../common/config/keys/key-definition.ts';

/** Describes why `value` is invalid, without showing a secret. `name` is the key as the client wrote it. */
export function valueProblem(key: KeyDefinition, value: string, name = key.name): string | undefined {
  const parsed = parseConfigValue(key, value);
  if (parsed.ok) return undefined;
  const shown = key.type === 'PASSWORD' ? 'the value' : `'${value}'`;
  return `${shown} cannot be the value of ${name}: it ${parsed.problem}`;
}
