import type { MetricPage } from './metric-page.ts';

/**
 * Writes some families of metrics. It yields after each piece of work that takes some 10 us, so that a page with very
 * many samples does not hold up the event loop.
 */
export type MetricSource = (page: MetricPage) => Iterable<void>;

/**
 * The metrics of a node. Components keep plain counters, and a source reads them only when a page is requested, so
 * metrics cost nothing between scrapes.
 */
export class MetricsRegistry {
  private readonly sources = new Set<MetricSource>();

  /** Returns a function that removes the source. */
  add(source: MetricSource): () => void {
    this.sources.add(source);
    return () => this.sources.delete(source);
  }

  /** Writes all metrics. A source that fails is passed to `onError`, and the others go on. */
  *write(page: MetricPage, onError: (error: unknown) => void): Iterable<void> {
    for (const source of [...this.sources]) {
      try {
        yield* source(page);
      } catch (error) {
        onError(error);
      }
      page.endFamily();
      yield;
    }
  }
}
