import { createHmac } from 'node:crypto';
import type { KafkaConfig } from '../config/kafka-config.ts';

/**
 * The secret of the cluster from which the HMACs of delegation tokens are made (KIP-48); `undefined` where there are no
 * tokens. Every node needs the same one.
 */
export function tokenSecretOf(config: KafkaConfig): string | undefined {
  return config.optionalString('delegation.token.secret.key') || undefined;
}

/** The HMAC-SHA-512 of a token, 64 bytes. Its base64 text is the password of the token. */
export function tokenHmac(secret: string, tokenId: string): Buffer {
  return createHmac('sha512', secret).update(tokenId, 'utf8').digest();
}
