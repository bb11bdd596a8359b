/** Random tests draw the same cases in every run; `SEED=n npm test` draws others. */
export const SEED = Number(process.env['SEED'] ?? 7);

/** One seed for each of `count` cases. None is 0, where a multiplicative generator would stay. */
export function seeds(count: number): number[] {
  return Array.from({ length: count }, (_, index) => SEED + 1 + index);
}
