import { Errors, invalidRequest, KafkaError } from '../../../common/protocol/errors.ts';
import type {
  AlterMirrorRequest,
  MirrorAction,
} from '../../../common/protocol/messages/30007-alter-mirror.ts';
import {
  type ControllerDecision,
  type ControllerResult,
  splittableResult,
} from '../../controller/controller-result.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import { MIRROR_NODE_FEATURE } from '../../metadata/features.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import {
  allGroupsCheckpointOf,
  copyRecord,
  definitionRecord,
  isPromoting,
  type Mirror,
  type MirrorDefinition,
  mirrorRecord,
  mirrorsOf,
} from '../../metadata/mirrors.ts';
import { type MetadataRecord, metadataRecord } from '../../metadata/records/metadata-record.ts';
import { checkName, checkSelection, versioned } from '../shared/selection.ts';

const MIRRORS_MAX = 100;

/**
 * Decides an operator's change to a mirror. Throws INVALID_REQUEST, RESOURCE_NOT_FOUND, UNSUPPORTED_VERSION while a
 * node does not know mirrors, and INVALID_UPDATE_VERSION if another change has overtaken the request.
 *
 * ```text
 *  create ──► copying ◄──► paused
 *                └──► promoting ◄──┘      a topic: copying ──► promoting ──► halted ──► an ordinary topic
 * ```
 */
export function alterMirror(
  image: MetadataImage,
  clusterId: string,
  request: AlterMirrorRequest,
): ControllerDecision<void> {
  const action = request.action as MirrorAction;
  if (action === 'create') return done(create(image, clusterId, request));
  // The first attempt may have succeeded.
  if (action === 'delete' && mirrorsOf(image.configs).get(request.name)?.id !== request.mirrorId)
    return done([]);
  const mirror = mirrorOf(image, request);
  const { revision = 0 } = mirror;
  if (request.revision >= 0 && request.revision !== revision)
    throw new KafkaError(
      Errors.INVALID_UPDATE_VERSION,
      'the mirror has changed meanwhile. Run the command again',
    );
  // Even a request that changes nothing else counts, so that an earlier one cannot follow it.
  const revised = (changes: Partial<MirrorDefinition> = {}): MetadataRecord =>
    definitionRecord(mirror.name, { ...mirror, ...changes, revision: revision + 1 });
  if (action === 'delete') return done(remove(image, mirror, request));
  if (action === 'promote') {
    const names = copiesToPromote(image, mirror, request);
    // One record, so that the promotion of thousands of topics cannot end halfway.
    if (request.isLast) return done([revised({ state: 'promoting' })]);
    const lastCheckpointMs = allGroupsCheckpointOf(mirror);
    return done([
      revised(),
      ...names.map(name => copyRecord(name, { ...mirror.copies.get(name)!, lastCheckpointMs })),
    ]);
  }
  if (mirror.state === 'promoting')
    throw invalidRequest(`the mirror '${mirror.name}' was promoted, so it can only be deleted`);
  switch (action) {
    case 'select':
      checkSelection(request.selection);
      return done([revised({ selection: versioned(request.selection) })]);
    case 'pause':
      return done([revised({ state: 'paused' })]);
    case 'resume':
      return done([revised({ state: 'copying' })]);
    case 'recopy':
      return done([revised(), ...discard(image, mirror, copiesNamed(image, mirror, request))]);
    default:
      throw invalidRequest('there is no such action on a mirror');
  }
}

/** Throws RESOURCE_NOT_FOUND. */
export function mirrorOf(
  { configs }: MetadataImage,
  { name, mirrorId }: Pick<AlterMirrorRequest, 'name' | 'mirrorId'>,
): Mirror {
  const mirror = mirrorsOf(configs).get(name);
  if (mirror?.id === mirrorId) return mirror;
  throw new KafkaError(Errors.RESOURCE_NOT_FOUND, 'the mirror was deleted');
}

/** Each prefix of the records leaves a valid state, and a second attempt goes on from there. */
function done(records: readonly MetadataRecord[]): ControllerResult<void> {
  return splittableResult(records, undefined);
}

function create(image: MetadataImage, clusterId: string, request: AlterMirrorRequest): MetadataRecord[] {
  const { name, mirrorId: id, sourceClusterId, selection } = request;
  checkName(name);
  checkSelection(selection);
  const mirrors = mirrorsOf(image.configs);
  if (mirrors.get(name)?.id === id) return [];
  if (mirrors.has(name))
    throw invalidRequest(`there is a mirror '${name}' already. To change what it copies, add --update`);
  if (mirrors.size >= MIRRORS_MAX) throw invalidRequest(`a cluster has at most ${MIRRORS_MAX} mirrors`);
  if (sourceClusterId === clusterId || !/^.{1,255}$/.test(sourceClusterId))
    throw invalidRequest('the source must be another cluster');
  const older = olderNodeOf(image);
  if (older !== undefined) throw new KafkaError(Errors.UNSUPPORTED_VERSION, older);
  return [definitionRecord(name, { id, state: 'copying', sourceClusterId, selection: versioned(selection) })];
}

/** Names a registered node that would take writes to mirrored topics, with the remedy. */
export function olderNodeOf({ cluster }: MetadataImage): string | undefined {
  const nodes = [...cluster.brokers.values(), ...cluster.controllers.values()];
  const older = nodes.find(({ supportedFeatures }) => !supportedFeatures.has(MIRROR_NODE_FEATURE));
  if (older === undefined) return undefined;
  return `node ${older.id} runs Apache Kafka. Migrate it first, or unregister it if it is gone`;
}

/** The copies of the request that the mirror still has. One with another topic id was discarded and begun anew. */
function copiesNamed(image: MetadataImage, mirror: Mirror, { topics }: AlterMirrorRequest): string[] {
  if (topics === null) return [...mirror.copies.keys()];
  const present = topics.filter(
    ({ name, topicId }) => mirror.copies.has(name) && image.topics.topic(name)?.id === topicId,
  );
  return [...new Set(present.map(({ name }) => name))];
}

function copiesToPromote(image: MetadataImage, mirror: Mirror, request: AlterMirrorRequest): string[] {
  const isOpen = (name: string): boolean => !isPromoting(mirror, mirror.copies.get(name)!);
  const named = new Set(copiesNamed(image, mirror, request));
  const isMissing = request.topics?.some(({ name }) => !named.has(name) && !mirror.promotions.has(name));
  const hasOthers =
    request.isLast && [...mirror.copies.keys()].some(name => !named.has(name) && isOpen(name));
  if (isMissing || hasOthers)
    throw invalidRequest('the topics of the mirror have changed meanwhile. Run the command again');
  return [...named].filter(isOpen);
}

/** The coordinator creates a copy again if the source has the topic. */
function discard(image: MetadataImage, mirror: Mirror, names: readonly string[]): MetadataRecord[] {
  return names.map(name => {
    if (isPromoting(mirror, mirror.copies.get(name)!))
      throw invalidRequest(`${name} is being promoted. 'odradek mirror status' shows what that waits for`);
    return metadataRecord('RemoveTopicRecord', { topicId: image.topics.topic(name)!.id });
  });
}

/** The promoted topics and the copied ACLs stay. */
function remove(image: MetadataImage, mirror: Mirror, request: AlterMirrorRequest): MetadataRecord[] {
  const named = copiesNamed(image, mirror, request);
  if (named.length < mirror.copies.size) {
    throw invalidRequest(
      `the mirror '${mirror.name}' has topics that are not promoted. Keep them with 'odradek mirror promote', ` +
        'or delete them too with --discard-copies',
    );
  }
  const records = discard(image, mirror, named);
  for (const { resource, values } of image.configs.ofType(ConfigResourceType.MIRROR)) {
    if (!resource.name.startsWith(`${mirror.name}/`)) continue;
    for (const key of values.keys()) records.push(mirrorRecord(resource.name, key, null));
  }
  return [
    ...records,
    ...['checkpoint', 'partial', 'settings', 'definition'].map(key => mirrorRecord(mirror.name, key, null)),
  ];
}
