import type { Logger } from '../../../common/base/logger.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { RequestSpans } from './request-metrics.ts';

/** The global key under which each 1.x version of `@opentelemetry/api` keeps the registered providers. */
const REGISTERED = Symbol.for('opentelemetry.js.api.1');

/**
 * Returns the request tracer of a node, if this program has registered a tracer provider. The library is loaded only
 * then.
 */
export async function requestSpans(
  clock: Clock,
  logger: Logger,
  nodeId: number,
): Promise<RequestSpans | undefined> {
  if (!(REGISTERED in globalThis)) return undefined;
  const { RequestTracer } = await import('./request-tracer.ts');
  const tracer = RequestTracer.ofProgram(clock, logger.child('traces'), nodeId);
  if (tracer !== undefined) logger.info('requests are traced');
  return tracer;
}
