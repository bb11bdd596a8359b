import { Errors } from '../../../common/protocol/errors.ts';
import { RENEW_DELEGATION_TOKEN } from '../../../common/protocol/messages/39-renew-delegation-token.ts';
import { failureTimestamp, refuseTokenLogin } from './delegation-token-logins.ts';
import { defineControllerHandler } from './handler.ts';

/** RenewDelegationToken, 0 to 2 (KIP-48). Needs no right: the controller checks that the client may renew the token. */
export const renewDelegationToken = defineControllerHandler({
  ...RENEW_DELEGATION_TOKEN,
  authorize: [],
  async handle(context, { hmac, renewPeriodMs }, { controller, authorizer }) {
    refuseTokenLogin(context);
    const name = controller.delegationTokenId(hmac) ?? '';
    const expiryTimestampMs = await controller.renewDelegationToken(hmac, renewPeriodMs, context.principal);
    authorizer?.logChange(context, {
      type: 'token',
      name,
      message: 'the token was renewed',
      fields: { expiryTimestampMs },
    });
    return { errorCode: Errors.NONE, expiryTimestampMs };
  },
  failure: (_request, errorCode) => ({ errorCode, expiryTimestampMs: failureTimestamp(errorCode) }),
});
