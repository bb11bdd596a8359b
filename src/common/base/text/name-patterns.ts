/** Whether `name` is among `patterns`. A `*` at the end of a pattern matches any ending. */
export function matchesAny(patterns: readonly string[], name: string): boolean {
  return patterns.some(pattern =>
    pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern,
  );
}
