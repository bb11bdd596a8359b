import { compareText } from '../../base/collections/lists.ts';
import { Errors, errorCodeOf, KafkaError } from '../../protocol/errors.ts';
import {
  ALTER_MIRROR,
  type AlterMirrorRequest,
  type MirrorAction,
} from '../../protocol/messages/30007-alter-mirror.ts';
import { DESCRIBE_MIRRORS, type DescribedMirror } from '../../protocol/messages/30008-describe-mirrors.ts';
import {
  CHECK_MIRROR,
  type CheckMirrorRequest,
  type CheckMirrorResponse,
} from '../../protocol/messages/30009-check-mirror.ts';
import type { CopyProgress, MirrorNote, MirrorSelection } from '../../protocol/mirror-structs.ts';
import { randomUuid } from '../../base/uuid.ts';
import type { Input } from '../../protocol/schema.ts';
import { type ClusterClient, failOn, REQUEST_TIMEOUT_MS, topLevel } from '../cluster/cluster-client.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import { comparePartitions, partitionKey } from '../cluster/topic-partition.ts';
import type { HostAndPort } from '../connection/network-client.ts';

/** A broker may need several attempts of its own to find out that the source does not answer. */
const CHECK_TIMEOUT_MS = 120_000;
/** A coordinator that loses power never answers, and the promotion must have time left to ask its successor. */
const PROMOTION_CHECK_TIMEOUT_MS = 45_000;
const DESCRIBE_TIMEOUT_MS = 5_000;

/** A mirror with the reports of all brokers. `partitions` has every partition of the topics that are not promoted. */
export type MirrorStatus = DescribedMirror;

/** Describes the mirror `name`, or all. A partition whose leader does not answer is `waiting`, without offsets. */
export async function describeMirrors(client: ClusterClient, name = ''): Promise<MirrorStatus[]> {
  const what = 'describe the mirrors';
  const { mirrors } = await client.ask(what, DESCRIBE_MIRRORS, { name }, topLevel);
  if (mirrors.length === 0) return [];
  const reports = new Map<number, readonly DescribedMirror[]>();
  const asked = Array.from(await client.brokers(), async ([id, address]) => {
    const options = { timeoutMs: DESCRIBE_TIMEOUT_MS };
    reports.set(
      id,
      (await client.send(what, address, DESCRIBE_MIRRORS, { name, isBrief: true }, options)).mirrors,
    );
  });
  await Promise.allSettled(asked);
  return mergeReports(mirrors, reports);
}

/** Adds the answers of all brokers, by their ids, to the `mirrors` that one has described in full. */
export function mergeReports(
  mirrors: readonly DescribedMirror[],
  reports: ReadonlyMap<number, readonly DescribedMirror[]>,
): MirrorStatus[] {
  return mirrors.map(mirror => merged(mirror, reports)).sort((a, b) => compareText(a.name, b.name));
}

function merged(
  mirror: DescribedMirror,
  reports: ReadonlyMap<number, readonly DescribedMirror[]>,
): MirrorStatus {
  const own = (report: readonly DescribedMirror[] = []) =>
    report.find(each => each.mirrorId === mirror.mirrorId);
  const reported = new Map<string, CopyProgress>();
  for (const each of [...reports.values()].flatMap(report => own(report)?.partitions ?? [])) {
    const key = partitionKey(each.topicId, each.partition);
    // A former leader may still answer.
    if (each.endOffset >= (reported.get(key)?.endOffset ?? -1)) reported.set(key, each);
  }
  const partitions = mirror.topics.flatMap(({ name: topic, topicId, state, partitionCount }) =>
    Array.from(
      { length: state === 'promoted' ? 0 : partitionCount },
      (_, partition) =>
        reported.get(partitionKey(topicId, partition)) ?? { topic, topicId, partition, ...UNREPORTED },
    ),
  );
  const notes = own(reports.get(mirror.coordinatorId))?.notes ?? [NO_COORDINATOR];
  const topics = mirror.topics.toSorted((a, b) => compareText(a.name, b.name));
  return { ...mirror, topics, notes, partitions: partitions.sort(comparePartitions) };
}

const UNREPORTED = {
  state: 'waiting',
  reason: 'its leader in this cluster is unavailable',
  startOffset: -1,
  endOffset: -1,
  stableOffset: -1,
  sourceEndOffset: -1,
  lagMs: -1,
  isFirstCopy: false,
  isUnverified: false,
};

const NO_COORDINATOR: MirrorNote = {
  level: 'warning',
  topic: '',
  group: '',
  text: 'the coordinator of the mirror is unavailable, so new topics and group offsets are not copied, and no promotion can finish. Check that all partitions of __consumer_offsets have leaders',
};

/** Rejects with RESOURCE_NOT_FOUND if there is no such mirror. */
export async function describeMirror(client: ClusterClient, name: string): Promise<MirrorStatus> {
  const [mirror] = name === '' ? [] : await describeMirrors(client, name);
  if (mirror !== undefined) return mirror;
  throw new KafkaError(
    Errors.RESOURCE_NOT_FOUND,
    `there is no mirror '${name}'. 'odradek mirror status' lists them`,
  );
}

/**
 * A request names the revision of the mirror that it follows, so one that was given up cannot undo a later change.
 * While the caller waits, its request is not late, and is sent again with the present revision.
 */
export async function alterMirror(
  client: ClusterClient,
  { name, mirrorId, revision = -1 }: Pick<MirrorStatus, 'name' | 'mirrorId'> & { readonly revision?: number },
  action: MirrorAction,
  fields: Input<typeof AlterMirrorRequest> = {},
): Promise<void> {
  const what = `${action === 'select' ? 'change' : action} the mirror`;
  const body = { name, mirrorId, action, revision, timeoutMs: REQUEST_TIMEOUT_MS - 1_000, ...fields };
  for (const retry = new RetryTimer(client.runtime, client.retryTimeoutMs); ;) {
    try {
      return void (await client.ask(what, ALTER_MIRROR, { ...body }, topLevel));
    } catch (error) {
      if (errorCodeOf(error) !== Errors.INVALID_UPDATE_VERSION || retry.isExpired) throw error;
    }
    await retry.pause();
    const { mirrors } = await client.ask(what, DESCRIBE_MIRRORS, { name, isBrief: true }, topLevel);
    body.revision = mirrors[0]?.revision ?? body.revision;
  }
}

/** `sourceClusterId` comes from {@link checkSource}. */
export function createMirror(
  client: ClusterClient,
  name: string,
  sourceClusterId: string,
  selection: MirrorSelection,
): Promise<void> {
  const mirrorId = randomUuid(size => client.runtime.random.bytes(size));
  return alterMirror(client, { name, mirrorId }, 'create', { sourceClusterId, selection });
}

/** Has one broker look at what `selection` would copy, and all others try their own files. */
export async function checkSource(
  client: ClusterClient,
  name: string,
  selection: MirrorSelection,
): Promise<CheckMirrorResponse> {
  const brokers = [...(await client.brokers())];
  const answers = await Promise.all(
    brokers.map(([id, address], index) =>
      check(client, address, { name, kind: index === 0 ? 'survey' : 'access', selection }).catch(error => {
        if (errorCodeOf(error) !== Errors.UNSUPPORTED_VERSION) throw error;
        throw new KafkaError(Errors.UNSUPPORTED_VERSION, `node ${id} runs Apache Kafka. Migrate it first`);
      }),
    ),
  );
  const survey = answers[0]!;
  const notes = [...survey.notes];
  for (const [index, { sourceClusterId, notes: own }] of answers.entries()) {
    const prefix = `broker ${brokers[index]![0]}: `;
    const texts = own.map(({ text }) => text).filter(text => !survey.notes.some(each => each.text === text));
    if (own.length === 0 && sourceClusterId !== (survey.sourceClusterId || sourceClusterId))
      texts.push(
        `its properties file points to a different cluster than the file of broker ${brokers[0]![0]}`,
      );
    for (const text of texts)
      notes.push({
        level: 'problem',
        topic: '',
        group: '',
        text: text.startsWith(prefix) ? text : prefix + text,
      });
  }
  return { ...survey, notes };
}

/** Has the coordinator take a last checkpoint. Without notes, a promotion of the answer's topics loses nothing. */
export async function checkPromotion(
  client: ClusterClient,
  { name, coordinatorId }: MirrorStatus,
  topics: readonly string[] | null,
): Promise<Pick<CheckMirrorResponse, 'topics' | 'notes'>> {
  const address = (await client.brokers()).get(coordinatorId);
  try {
    if (address !== undefined)
      return await check(client, address, { name, kind: 'promotion', topics: topics && [...topics] });
  } catch (error) {
    const hasMoved: readonly number[] = [
      Errors.NOT_COORDINATOR,
      Errors.NETWORK_EXCEPTION,
      Errors.REQUEST_TIMED_OUT,
    ];
    if (!hasMoved.includes(errorCodeOf(error))) throw error;
  }
  return { topics: [], notes: [NO_COORDINATOR] };
}

async function check(client: ClusterClient, address: HostAndPort, body: Input<typeof CheckMirrorRequest>) {
  const what = 'check the mirror';
  const timeoutMs = body.kind === 'promotion' ? PROMOTION_CHECK_TIMEOUT_MS : CHECK_TIMEOUT_MS;
  const answer = await client.send(what, address, CHECK_MIRROR, body, { timeoutMs });
  failOn(what, answer);
  return answer;
}
