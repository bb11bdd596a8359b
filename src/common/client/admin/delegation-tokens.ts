import { CREATE_DELEGATION_TOKEN } from '../../protocol/messages/38-create-delegation-token.ts';
import { RENEW_DELEGATION_TOKEN } from '../../protocol/messages/39-renew-delegation-token.ts';
import { EXPIRE_DELEGATION_TOKEN } from '../../protocol/messages/40-expire-delegation-token.ts';
import { DESCRIBE_DELEGATION_TOKEN } from '../../protocol/messages/41-describe-delegation-token.ts';
import type { Int64 } from '../../base/int64.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';

/** A principal, such as the type `User` with the name `alice`. */
export interface Principal {
  readonly principalType: string;
  readonly principalName: string;
}

/** Times are ms since 1970. */
export interface DelegationToken {
  readonly id: string;
  readonly hmac: Buffer;
  /** `Type:name`, as are the requester and the renewers. */
  readonly owner: string;
  readonly requester: string;
  readonly renewers: readonly string[];
  readonly issued: Int64;
  readonly expires: Int64;
  readonly lastPossible: Int64;
}

function text({ principalType, principalName }: Principal): string {
  return `${principalType}:${principalName}`;
}

/** A `maxLifetimeMs` of -1 takes the brokers' limit. Without `owner`, the token belongs to the logged-in user. */
export async function createToken(
  client: ClusterClient,
  renewers: readonly Principal[],
  maxLifetimeMs: number,
  owner?: Principal,
): Promise<DelegationToken> {
  const answer = await client.ask(
    'create a delegation token',
    CREATE_DELEGATION_TOKEN,
    version => ({
      renewers: [...renewers],
      maxLifetimeMs,
      ...(version >= 3
        ? {
            ownerPrincipalType: owner?.principalType ?? null,
            ownerPrincipalName: owner?.principalName ?? null,
          }
        : {}),
    }),
    topLevel,
  );
  return {
    id: answer.tokenId,
    hmac: answer.hmac,
    owner: text(answer),
    requester: `${answer.tokenRequesterPrincipalType}:${answer.tokenRequesterPrincipalName}`,
    renewers: renewers.map(text),
    issued: answer.issueTimestampMs,
    expires: answer.expiryTimestampMs,
    lastPossible: answer.maxTimestampMs,
  };
}

/** Resolves to the token's new expiry time. */
export async function renewToken(client: ClusterClient, hmac: Buffer, renewPeriodMs: number): Promise<Int64> {
  const { expiryTimestampMs } = await client.ask(
    'renew the delegation token',
    RENEW_DELEGATION_TOKEN,
    { hmac, renewPeriodMs },
    topLevel,
  );
  return expiryTimestampMs;
}

/** Resolves to the token's new expiry time. An `expiryTimePeriodMs` of -1 expires the token at once. */
export async function expireToken(
  client: ClusterClient,
  hmac: Buffer,
  expiryTimePeriodMs: number,
): Promise<Int64> {
  const { expiryTimestampMs } = await client.ask(
    'expire the delegation token',
    EXPIRE_DELEGATION_TOKEN,
    { hmac, expiryTimePeriodMs },
    topLevel,
  );
  return expiryTimestampMs;
}

/** The tokens of `owners`. If the list is empty, all tokens that the logged-in user may see. */
export async function describeTokens(
  client: ClusterClient,
  owners: readonly Principal[],
): Promise<DelegationToken[]> {
  const { tokens } = await client.ask(
    'describe delegation tokens',
    DESCRIBE_DELEGATION_TOKEN,
    { owners: owners.length === 0 ? null : [...owners] },
    topLevel,
  );
  return tokens.map(token => ({
    id: token.tokenId,
    hmac: token.hmac,
    owner: text(token),
    requester: `${token.tokenRequesterPrincipalType}:${token.tokenRequesterPrincipalName}`,
    renewers: token.renewers.map(text),
    issued: token.issueTimestamp,
    expires: token.expiryTimestamp,
    lastPossible: token.maxTimestamp,
  }));
}
