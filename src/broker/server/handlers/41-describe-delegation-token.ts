import type { DelegationToken } from '../../metadata/image/delegation-token-image.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { DESCRIBE_DELEGATION_TOKEN } from '../../../common/protocol/messages/41-describe-delegation-token.ts';
import { tokenHmac, tokenSecretOf } from '../../../common/security/delegation-token.ts';
import { principalParts } from '../../access/kafka-principal.ts';
import { forKnownClients } from './delegation-token-logins.ts';
import { defineNodeHandler } from './handler.ts';

/**
 * DescribeDelegationToken, 0 to 3 (KIP-48): the tokens that the given principals own or may renew, or all tokens, each
 * with its HMAC. A client sees the tokens that it owns or may renew, and the tokens that it may describe: by their id,
 * or by their owner (KIP-373).
 */
export const describeDelegationToken = forKnownClients(
  defineNodeHandler({
    ...DESCRIBE_DELEGATION_TOKEN,
    authorize: ['Describe DelegationToken', 'DescribeTokens User'],
    handle({ principal, apiVersion }, { owners }, node, rights) {
      const secret = tokenSecretOf(node.config);
      if (secret === undefined) {
        const text = 'this node has no delegation.token.secret.key';
        throw new KafkaError(Errors.DELEGATION_TOKEN_AUTH_DISABLED, text);
      }
      const asked =
        owners &&
        new Set(owners.map(({ principalType, principalName }) => `${principalType}:${principalName}`));
      const isVisible = (token: DelegationToken): boolean =>
        (asked === null || asked.has(token.owner) || token.renewers.some(renewer => asked.has(renewer))) &&
        (token.owner === principal ||
          token.renewers.includes(principal) ||
          rights.allowsQuietly('Describe DelegationToken', token.tokenId) ||
          rights.allowsQuietly('DescribeTokens User', token.owner));
      const tokens = [...node.metadata().delegationTokens.tokens.values()].filter(isVisible);
      return {
        errorCode: Errors.NONE,
        tokens: tokens.map(token => ({
          ...describe(token, apiVersion),
          hmac: tokenHmac(secret, token.tokenId),
        })),
      };
    },
  }),
);

function describe(token: DelegationToken, apiVersion: number) {
  const { type: principalType, name: principalName } = principalParts(token.owner);
  const requester = principalParts(token.requester);
  return {
    principalType,
    principalName,
    ...(apiVersion < 3
      ? {}
      : { tokenRequesterPrincipalType: requester.type, tokenRequesterPrincipalName: requester.name }),
    issueTimestamp: token.issueTimestamp,
    expiryTimestamp: token.expirationTimestamp,
    maxTimestamp: token.maxTimestamp,
    tokenId: token.tokenId,
    renewers: token.renewers.map(renewer => {
      const { type, name } = principalParts(renewer);
      return { principalType: type, principalName: name };
    }),
  };
}
