import { Errors } from '../../../common/protocol/errors.ts';
import { PUSH_TELEMETRY } from '../../../common/protocol/messages/72-push-telemetry.ts';
import { defineHandler } from './handler.ts';

/** PushTelemetry, v0 (KIP-714): the metrics that a client was asked for. */
export const pushTelemetry = defineHandler({
  ...PUSH_TELEMETRY,
  authorize: [],
  handle(context, request, broker) {
    broker.clientTelemetry.push(request, context);
    return { errorCode: Errors.NONE };
  },
});
