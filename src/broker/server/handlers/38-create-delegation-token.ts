import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import {
  CREATE_DELEGATION_TOKEN,
  type CreateDelegationTokenRequest,
} from '../../../common/protocol/messages/38-create-delegation-token.ts';
import { principalParts } from '../../access/kafka-principal.ts';
import type { RequestContext } from '../network/request-context.ts';
import { failureTimestamp, refuseTokenLogin } from './delegation-token-logins.ts';
import { defineControllerHandler } from './handler.ts';

/**
 * CreateDelegationToken, 0 to 3 (KIP-48): a token for the client itself, or, since version 3 (KIP-373), for another
 * user if the client has the right CreateTokens on that user. Owner and renewers are users.
 */
export const createDelegationToken = defineControllerHandler({
  ...CREATE_DELEGATION_TOKEN,
  authorize: ['CreateTokens User'],
  async handle(context, request, { controller, authorizer }, rights) {
    refuseTokenLogin(context);
    const requester = context.principal;
    const owner = ownerOf(request, requester);
    if (owner !== requester) rights.require('CreateTokens User', owner);
    const renewers = request.renewers.map(({ principalType, principalName }) => {
      return `${principalType}:${principalName}`;
    });
    for (const principal of owner === requester ? renewers : [owner, ...renewers]) requireUser(principal);
    const { maxLifetimeMs } = request;
    const { token, hmac } = await controller.createDelegationToken({
      owner,
      requester,
      renewers,
      maxLifetimeMs,
    });
    authorizer?.logChange(context, {
      type: 'token',
      name: token.tokenId,
      message: 'the token was created',
      fields: { owner, renewers },
    });
    return {
      errorCode: Errors.NONE,
      ...principalFields(context, owner),
      issueTimestampMs: token.issueTimestamp,
      expiryTimestampMs: token.expirationTimestamp,
      maxTimestampMs: token.maxTimestamp,
      tokenId: token.tokenId,
      hmac,
    };
  },
  failure: (request, errorCode, _message, context) => {
    const timestamp = failureTimestamp(errorCode);
    return {
      errorCode,
      ...principalFields(context, ownerOf(request, context.principal)),
      issueTimestampMs: timestamp,
      expiryTimestampMs: timestamp,
      maxTimestampMs: timestamp,
      tokenId: '',
      hmac: Buffer.alloc(0),
    };
  },
});

function ownerOf(request: CreateDelegationTokenRequest, requester: string): string {
  const { ownerPrincipalType, ownerPrincipalName } = request;
  return ownerPrincipalName ? `${ownerPrincipalType ?? ''}:${ownerPrincipalName}` : requester;
}

/**
 * A token login always yields a User principal, so a token for another principal type would act as the user of that
 * name.
 */
function requireUser(principal: string): void {
  if (principal.startsWith('User:')) return;
  throw new KafkaError(Errors.INVALID_PRINCIPAL_TYPE, `${principal} is not a user: write it as User:name`);
}

function principalFields({ principal, apiVersion }: RequestContext, owner: string) {
  const { type: principalType, name: principalName } = principalParts(owner);
  if (apiVersion < 3) return { principalType, principalName };
  const { type: tokenRequesterPrincipalType, name: tokenRequesterPrincipalName } = principalParts(principal);
  return { principalType, principalName, tokenRequesterPrincipalType, tokenRequesterPrincipalName };
}
