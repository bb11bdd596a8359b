const NAMES_MAX = 5;

/** `a, b, c, d, e and 7 more` */
export function someOf(names: readonly string[]): string {
  const rest = names.length - NAMES_MAX;
  return names.slice(0, NAMES_MAX).join(', ') + (rest > 0 ? ` and ${rest} more` : '');
}

/** The names that {@link someOf} only counts. */
export function restOf(names: readonly string[]): string[] {
  return names.slice(NAMES_MAX);
}
