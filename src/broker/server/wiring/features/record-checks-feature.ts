import { RecordChecks } from '../../../record-checks/record-checks.ts';
import type { BrokerFeature } from './broker-feature.ts';
import { type BrokerContext, FETCH_FRAME_MAX_BYTES } from '../broker-context.ts';

/** The checks for topics that demand valid records. */
export function recordChecksFeature(
  context: BrokerContext,
): BrokerFeature & { readonly checks: RecordChecks } {
  const checks = new RecordChecks({
    ...context,
    logger: context.logger.child('record-checks'),
    ownAddress: () => context.addressOf(context.nodeId),
    connect: () => context.connect('schemas', FETCH_FRAME_MAX_BYTES),
    maxDecompressedBytes: () => context.config().int('batch.decompressed.max.bytes'),
  });
  return { checks, publisherBeforeReplicas: checks, stop: () => checks.close() };
}
