import { createCipheriv, createDecipheriv, hkdfSync } from 'node:crypto';
import { ByteReader, MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../common/base/bytes/byte-writer.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { strictText } from '../../../common/config/properties/text-encoding.ts';
import { MetadataDelta } from '../../metadata/image/metadata-delta.ts';
import { MetadataImage, NO_PROVENANCE } from '../../metadata/image/metadata-image.ts';
import { decodeMetadataRecord, encodeMetadataRecord } from '../../metadata/records/metadata-record-serde.ts';
import type { Disk, Random } from '../../../common/runtime/runtime.ts';
import { framed, unframed } from './backup-format.ts';

/*
 * The body of the metadata object:
 *
 *     0 fingerprint of the key, 8 bytes | 8 nonce, 12 bytes | 20 records under AES-256-GCM | tag, 16 bytes
 *
 * Each record of the image is its size as an int32, and its bytes as in the metadata log.
 */

const CIPHER = 'aes-256-gcm';
const FINGERPRINT_BYTES = 8;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** The key is not stretched like a password, so it must be long and random. */
const KEY_MIN_CHARACTERS = 32;
const MAKE_KEY = 'head -c 32 /dev/urandom | base64 > backup.key';

/** The metadata was encrypted with another key. */
export class WrongKeyError extends Error {
  constructor() {
    super('it was encrypted with another key');
    this.name = 'WrongKeyError';
  }
}

export function hasBackupKey(config: KafkaConfig): boolean {
  return config.optionalString('backup.key') !== null || config.optionalString('backup.key.file') !== null;
}

/** Returns `undefined` if the configuration gives no key. Throws {@link ToolError} if the key is unusable. */
export function backupKeyOf(disk: Pick<Disk, 'readFileSync'>, config: KafkaConfig): BackupKey | undefined {
  const given = config.optionalString('backup.key');
  const file = config.optionalString('backup.key.file');
  if (given !== null && file !== null)
    throw new ToolError('give either backup.key or backup.key.file, not both');
  const secret = (file === null ? given : readKeyFile(disk, config.absolutePath(file)))?.trim();
  if (secret === undefined) return undefined;
  if (secret.length < KEY_MIN_CHARACTERS) {
    throw new ToolError(
      `${file ?? 'backup.key'}: the key of the backup has ${secret.length} characters, and needs at least ` +
        `${KEY_MIN_CHARACTERS} random ones. This makes a key: ${MAKE_KEY}`,
    );
  }
  return new BackupKey(secret);
}

function readKeyFile(disk: Pick<Disk, 'readFileSync'>, path: string): string {
  try {
    return strictText(disk.readFileSync(path));
  } catch (error) {
    throw new ToolError(`backup.key.file: ${path} cannot be read: ${(error as Error).message}`);
  }
}

/** Encrypts the metadata, which has the secrets of users and listeners. */
export class BackupKey {
  readonly #key: Buffer;
  /** Tells a wrong key from a corrupt object. */
  readonly #fingerprint: Buffer;

  constructor(secret: string) {
    const derive = (purpose: string, size: number): Buffer =>
      Buffer.from(hkdfSync('sha256', secret, '', `odradek backup ${purpose}`, size));
    this.#key = derive('metadata', 32);
    this.#fingerprint = derive('fingerprint', FINGERPRINT_BYTES);
  }

  /** Returns the metadata object of an image. `pause` is awaited after each record. */
  async encrypt(image: MetadataImage, random: Random, pause: () => Promise<void>): Promise<Buffer> {
    const writer = new ByteWriter(4096);
    for (const record of image.records()) {
      const bytes = encodeMetadataRecord(record);
      writer.int32(bytes.length);
      writer.bytes(bytes);
      await pause();
    }
    const nonce = random.bytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#key, nonce);
    const hidden = writer.chunks().map(chunk => cipher.update(chunk));
    return framed([this.#fingerprint, nonce, ...hidden, cipher.final(), cipher.getAuthTag()]);
  }

  /** Whether a metadata object was encrypted with this key. Throws `MalformedError`. */
  fits(object: Buffer): boolean {
    return unframed(object).subarray(0, FINGERPRINT_BYTES).equals(this.#fingerprint);
  }

  /** Throws {@link WrongKeyError} or `MalformedError`. */
  decrypt(object: Buffer): MetadataImage {
    const body = new ByteReader(unframed(object));
    if (!body.view(FINGERPRINT_BYTES).equals(this.#fingerprint)) throw new WrongKeyError();
    const decipher = createDecipheriv(CIPHER, this.#key, body.view(NONCE_BYTES));
    const reader = new ByteReader(decipher.update(body.view(Math.max(0, body.remaining - TAG_BYTES))));
    decipher.setAuthTag(body.view(TAG_BYTES));
    try {
      decipher.final();
    } catch {
      throw new MalformedError('it was changed after it was encrypted');
    }
    const delta = new MetadataDelta(MetadataImage.EMPTY);
    while (reader.remaining > 0) delta.replay(decodeMetadataRecord(reader.view(reader.int32())));
    return delta.apply(NO_PROVENANCE);
  }
}
