import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';

/** A SCRAM mechanism. `type` is its number in Kafka's requests and metadata records. */
export interface ScramMechanism {
  readonly name: 'SCRAM-SHA-256' | 'SCRAM-SHA-512';
  readonly type: number;
  readonly hash: 'sha256' | 'sha512';
  /** Length of its keys. */
  readonly keyBytes: number;
}

export const SCRAM_MECHANISMS: readonly ScramMechanism[] = [
  { name: 'SCRAM-SHA-256', type: 1, hash: 'sha256', keyBytes: 32 },
  { name: 'SCRAM-SHA-512', type: 2, hash: 'sha512', keyBytes: 64 },
];

/** Fewer iterations would make passwords too easy to guess from a stolen credential. */
export const SCRAM_ITERATIONS_MIN = 4096;
/** More iterations would make logins too slow for clients and brokers. */
export const SCRAM_ITERATIONS_MAX = 16_384;

/** The keys that a server stores in place of a password (RFC 5802, section 3). */
export interface ScramKeys {
  readonly salt: Buffer;
  readonly iterations: number;
  readonly storedKey: Buffer;
  readonly serverKey: Buffer;
}

/** By name (`SCRAM-SHA-256`) or by type. */
export function scramMechanism(nameOrType: string | number): ScramMechanism | undefined {
  return SCRAM_MECHANISMS.find(({ name, type }) => name === nameOrType || type === nameOrType);
}

/**
 * The password after `iterations` rounds of PBKDF2. Passwords are taken as their UTF-8 bytes: Kafka does not apply
 * SASLprep, and credentials must be the same whichever broker or tool made them.
 */
export function saltedPassword(
  { hash, keyBytes }: ScramMechanism,
  password: string,
  salt: Buffer,
  iterations: number,
): Buffer {
  return pbkdf2Sync(Buffer.from(password, 'utf8'), salt, iterations, keyBytes, hash);
}

/** A password that a client uses for many logins. It caches the last salted form, which takes ms to compute. */
export class ScramPassword {
  private readonly mechanism: ScramMechanism;
  private readonly password: string;
  private last: { readonly salt: Buffer; readonly iterations: number; readonly salted: Buffer } | undefined;

  constructor(mechanism: ScramMechanism, password: string) {
    this.mechanism = mechanism;
    this.password = password;
  }

  salted(salt: Buffer, iterations: number): Buffer {
    if (this.last?.iterations !== iterations || !this.last.salt.equals(salt)) {
      this.last = {
        salt,
        iterations,
        salted: saltedPassword(this.mechanism, this.password, salt, iterations),
      };
    }
    return this.last.salted;
  }
}

/** The keys of a salted password. */
export function scramKeys(
  mechanism: ScramMechanism,
  salted: Buffer,
  salt: Buffer,
  iterations: number,
): ScramKeys {
  return {
    salt,
    iterations,
    storedKey: hashOf(mechanism, clientKey(mechanism, salted)),
    serverKey: serverKey(mechanism, salted),
  };
}

export function clientKey(mechanism: ScramMechanism, salted: Buffer): Buffer {
  return hmac(mechanism, salted, 'Client Key');
}

export function serverKey(mechanism: ScramMechanism, salted: Buffer): Buffer {
  return hmac(mechanism, salted, 'Server Key');
}

export function hmac({ hash }: ScramMechanism, key: Buffer, data: string): Buffer {
  return createHmac(hash, key).update(data, 'utf8').digest();
}

export function hashOf({ hash }: ScramMechanism, data: Buffer): Buffer {
  return createHash(hash).update(data).digest();
}

export const SALT_SEED_BYTES = 17;

/** A new salt, in the form that Kafka's clients give it. */
export function scramSalt(randomBytes: (size: number) => Buffer): Buffer {
  return Buffer.from(scramText(randomBytes(SALT_SEED_BYTES)), 'utf8');
}

/** A salt or nonce in the form of Kafka's: 130 bits of `seed` in base 36. */
export function scramText(seed: Buffer): string {
  return (BigInt(`0x${seed.toString('hex')}`) >> 6n).toString(36);
}
