import { Errors } from '../../../common/protocol/errors.ts';
import { EXPIRE_DELEGATION_TOKEN } from '../../../common/protocol/messages/40-expire-delegation-token.ts';
import { failureTimestamp, refuseTokenLogin } from './delegation-token-logins.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * ExpireDelegationToken, 0 to 2 (KIP-48): changes the expiry time of a token, or removes it. Needs no right: the
 * controller checks that the client is the owner or a renewer.
 */
export const expireDelegationToken = defineControllerHandler({
  ...EXPIRE_DELEGATION_TOKEN,
  authorize: [],
  async handle(context, { hmac, expiryTimePeriodMs }, { controller, authorizer }) {
    refuseTokenLogin(context);
    const { principal } = context;
    const name = controller.delegationTokenId(hmac) ?? '';
    const expiryTimestampMs = await controller.expireDelegationToken(hmac, expiryTimePeriodMs, principal);
    authorizer?.logChange(context, {
      type: 'token',
      name,
      message: 'the token was set to expire',
      fields: { expiryTimestampMs },
    });
    return { errorCode: Errors.NONE, expiryTimestampMs };
  },
  failure: (_request, errorCode) => ({ errorCode, expiryTimestampMs: failureTimestamp(errorCode) }),
});
