/** The earliest and the latest delete horizon of some tombstones. Wall clock, ms. */
export interface Horizons {
  readonly firstMs: number;
  readonly lastMs: number;
}

export function joinHorizons(a: Horizons | undefined, b: Horizons | undefined): Horizons | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return { firstMs: Math.min(a.firstMs, b.firstMs), lastMs: Math.max(a.lastMs, b.lastMs) };
}
