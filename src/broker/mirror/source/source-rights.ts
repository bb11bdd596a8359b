import { chunksOf } from '../../../common/base/collections/lists.ts';
import { listAcls } from '../../../common/client/admin/acls.ts';
import { OPEN_KEY, type OpenKeyValue, readOpenKey } from '../../../common/client/admin/open-resources.ts';
import { Errors, errorCodeOf, errorName } from '../../../common/protocol/errors.ts';
import type { MirrorNote, MirrorSelection } from '../../../common/protocol/mirror-structs.ts';
import { type Acl, AclResourceType, PatternType } from '../../../common/security/acl/acl.ts';
import { isOfMany } from '../../../common/security/acl/acl-patterns.ts';
import type { Mirror } from '../../metadata/mirrors.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { note } from '../shared/notes.ts';
import { copiedAcls, selectsPrefix, selectsTopic } from '../shared/selection.ts';
import { wantedAcls } from '../shared/wanted-acls.ts';
import type { SourceCluster, SourceView } from './source-cluster.ts';

const { TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER } = AclResourceType;
const NAMES_PER_REQUEST = 500;
/** A prefix counts as hidden if the login may describe none of these names after it. A longer prefix may hide one. */
const PROBES = ['Q0-odradek-probe', '9z-odradek-probe'];

/** The ACLs that a mirror copies, out of all `acls` of its source. */
export function aclsToCopy(
  { config, metadata }: MirrorBroker,
  selection: MirrorSelection,
  mirror: Mirror | undefined,
  acls: readonly Acl[],
): Acl[] {
  const copied = copiedAcls(selection, acls, name => mirror?.copies.has(name) ?? false);
  const isOfCluster = ({ resourceType }: Acl): boolean => resourceType === CLUSTER;
  if (!config().boolean(OPEN_KEY) || !copied.some(isOfCluster)) return copied;
  // The first ACL of an open cluster would shut its administrators out, and they could not delete it.
  return [...metadata().acls.acls.values()].some(isOfCluster)
    ? copied
    : copied.filter(acl => !isOfCluster(acl));
}

/**
 * Names the rights that a move would change, and the topics that are hidden from the mirror's login. Rejects with
 * `KafkaError`.
 */
export async function surveyRights(
  broker: MirrorBroker,
  source: SourceCluster,
  view: SourceView,
  selection: MirrorSelection,
  mirror: Mirror | undefined,
): Promise<MirrorNote[]> {
  const { copiesAcls } = selection;
  const hasAuthorizer = broker.config().string('authorizer.class.name') !== '';
  const isOpenHere = broker.config().boolean(OPEN_KEY);
  const notes: MirrorNote[] = [];
  const warn = (text: string): void => void notes.push(note('warning', text));
  let acls: Acl[] = [];
  let code: number = Errors.NONE;
  try {
    acls = await listAcls(source.client);
  } catch (error) {
    code = errorCodeOf(error);
    if (code === Errors.NETWORK_EXCEPTION || code === Errors.REQUEST_TIMED_OUT) throw error;
  }
  const isDenied = code === Errors.CLUSTER_AUTHORIZATION_FAILED;
  if (code !== Errors.NONE && copiesAcls) {
    const cause = isDenied
      ? "the mirror's user needs Describe on the cluster"
      : `the source returns ${errorName(code)}`;
    notes.push(note('problem', `ACLs cannot be copied: ${cause}`));
  }
  if (isDenied)
    warn(
      "the mirror's user lacks Describe on the cluster. Topics and groups that it may not describe are not copied, and cannot be listed here",
    );
  if (copiesAcls && !hasAuthorizer) warn('the copied ACLs have no effect here without authorizer.class.name');
  if (code === Errors.SECURITY_DISABLED) {
    if (hasAuthorizer && !isOpenHere)
      warn(
        'the source has no authorizer, and this cluster has one. Create ACLs for the applications in this cluster',
      );
    return notes;
  }
  if (copiesAcls) {
    const copied = aclsToCopy(broker, selection, mirror, acls);
    // The controller decides on refused ACLs, and the mirror copies the rest meanwhile.
    for (const each of wantedAcls(broker.metadata(), mirror, copied, []).notes)
      notes.push(each.level === 'problem' ? { ...each, level: 'warning' } : each);
    const others = acls.filter(
      acl => !([TOPIC, GROUP, TRANSACTIONAL_ID] as number[]).includes(acl.resourceType),
    );
    const principals = [...new Set(others.map(({ principal }) => principal))].sort().join(', ');
    if (others.length > 0)
      warn(
        `ACLs on the cluster, on delegation tokens and on users are not copied, except IdempotentWrite. This affects ${principals}`,
      );
    if (hasAuthorizer && isOpenHere && copied.some(isOfMany))
      warn(
        `this cluster has ${OPEN_KEY}=true, so a copied wildcard or prefixed ACL also restricts its own resources that had no ACL`,
      );
  } else if (acls.length > 0) warn(`the source has ${acls.length} ACLs. They are not copied without --acls`);
  const difference = hasAuthorizer && differenceOf(await readOpenKey(source.client), isOpenHere);
  if (difference) warn(difference);
  return [...notes, ...(await hiddenTopics(source, view, selection, acls))];
}

function differenceOf(there: OpenKeyValue, isOpenHere: boolean): string | undefined {
  if (there === String(isOpenHere)) return undefined;
  const [effect, advice] = isOpenHere
    ? ['resources without an ACL are open to everybody here, but not at the source', 'the key to false here']
    : [
        'applications lose access to resources without an ACL',
        'the key to true here, or create ACLs for them here',
      ];
  const start = `${OPEN_KEY} is ${isOpenHere} here`;
  if (there === 'true' || there === 'false')
    return `${start}, and ${there} at the source. So ${effect}. Set ${advice}`;
  const cause =
    there === 'hidden'
      ? 'The source sets it, and hides its value'
      : "To read it at the source, the mirror's user needs DescribeConfigs on the cluster";
  return `${start}. ${cause}. If it is ${!isOpenHere} there, ${effect}. Only in that case, set ${advice}`;
}

/**
 * A source does not say whether a hidden topic exists. So this asks for the names and prefixes that the selection and
 * the source's ACLs have. One that is refused is not open, so a new ACL on it shuts nobody out.
 */
async function hiddenTopics(
  source: SourceCluster,
  view: SourceView,
  selection: MirrorSelection,
  acls: readonly Acl[],
): Promise<MirrorNote[]> {
  const names = new Set<string>();
  const prefixes = new Set(selection.topics.flatMap(each => (each.endsWith('*') ? [each.slice(0, -1)] : [])));
  for (const acl of acls) {
    const { resourceType, resourceName: name, patternType } = acl;
    if (resourceType !== TOPIC) continue;
    if (patternType === PatternType.PREFIXED && selectsPrefix(selection, name)) prefixes.add(name);
    if (!isOfMany(acl) && selectsTopic(selection, name) && !view.topics.has(name)) names.add(name);
  }
  const probesOf = (prefix: string): string[] => PROBES.map(ending => prefix + ending);
  const refused = new Set<string>();
  for (const chunk of chunksOf([...names, ...[...prefixes].flatMap(probesOf)], NAMES_PER_REQUEST)) {
    for (const { name, errorCode } of (await source.describe(chunk, 'one if quick')).topics.values())
      if (errorCode === Errors.TOPIC_AUTHORIZATION_FAILED) refused.add(name);
  }
  const hidden = [
    ...[...prefixes]
      .filter(prefix => probesOf(prefix).every(name => refused.has(name)))
      .map(each => `${each}*`),
    ...[...names].filter(name => refused.has(name)),
  ];
  const text =
    "hidden from the mirror's user. If such topics exist, they are not copied. To copy them, allow that user " +
    'Read and DescribeConfigs, and delete any ACL that denies it Describe';
  return hidden.map(topic => note('warning', text, { topic }));
}
