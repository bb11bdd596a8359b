import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { type MetadataRecord, metadataRecord } from '../../metadata/records/metadata-record.ts';
import { metadataVersionSupports } from '../../metadata/metadata-version.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type {
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse,
} from '../../../common/protocol/messages/51-alter-user-scram-credentials.ts';
import {
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  scramKeys,
  type ScramMechanism,
  scramMechanism,
} from '../../../common/security/sasl/scram-credential.ts';
import { atomicResult, attempt, type ControllerResult, errorFields } from '../controller-result.ts';

type Deletion = AlterUserScramCredentialsRequest['deletions'][number];
type Upsertion = AlterUserScramCredentialsRequest['upsertions'][number];
export type AlterScramResult = AlterUserScramCredentialsResponse['results'][number];

/** Sets and deletes the SCRAM credentials of users. Users of one request succeed or fail independently. */
export class ScramControlManager {
  /**
   * One answer for each user. DUPLICATE_RESOURCE: the request has two changes for the user, even for different
   * mechanisms. UNSUPPORTED_VERSION: `metadata.version` is too low. UNACCEPTABLE_CREDENTIAL: no name, or too few or too
   * many iterations. UNSUPPORTED_SASL_MECHANISM. RESOURCE_NOT_FOUND: there is no such credential to delete.
   */
  alterCredentials(
    image: MetadataImage,
    { deletions, upsertions }: AlterUserScramCredentialsRequest,
  ): ControllerResult<AlterScramResult[]> {
    const changes = new Map<string, MetadataRecord | KafkaError>();
    const add = (user: string, change: () => MetadataRecord): void => {
      const earlier = changes.get(user);
      if (earlier instanceof KafkaError) return;
      changes.set(user, earlier === undefined ? attempt(change) : twice());
    };
    for (const deletion of deletions) add(deletion.name, () => deletionOf(image, deletion));
    for (const upsertion of upsertions) add(upsertion.name, () => upsertionOf(image, upsertion));

    const records: MetadataRecord[] = [];
    const results = Array.from(changes, ([user, change]): AlterScramResult => {
      if (!(change instanceof KafkaError)) records.push(change);
      return { user, ...errorFields(change) };
    });
    return atomicResult(records, results);
  }
}

function twice(): KafkaError {
  return new KafkaError(
    Errors.DUPLICATE_RESOURCE,
    'a request may change one credential of a user: send one request for each mechanism',
  );
}

function deletionOf(image: MetadataImage, { name, mechanism: type }: Deletion): MetadataRecord {
  checkedMechanism(image, name, type);
  if (image.scram.credential(type, name) === undefined) {
    throw new KafkaError(Errors.RESOURCE_NOT_FOUND, 'the user has no credential of this mechanism');
  }
  return metadataRecord('RemoveUserScramCredentialRecord', { name, mechanism: type });
}

function upsertionOf(image: MetadataImage, upsertion: Upsertion): MetadataRecord {
  const { name, mechanism: type, salt, saltedPassword, iterations } = upsertion;
  const mechanism = checkedMechanism(image, name, type);
  if (iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX) {
    throw new KafkaError(
      Errors.UNACCEPTABLE_CREDENTIAL,
      `${iterations} iterations: between ${SCRAM_ITERATIONS_MIN} and ${SCRAM_ITERATIONS_MAX} are allowed`,
    );
  }
  // The salt is a view of the request, which the image must not keep alive.
  const keys = scramKeys(mechanism, saltedPassword, Buffer.from(salt), iterations);
  return metadataRecord('UserScramCredentialRecord', { name, mechanism: type, ...keys });
}

function checkedMechanism(image: MetadataImage, user: string, type: number): ScramMechanism {
  if (!metadataVersionSupports.scram(image.features.metadataVersion)) {
    throw new KafkaError(
      Errors.UNSUPPORTED_VERSION,
      'metadata.version of the cluster is too low for SCRAM: raise it with kafka-features.sh',
    );
  }
  if (user === '') throw new KafkaError(Errors.UNACCEPTABLE_CREDENTIAL, 'the name of the user is empty');
  const mechanism = scramMechanism(type);
  if (mechanism === undefined) {
    throw new KafkaError(Errors.UNSUPPORTED_SASL_MECHANISM, `there is no SCRAM mechanism ${type}`);
  }
  return mechanism;
}
