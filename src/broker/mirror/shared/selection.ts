import { matchesAny } from '../../../common/base/text/name-patterns.ts';
import { MIRRORED_KEYS } from '../../../common/config/topic/mirrored-keys.ts';
import { OWN_TOPIC_KEY_NAMES } from '../../../common/config/keys/topic-keys.ts';
import { validateTopicConfig } from '../../../common/config/topic/topic-config.ts';
import { invalidRequest } from '../../../common/protocol/errors.ts';
import type { MirrorSelection } from '../../../common/protocol/mirror-structs.ts';
import {
  type Acl,
  AclOperationCode,
  AclResourceType,
  PatternType,
  WILDCARD,
} from '../../../common/security/acl/acl.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';

/** It becomes the name of a file, on file systems that may ignore case. */
const MIRROR_NAME = /^[a-z0-9][a-z0-9_-]{0,63}$/;
/** In these topics a cluster keeps its own state. They are copied only if a mirror names them in full. */
const SYSTEM_TOPICS = ['__*', '_confluent*', '_redpanda*'];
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
      ? `${name} cannot be set on copies: only the keys of replication and of the tier are local`
      : validateTopicConfig(name, value);
    if (problem !== undefined) throw invalidRequest(problem);
  }
}

export function selectsTopic({ topics, excludedTopics }: MirrorSelection, name: string): boolean {
  if (Object.values<string>(InternalTopic).includes(name) || matchesAny(excludedTopics, name)) return false;
  return topics.includes(name) || (matchesAny(topics, name) && !matchesAny(SYSTEM_TOPICS, name));
}

export function selectsGroup({ groups, excludedGroups }: MirrorSelection, id: string): boolean {
  return matchesAny(groups, id) && !matchesAny(excludedGroups, id);
}

/** Only the rights of applications are copied. An administrator of the source gets no rights over this cluster. */
export function selectsAcl(selection: MirrorSelection, acl: Acl): boolean {
  const { resourceType, resourceName, patternType, operation } = acl;
  const isOfMany = patternType === PatternType.PREFIXED || resourceName === WILDCARD;
  if (resourceType === AclResourceType.TOPIC) return isOfMany || selectsTopic(selection, resourceName);
  if (resourceType === AclResourceType.GROUP) return isOfMany || selectsGroup(selection, resourceName);
  if (resourceType === AclResourceType.CLUSTER) return operation === AclOperationCode.IDEMPOTENT_WRITE;
  return resourceType === AclResourceType.TRANSACTIONAL_ID;
}

/** The names that a list gives in full. */
export function literalNames(patterns: readonly string[]): string[] {
  return patterns.filter(pattern => !pattern.endsWith('*'));
}
