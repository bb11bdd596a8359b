import { createHash, createHmac } from 'node:crypto';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { ScramImage } from '../../metadata/image/scram-image.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { tokenSecretOf } from '../../../common/security/delegation-token.ts';
import type { LoginServices } from './login-services.ts';

type DecoyServices = Pick<LoginServices, 'config' | 'metadata' | 'clusterId'>;

/**
 * The secret from which the salts of unknown SCRAM users are made. A client that knew it could tell unknown users from
 * known ones. A client could also do so if the salt of an unknown user changed, or differed between two brokers: the
 * salt of a known user does neither. The secret is therefore made of what all nodes share and clients do not know:
 *
 * 1. `delegation.token.secret.key`, if it is set.
 * 2. The id of the topic `__consumer_offsets`, 122 random bits that stay for the life of the cluster. Only clients that
 *    may describe that topic learn it.
 * 3. Until the first consumer group creates that topic: the credentials of all users. These change with each user.
 */
export class DecoySecret {
  private readonly services: DecoyServices;
  private readonly configured: Buffer | undefined;
  private ofUsers: { readonly users: ScramImage; readonly digest: Buffer } | undefined;

  constructor(services: DecoyServices) {
    const secret = tokenSecretOf(services.config);
    this.services = services;
    this.configured = secret === undefined ? undefined : this.secretOf(Buffer.from(secret, 'utf8'));
  }

  current(): Buffer {
    return this.configured ?? this.secretOf(this.sharedBytes(this.services.metadata()));
  }

  private secretOf(key: Buffer): Buffer {
    return createHmac('sha256', key).update(this.services.clusterId, 'utf8').digest();
  }

  private sharedBytes({ topics, scram }: MetadataImage): Buffer {
    const offsets = topics.topic(InternalTopic.CONSUMER_OFFSETS);
    if (offsets !== undefined) return Buffer.from(offsets.id, 'utf8');
    if (this.ofUsers?.users !== scram) this.ofUsers = { users: scram, digest: digestOf(scram) };
    return this.ofUsers!.digest;
  }
}

/** Nodes may hold the credentials in different orders, so they are sorted. */
function digestOf({ credentials }: ScramImage): Buffer {
  const keys = [...credentials.values()].map(({ storedKey }) => storedKey.toString('base64'));
  return createHash('sha256').update(keys.toSorted().join()).digest();
}
