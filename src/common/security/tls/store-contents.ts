/** A private key with its certificates, out of a key store. */
export interface StoredKey {
  /** The name of the entry; empty where the format has none. */
  readonly alias: string;
  /** PKCS#8 in DER, decrypted. */
  readonly privateKey: Buffer;
  /** X.509 in DER: the certificate of the key, followed by those of its issuers. */
  readonly certificates: readonly Buffer[];
}

/** The contents of a key store or trust store. */
export interface StoreContents {
  readonly keys: readonly StoredKey[];
  /** The certificates that are entries of their own, X.509 in DER. */
  readonly trusted: readonly Buffer[];
}

/** The contents of a store before its private keys are decrypted. A trust store needs only the certificates. */
export interface LockedContents {
  readonly keys: readonly LockedKey[];
  readonly trusted: readonly Buffer[];
}

export interface LockedKey extends Omit<StoredKey, 'privateKey'> {
  /** Returns {@link StoredKey.privateKey}. Throws {@link StoreError}, `DerError`. */
  decrypt(): Buffer;
}

/** A store cannot be read. The message is the rest of a sentence that names the store. */
export class StoreError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'StoreError';
  }
}

/** The passwords of a store; `undefined` where none is given. */
export interface StorePasswords {
  readonly store: string | undefined;
  /** The password of the private keys. If it is `undefined`, they have the password of the store. */
  readonly key: string | undefined;
}
