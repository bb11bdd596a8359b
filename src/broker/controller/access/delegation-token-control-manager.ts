import { createHash } from 'node:crypto';
import { add64, INT64_MAX, type Int64, min64, sub64 } from '../../../common/base/int64.ts';
import { randomUuid } from '../../../common/base/uuid.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { DelegationToken } from '../../metadata/image/delegation-token-image.ts';
import type { MetadataDelta } from '../../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { metadataRecord } from '../../metadata/records/metadata-record.ts';
import { metadataVersionSupports } from '../../metadata/metadata-version.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { tokenHmac, tokenSecretOf } from '../../../common/security/delegation-token.ts';
import {
  atomicResult,
  type ControllerDecision,
  type ControllerResult,
  inSteps,
} from '../controller-result.ts';

/** A token that a client asks for. Principals have the form `User:name`. */
export interface TokenCreation {
  readonly owner: string;
  readonly requester: string;
  readonly renewers: readonly string[];
  /** In ms; 0 or less for the maximum lifetime that the configuration allows. */
  readonly maxLifetimeMs: Int64;
}

export interface CreatedToken {
  readonly token: DelegationToken;
  readonly hmac: Buffer;
}

/**
 * Creates, renews and removes delegation tokens (KIP-48). Clients name a token by its HMAC. The HMAC is in no metadata
 * record: it is derived from the token id and the cluster's secret.
 *
 * All operations throw DELEGATION_TOKEN_AUTH_DISABLED without `delegation.token.secret.key`, and UNSUPPORTED_VERSION if
 * `metadata.version` is too low. Renewing and expiring also throw DELEGATION_TOKEN_NOT_FOUND,
 * DELEGATION_TOKEN_OWNER_MISMATCH for everybody but its owner and its renewers, and DELEGATION_TOKEN_EXPIRED.
 */
export class DelegationTokenControlManager {
  private readonly runtime: Runtime;
  private readonly secret: string | undefined;
  private readonly maxLifetimeMs: number;
  private readonly renewalMs: number;
  /** Ids of the committed tokens by {@link fingerprint}. */
  private readonly idsByFingerprint = new Map<string, string>();

  constructor(runtime: Runtime, config: KafkaConfig) {
    this.runtime = runtime;
    this.secret = tokenSecretOf(config);
    this.maxLifetimeMs = config.long('delegation.token.max.lifetime.ms');
    this.renewalMs = config.long('delegation.token.expiry.time.ms');
  }

  /** Whether this controller has the secret that tokens need. */
  get isEnabled(): boolean {
    return this.secret !== undefined;
  }

  /** Call with every delta that is committed, also while this node is not the active controller. */
  onCommitted({ delegationTokens }: MetadataDelta): void {
    const { secret } = this;
    if (secret === undefined) return;
    for (const [tokenId, token] of delegationTokens?.changes ?? []) {
      const key = fingerprint(tokenHmac(secret, tokenId));
      if (token === undefined) this.idsByFingerprint.delete(key);
      else this.idsByFingerprint.set(key, tokenId);
    }
  }

  /** The id of the committed token that has this HMAC. */
  idOf(hmac: Buffer): string | undefined {
    return this.idsByFingerprint.get(fingerprint(hmac));
  }

  createToken(image: MetadataImage, creation: TokenCreation): ControllerResult<CreatedToken> {
    const secret = this.requireSecret(image);
    const now = this.runtime.clock.wallMs();
    const { owner, requester, renewers } = creation;
    const maxTimestamp = later(now, limited(this.maxLifetimeMs, creation.maxLifetimeMs));
    const token: DelegationToken = {
      owner,
      requester,
      renewers: [...renewers],
      issueTimestamp: now,
      maxTimestamp,
      expirationTimestamp: min64(maxTimestamp, later(now, this.renewalMs)),
      tokenId: randomUuid(size => this.runtime.random.bytes(size)),
    };
    return atomicResult([recordOf(token)], { token, hmac: tokenHmac(secret, token.tokenId) });
  }

  /**
   * Renews a token for `renewPeriodMs` from now, or for `delegation.token.expiry.time.ms` if that is shorter or the
   * period is 0 or less, up to its maximum lifetime. Returns the new expiry time, in ms since the epoch.
   */
  renewToken(
    image: MetadataImage,
    hmac: Buffer,
    renewPeriodMs: Int64,
    principal: string,
  ): ControllerResult<Int64> {
    const token = this.requireToken(image, hmac);
    const now = this.runtime.clock.wallMs();
    if (hasExpired(token, now)) throw expired();
    requireRenewer(token, principal);
    return endsAt(token, later(now, limited(this.renewalMs, renewPeriodMs)));
  }

  /**
   * Makes a token expire after `expiryPeriodMs`, up to its maximum lifetime. A negative period removes the token at
   * once, even if it has expired. Returns the new expiry time, in ms since the epoch.
   */
  expireToken(
    image: MetadataImage,
    hmac: Buffer,
    expiryPeriodMs: Int64,
    principal: string,
  ): ControllerResult<Int64> {
    const token = this.requireToken(image, hmac);
    const now = this.runtime.clock.wallMs();
    requireRenewer(token, principal);
    if (expiryPeriodMs < 0) return atomicResult([deletionOf(token)], now);
    if (hasExpired(token, now)) throw expired();
    return endsAt(token, later(now, expiryPeriodMs));
  }

  /** Removes all tokens that have expired. Returns how many there were. */
  removeExpired(image: MetadataImage): ControllerDecision<number> {
    const now = this.runtime.clock.wallMs();
    const isExpired = (token: DelegationToken | undefined) => token !== undefined && hasExpired(token, now);
    const found = [...image.delegationTokens.tokens.values()].filter(isExpired);
    // A token may have been renewed or removed between two steps.
    const remove = ({ delegationTokens }: MetadataImage, tokens: readonly DelegationToken[]) =>
      tokens.filter(({ tokenId }) => isExpired(delegationTokens.tokens.get(tokenId))).map(deletionOf);
    return inSteps(image, found, remove, found.length);
  }

  private requireSecret({ features }: MetadataImage): string {
    if (this.secret === undefined) {
      throw new KafkaError(
        Errors.DELEGATION_TOKEN_AUTH_DISABLED,
        'the controllers have no delegation.token.secret.key',
      );
    }
    if (!metadataVersionSupports.delegationTokens(features.metadataVersion)) {
      throw new KafkaError(
        Errors.UNSUPPORTED_VERSION,
        'metadata.version of the cluster is too low for delegation tokens: raise it with kafka-features.sh',
      );
    }
    return this.secret;
  }

  private requireToken(image: MetadataImage, hmac: Buffer): DelegationToken {
    this.requireSecret(image);
    const tokenId = this.idOf(hmac);
    const token = tokenId === undefined ? undefined : image.delegationTokens.tokens.get(tokenId);
    if (token === undefined) {
      throw new KafkaError(Errors.DELEGATION_TOKEN_NOT_FOUND, 'there is no token with this HMAC');
    }
    return token;
  }
}

/** Hashes the HMAC, so that lookup timing reveals nothing about the stored HMACs. */
function fingerprint(hmac: Buffer): string {
  return createHash('sha256').update(hmac).digest('base64');
}

function limited(limitMs: number, askedMs: Int64): Int64 {
  return askedMs > 0 ? min64(limitMs, askedMs) : limitMs;
}

/** `now + durationMs`, capped at the largest Int64. */
function later(now: number, durationMs: Int64): Int64 {
  return durationMs >= sub64(INT64_MAX, now) ? INT64_MAX : add64(now, durationMs);
}

function hasExpired({ maxTimestamp, expirationTimestamp }: DelegationToken, now: number): boolean {
  return maxTimestamp < now || expirationTimestamp < now;
}

function expired(): KafkaError {
  return new KafkaError(Errors.DELEGATION_TOKEN_EXPIRED, 'the token has expired');
}

function requireRenewer({ owner, renewers }: DelegationToken, principal: string): void {
  if (owner === principal || renewers.includes(principal)) return;
  throw new KafkaError(
    Errors.DELEGATION_TOKEN_OWNER_MISMATCH,
    `${principal} is neither the owner nor a renewer of the token`,
  );
}

function endsAt(token: DelegationToken, timestamp: Int64): ControllerResult<Int64> {
  const expirationTimestamp = min64(token.maxTimestamp, timestamp);
  return atomicResult([recordOf({ ...token, expirationTimestamp })], expirationTimestamp);
}

function recordOf(token: DelegationToken) {
  return metadataRecord('DelegationTokenRecord', { ...token, renewers: [...token.renewers] });
}

function deletionOf({ tokenId }: DelegationToken) {
  return metadataRecord('RemoveDelegationTokenRecord', { tokenId });
}
