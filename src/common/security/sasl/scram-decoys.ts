import { createHmac, hkdfSync } from 'node:crypto';
import {
  SALT_SEED_BYTES,
  SCRAM_ITERATIONS_MIN,
  type ScramKeys,
  type ScramMechanism,
  scramText,
} from './scram-credential.ts';

/** The properties of a credential that a client sees before it proves its password. */
interface Form {
  readonly iterations: number;
  /** The length of a salt of random bytes, or 0 for a salt in base 36, as Kafka's tools make it. */
  readonly saltBytes: number;
}

/** The form of all delegation tokens, and of unknown users while there is no user. */
const DEFAULT_FORM: Form = { iterations: SCRAM_ITERATIONS_MIN, saltBytes: 0 };
const KAFKA_SALT = /^[0-9a-z]{20,26}$/;
/** Longer salts are imitated at this length. */
const SALT_BYTES_MAX = 1024;

/**
 * Makes up the credentials of unknown users, so that a SCRAM challenge does not tell whether a user exists. Their
 * iterations and the form of their salts are those of the known users, in the same proportions. The same name and
 * secret always give the same credential, except for a few names when the proportions change.
 */
export class ScramDecoys {
  private readonly mechanism: ScramMechanism;
  /** Sorted, so that all nodes choose alike. */
  private readonly forms: readonly (Form & { readonly users: number })[];
  private readonly users: number;

  /** `known` are the credentials of all users of the mechanism. */
  constructor(mechanism: ScramMechanism, known: readonly Pick<ScramKeys, 'salt' | 'iterations'>[]) {
    const forms = new Map<string, Form & { users: number }>();
    for (const { salt, iterations } of known) {
      const saltBytes = KAFKA_SALT.test(salt.toString('latin1')) ? 0 : Math.min(salt.length, SALT_BYTES_MAX);
      const key = `${iterations} ${saltBytes}`;
      forms.set(key, { iterations, saltBytes, users: (forms.get(key)?.users ?? 0) + 1 });
    }
    this.mechanism = mechanism;
    this.forms = [...forms.values()].sort((a, b) => a.iterations - b.iterations || a.saltBytes - b.saltBytes);
    this.users = known.length;
  }

  ofUser(secret: Buffer, user: string): ScramKeys {
    const seed = seedOf(secret, `user ${user}`);
    // Use the same position for both mechanisms: a user's two credentials usually have the same form.
    let place = (seed.readUInt32BE(0) / 2 ** 32) * this.users;
    const form = this.forms.find(({ users }) => (place -= users) < 0);
    return this.keysOf(seed, form ?? DEFAULT_FORM);
  }

  /** The salt differs from that of a user of this name. Equal salts would show that the user is unknown. */
  ofToken(secret: Buffer, tokenId: string): ScramKeys {
    return this.keysOf(seedOf(secret, `token ${tokenId}`), DEFAULT_FORM);
  }

  private keysOf(seed: Buffer, { iterations, saltBytes }: Form): ScramKeys {
    const { name, keyBytes } = this.mechanism;
    // The salt depends on the form: the iterations of a known user change only together with its salt.
    const purpose = `${name} ${iterations} ${saltBytes}`;
    const bytes = Buffer.from(
      hkdfSync('sha256', seed, '', purpose, keyBytes + (saltBytes || SALT_SEED_BYTES)),
    );
    const [key, random] = [bytes.subarray(0, keyBytes), bytes.subarray(keyBytes)];
    const salt = saltBytes === 0 ? Buffer.from(scramText(random), 'utf8') : random;
    return { salt, iterations, storedKey: key, serverKey: key };
  }
}

function seedOf(secret: Buffer, name: string): Buffer {
  return createHmac('sha256', secret).update(name, 'utf8').digest();
}
