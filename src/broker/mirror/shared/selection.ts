import { matchesAny } from '../../../common/base/text/name-patterns.ts';
import { defaultDeadLetterTopic } from '../../../common/config/keys/group-keys.ts';
import { MIRRORED_KEYS } from '../../../common/config/topic/mirrored-keys.ts';
import { OWN_TOPIC_KEY_NAMES } from '../../../common/config/keys/topic-keys.ts';
import { validateTopicConfig } from '../../../common/config/topic/topic-config.ts';
import { invalidRequest } from '../../../common/protocol/errors.ts';
import type { MirrorSelection } from '../../../common/protocol/mirror-structs.ts';
import { type Acl, AclOperationCode, AclResourceType } from '../../../common/security/acl/acl.ts';
import { isOfMany, overlapsAnyOf } from '../../../common/security/acl/acl-patterns.ts';
import { selectsGroup } from '../../metadata/mirrors.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { denies } from './acl-hand-over.ts';

/** It becomes the name of a file, on file systems that may ignore case. */
const MIRROR_NAME = /^[a-z0-9][a-z0-9_-]{0,63}$/;
/** Other brokers and their tools describe the source itself in these topics. Only a full name selects one. */
const VENDOR_TOPICS = [
  '__amazon_msk_canary*',
  '__confluent.support.metrics',
  '__CruiseControlMetrics',
  '__KafkaCruiseControl*',
  '__mirror_state',
  '__strimzi_store_topic',
  '__strimzi-topic-operator-kstreams-topic-store-changelog',
  '_confluent_balancer_*',
  '_confluent-command',
  '_confluent-controlcenter*',
  '_confluent-license',
  '_confluent-link-metadata',
  '_confluent-metadata-auth',
  '_confluent-metrics',
  '_confluent-monitoring',
  '_confluent-quotas',
  '_confluent-telemetry-metrics',
  '_confluent-tier-state',
  '_redpanda_e2e_probe',
  '_redpanda.audit_log',
  '_redpanda.transform_logs',
  // This cluster's share groups could not write their letters to a copy.
  defaultDeadLetterTopic(),
];
/**
 * A selection that was stored without a version leaves all of these out. Otherwise an upgrade would begin copies that
 * nobody has checked, of topics whose names may be taken here.
 */
const UNVERSIONED_OMISSIONS = ['__*', '_confluent*', '_redpanda*'];
/** The selection is stored in one ConfigRecord. */
const SELECTION_BYTES_MAX = 30_000;

/** Throws INVALID_REQUEST. */
export function checkName(name: string): void {
  if (!MIRROR_NAME.test(name))
    throw invalidRequest("the name of a mirror has up to 64 lower-case letters, digits, '-' and '_'");
}

/** Throws INVALID_REQUEST. */
export function checkSelection(selection: MirrorSelection): void {
  const { topics, excludedTopics, groups, excludedGroups, localSettings, replicationFactor } = selection;
  if (Buffer.byteLength(JSON.stringify(selection)) > SELECTION_BYTES_MAX)
    throw invalidRequest(
      `the names are longer than ${SELECTION_BYTES_MAX} bytes in all: end prefixes with *`,
    );
  const odd = [...topics, ...excludedTopics, ...groups, ...excludedGroups].find(each => /\*./.test(each));
  if (odd !== undefined) throw invalidRequest(`'${odd}': a * may stand only at the end of a name`);
  if (replicationFactor < 1 && replicationFactor !== -1)
    throw invalidRequest('the replication factor must be positive');
  for (const { name, value } of localSettings) {
    const isSetByOthers = MIRRORED_KEYS.has(name) || OWN_TOPIC_KEY_NAMES.has(name);
    const problem = isSetByOthers
      ? `${name} cannot be set on copies: only replication and tiered storage are configured in this cluster`
      : validateTopicConfig(name, value);
    if (problem !== undefined) throw invalidRequest(problem);
  }
}

type StoredSelection = MirrorSelection & { readonly version?: number };

/** An operator's selection as it is stored. */
export function versioned(selection: MirrorSelection): StoredSelection {
  return { ...selection, version: 1 };
}

/**
 * Why a topic is not copied; `undefined` if it is. `builtin` topics are those that this cluster keeps itself, and
 * `outdated` ones would be copied by a {@link versioned} selection.
 */
export function omissionOf(
  { topics, excludedTopics, version }: StoredSelection,
  name: string,
): 'builtin' | 'unselected' | 'vendor' | 'outdated' | undefined {
  if (Object.values<string>(InternalTopic).includes(name)) return 'builtin';
  if (matchesAny(excludedTopics, name) || !matchesAny(topics, name)) return 'unselected';
  if (topics.includes(name)) return undefined;
  if (matchesAny(VENDOR_TOPICS, name)) return 'vendor';
  return version === undefined && matchesAny(UNVERSIONED_OMISSIONS, name) ? 'outdated' : undefined;
}

export const OMISSION_TEXTS = {
  builtin: 'not copied, because it is an internal topic. This cluster has its own',
  unselected: "not copied, because the mirror's options do not select it",
  vendor: 'not copied, because it is internal to the source. To copy it, give its full name with --topic',
  outdated:
    "not copied, because an earlier release has created the mirror. To copy it, run 'odradek mirror create --update' with the mirror's name and options",
} as const;

export function selectsTopic(selection: MirrorSelection, name: string): boolean {
  return omissionOf(selection, name) === undefined;
}

/** Whether a selected topic can begin with `prefix`, apart from those that the selection names in full. */
export function selectsPrefix({ topics, excludedTopics }: MirrorSelection, prefix: string): boolean {
  const isWithin = (patterns: readonly string[]): boolean =>
    matchesAny(
      patterns.filter(each => each.endsWith('*')),
      prefix,
    );
  return isWithin(topics) && !isWithin(excludedTopics);
}

/** Only the rights of applications are copied. An administrator of the source gets no rights over this cluster. */
export function selectsAcl(selection: MirrorSelection, acl: Acl): boolean {
  const { resourceType, resourceName, operation } = acl;
  if (resourceType === AclResourceType.TOPIC) return isOfMany(acl) || selectsTopic(selection, resourceName);
  if (resourceType === AclResourceType.GROUP) return isOfMany(acl) || selectsGroup(selection, resourceName);
  if (resourceType === AclResourceType.CLUSTER) return operation === AclOperationCode.IDEMPOTENT_WRITE;
  return resourceType === AclResourceType.TRANSACTIONAL_ID;
}

/**
 * The selected ones of `acls`, those of topics that are copies although the selection has changed, and each denial that
 * one of their grants overlaps.
 */
export function copiedAcls(
  selection: MirrorSelection,
  acls: readonly Acl[],
  isCopy: (topic: string) => boolean,
): Acl[] {
  const { TOPIC, CLUSTER } = AclResourceType;
  const isSelected = (acl: Acl): boolean =>
    selectsAcl(selection, acl) || (acl.resourceType === TOPIC && isCopy(acl.resourceName));
  const selected = acls.filter(isSelected);
  const denials = acls
    .filter(acl => denies(acl) && !isSelected(acl))
    .filter(({ resourceType, operation }) => resourceType !== CLUSTER || operation === AclOperationCode.ALL)
    .map(acl =>
      acl.resourceType === CLUSTER ? { ...acl, operation: AclOperationCode.IDEMPOTENT_WRITE } : acl,
    );
  if (denials.length === 0) return selected;
  // A selected grant on a single topic or group shares it with no denial that is left.
  const grants = selected.filter(acl => !denies(acl) && (isOfMany(acl) || acl.resourceType === CLUSTER));
  return [...selected, ...denials.filter(overlapsAnyOf(grants))];
}

/** The names that a list gives in full. */
export function literalNames(patterns: readonly string[]): string[] {
  return patterns.filter(pattern => !pattern.endsWith('*'));
}
