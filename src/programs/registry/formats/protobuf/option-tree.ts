import { addValue, type Option, type Value } from '../../../../common/schemas/protobuf-syntax.ts';
import type { Symbols } from '../../../../common/schemas/protobuf-symbols.ts';

/** Options as one message value: `(a).b = 1` and `(a).c = 2` become `[a] { b: 1, c: 2 }`. */
export function optionTree(options: readonly Option[], scope: string, symbols: Symbols): Map<string, Value> {
  const tree = new Map<string, Value>();
  for (const { path, value } of options) {
    const names = path.map(name => (name.startsWith('[') ? fullOptionName(name, scope, symbols) : name));
    let fields = tree;
    for (const name of names.slice(0, -1)) {
      const known = fields.get(name);
      const inner = known instanceof Map ? known : new Map<string, Value>();
      if (inner !== known) addValue(fields, name, inner);
      fields = inner;
    }
    addValue(fields, names.at(-1)!, copyOf(value));
  }
  return tree;
}

/** The options for one value of the tree. Each feature is an option of its own. */
export function optionsOf(name: string, value: Value): Option[] {
  if (name !== 'features' || !(value instanceof Map)) return [{ path: [name], value }];
  return [...value].map(([feature, value]) => ({ path: [name, feature], value }));
}

/** The full name of the extension `[name]`. It has a dot in front only if a nearer extension would hide it. */
export function fullOptionName(name: string, scope: string, symbols: Symbols): string {
  const extension = symbols.extension(name, scope);
  if (extension === undefined) return name;
  return symbols.extension(extension.name, scope) === extension
    ? extension.name
    : `[.${extension.name.slice(1)}`;
}

function copyOf(value: Value): Value {
  if (Array.isArray(value)) return value.map(copyOf);
  return value instanceof Map ? new Map([...value].map(([name, item]) => [name, copyOf(item)])) : value;
}
