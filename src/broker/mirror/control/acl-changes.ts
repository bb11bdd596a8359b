import type { Uuid } from '../../../common/base/uuid.ts';
import type { KafkaError } from '../../../common/protocol/errors.ts';
import { type Acl, AclPermission } from '../../../common/security/acl/acl.ts';
import { type AclControlManager, aclProblem } from '../../controller/access/acl-control-manager.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { ACLS_PART, mirrorRecord } from '../../metadata/mirrors.ts';
import { type MetadataRecord, metadataRecord } from '../../metadata/records/metadata-record.ts';

export const ACLS_PER_STEP = 1_000;

export interface AclChanges {
  /** The records of the first {@link ACLS_PER_STEP} changes. */
  readonly records: readonly MetadataRecord[];
  /** The number of all changes. */
  readonly count: number;
  /** Why one of the ACLs cannot be created here. */
  readonly refusal: KafkaError | undefined;
}

/**
 * The changes that give this cluster the `wanted` ACLs of a mirror. An ACL is deleted only if the mirror has created it.
 *
 * No prefix of the records grants a right that neither the old nor the wanted ACLs grant: creations come before
 * deletions, and a denial is created first and deleted last. No prefix has an ACL without the record of its owner.
 */
export function aclChanges(
  image: MetadataImage,
  manager: AclControlManager,
  mirrorName: string,
  wanted: readonly Acl[],
): AclChanges {
  const resource = `${mirrorName}/${ACLS_PART}`;
  const kept = new Set<string>();
  const missing: Acl[] = [];
  let refusal: KafkaError | undefined;
  for (const acl of wanted) {
    const id = image.acls.idOf(acl);
    const problem = id === undefined ? aclProblem(image, acl) : undefined;
    refusal ??= problem;
    if (id !== undefined) kept.add(id);
    else if (problem === undefined) missing.push(acl);
  }
  const dropped = [...image.configs.values(ConfigResourceType.MIRROR, resource).keys()]
    .filter(id => !kept.has(id))
    .map(id => ({ id, acl: image.acls.acls.get(id as Uuid) }));
  const created = missing.sort((a, b) => denies(b) - denies(a)).slice(0, ACLS_PER_STEP);
  const deleted = dropped
    .sort((a, b) => denies(a.acl) - denies(b.acl))
    .slice(0, ACLS_PER_STEP - created.length);
  const records: MetadataRecord[] = [];
  for (const record of manager.createAcls(image, created).records) {
    if (record.type === 'AccessControlEntryRecord')
      records.push(mirrorRecord(resource, record.data.id, ''), record);
  }
  for (const { id, acl } of deleted) {
    if (acl !== undefined) records.push(metadataRecord('RemoveAccessControlEntryRecord', { id: acl.id }));
    records.push(mirrorRecord(resource, id, null));
  }
  return { records, count: missing.length + dropped.length, refusal };
}

function denies(acl: Acl | undefined): number {
  return Number(acl?.permissionType === AclPermission.DENY);
}
