import { Errors } from '../../../common/protocol/errors.ts';
import { DESCRIBE_CLIENT_QUOTAS } from '../../../common/protocol/messages/48-describe-client-quotas.ts';
import { describedQuotas } from './client-quota-order.ts';
import { defineHandler } from './handler.ts';

/** DescribeClientQuotas, 0 and 1 (flexible): the quotas of the entities that match, as the metadata has them. */
export const describeClientQuotas = defineHandler({
  ...DESCRIBE_CLIENT_QUOTAS,
  authorize: ['DescribeConfigs Cluster'],
  handle(_context, request, broker) {
    const entries = describedQuotas(request, broker.metadata().clientQuotas);
    return { errorCode: Errors.NONE, errorMessage: '', entries };
  },
  failure: (_request, errorCode, errorMessage) => ({ errorCode, errorMessage, entries: null }),
});
