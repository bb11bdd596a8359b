/**
 * Throws RangeError unless `options` is an object whose keys are all in `known`: a misspelt option would change nothing,
 * and a test would pass for the wrong reason. `owner` is the name of the options in the message.
 */
export function checkOptions(owner: string, options: unknown, known: readonly string[]): void {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    throw new RangeError(`${owner}: ${shown(options)}: it is an object with ${listed(known)}`);
  }
  for (const key of Object.keys(options)) {
    if (known.includes(key)) continue;
    throw new RangeError(`${owner} has no option '${key}'; its options are ${listed(known)}`);
  }
}

/** Throws RangeError unless `value` is one of `known`. */
export function checkOneOf(owner: string, value: unknown, known: readonly string[]): void {
  if (known.includes(value as string)) return;
  throw new RangeError(`${owner}: ${shown(value)}: it is one of ${listed(known)}`);
}

/** Throws RangeError unless `ms` is a delay. */
export function checkDelay(owner: string, ms: number): void {
  if (!(ms >= 0)) throw new RangeError(`${owner}: ${ms}: it is a number of milliseconds`);
}

/** Formats a value for an error message. */
export function shown(value: unknown): string {
  return typeof value === 'string' ? `'${value}'` : (JSON.stringify(value) ?? String(value));
}

function listed(names: readonly string[]): string {
  return names.join(', ');
}
