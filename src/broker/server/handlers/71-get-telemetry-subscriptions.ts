import { GET_TELEMETRY_SUBSCRIPTIONS } from '../../../common/protocol/messages/71-get-telemetry-subscriptions.ts';
import { defineHandler } from './handler.ts';

/** GetTelemetrySubscriptions, v0 (KIP-714): tells a client which metrics to push, and how often. */
export const getTelemetrySubscriptions = defineHandler({
  ...GET_TELEMETRY_SUBSCRIPTIONS,
  authorize: [],
  handle: (context, { clientInstanceId }, broker) =>
    broker.clientTelemetry.subscriptionsOf(clientInstanceId, context),
});
