import { FeatureName } from '../../metadata/features.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { BrokerServices } from '../broker-services.ts';

/** Throws `UNSUPPORTED_VERSION` if the cluster has not finalized a level of `share.version` that has share groups. */
export function requireShareGroups({ metadata }: Pick<BrokerServices, 'metadata'>): void {
  if (metadata().features.level(FeatureName.SHARE_VERSION) >= 1) return;
  throw new KafkaError(
    Errors.UNSUPPORTED_VERSION,
    'the feature share.version of the cluster is 0: kafka-features upgrade --feature share.version=1 raises it',
  );
}

/** The length of a UUID as text. */
const MEMBER_ID_MAX = 36;

/** Throws INVALID_REQUEST for an id that no member of a share group can have. */
export function validMemberId(memberId: string | null): string {
  if (memberId !== null && memberId !== '' && memberId.length <= MEMBER_ID_MAX) return memberId;
  throw new KafkaError(Errors.INVALID_REQUEST, 'the request has no valid member id');
}
