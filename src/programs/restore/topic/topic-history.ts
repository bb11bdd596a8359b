import type { ObjectStore, StoredObject } from '../../../broker/tiered/store/object-store.ts';
import { formatTime } from '../../../common/base/text/time-text.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import {
  type BackupStore,
  type RestoreSource,
  readSource,
  type SourceChoice,
} from '../source/restore-source.ts';

/** The history is looked at in at least this many even steps. */
const EVEN_STEPS = 16;
const EXACT_LOOKS = 200;

/**
 * Reads the backup at `untilMs`, or else at the last time at which it had the topic. Refuses to choose between several
 * topics of one name: after a deletion, a client often creates an empty one. Throws {@link ToolError}.
 */
export async function readSourceWith(
  store: BackupStore,
  choice: SourceChoice,
  topic: string,
  onProgress: (done: number, total: number) => void,
): Promise<RestoreSource> {
  const source = await readSource(store, choice);
  const idIn = ({ image }: RestoreSource): Uuid | undefined => image.topics.topic(topic)?.id;
  const { name } = source.folder;
  if (choice.untilMs !== undefined) {
    if (idIn(source) !== undefined) return source;
    throw new ToolError(
      `the backup had no topic ${topic} at ${formatTime(source.newestMs)}. Without --until its last state is looked for`,
    );
  }
  const readAt = (untilMs: number, from = store) => readSource(from, { ...choice, from: name, untilMs });
  let listedOnce = withKeptLists(store);
  const lookAt = (untilMs: number) =>
    readAt(untilMs, listedOnce).catch(error => {
      if (!(error instanceof ToolError)) throw error;
      // A sweep may have removed an object since it was listed.
      listedOnce = withKeptLists(store);
      return readAt(untilMs, listedOnce);
    });
  const earlier = (await source.folder.listManifests())
    .map(({ capturedMs }) => capturedMs!)
    .filter(timeMs => timeMs < source.newestMs);
  const times = [source.newestMs, ...new Set(earlier.sort((a, b) => b - a))];
  const lives = await firstPlaces(times.length, async index => {
    onProgress(index, times.length);
    try {
      const state = index === 0 ? source : await lookAt(times[index]!);
      const objects = state.survey.manifests.map(({ metadataObject }) => metadataObject);
      return { topicId: idIn(state), metadata: objects.sort().join() };
    } catch (error) {
      // A time at which the backup has no whole state.
      if (error instanceof ToolError) return { topicId: undefined, metadata: '' };
      throw error;
    }
  });
  if (lives.size === 0) {
    throw new ToolError(
      `no topic ${topic} was found in the backup ${name}, which goes back to ${formatTime(times.at(-1)!)}. ` +
        'If the topic was there only for a short while, give a time of that while with --until',
    );
  }
  if (lives.size > 1) {
    const lines = [...lives].map(([id, index]) => `  --until=${formatTime(times[index]!)}   topic id ${id}`);
    throw new ToolError(
      `${topic} was deleted and created again. Choose one of these topics by its last backup; the newest comes first:\n${lines.join('\n')}`,
    );
  }
  const [index] = lives.values();
  return index === 0 ? source : await readAt(times[index!]!);
}

/** Lists each prefix only once. Earlier states get no new objects, and a search looks at up to hundreds of them. */
export function withKeptLists(store: BackupStore): BackupStore {
  const lists = new Map<string, Promise<StoredObject[]>>();
  const list = async (prefix: string): Promise<StoredObject[]> => {
    if (!lists.has(prefix)) lists.set(prefix, store.segments.objects.list(prefix));
    return [...(await lists.get(prefix)!)];
  };
  const objects: ObjectStore = Object.create(store.segments.objects, { list: { value: list } });
  return { ...store, segments: Object.create(store.segments, { objects: { value: objects } }) };
}

/** One time of a history. */
export interface Look {
  readonly topicId: Uuid | undefined;
  /** Equal at two times only if the metadata has not changed between them. */
  readonly metadata: string;
}

/**
 * Finds the first index of each topic id among `count` times, by halving every range in which the metadata changes.
 * After {@link EXACT_LOOKS} it halves only where the ids differ, and can miss a topic that was there for a short while.
 */
export async function firstPlaces(
  count: number,
  lookAt: (index: number) => Promise<Look>,
): Promise<Map<Uuid, number>> {
  const places = new Map<Uuid, number>();
  let looks = 0;
  let before: { readonly index: number; readonly look?: Look } = { index: -1 };
  const goTo = async (index: number): Promise<void> => {
    const look = await lookAt(index);
    looks++;
    const hasChanged = (): boolean =>
      look.topicId !== before.look?.topicId ||
      (looks < EXACT_LOOKS && look.metadata !== before.look?.metadata);
    while (index - before.index > 1 && hasChanged()) await goTo((before.index + index) >> 1);
    if (look.topicId !== undefined && !places.has(look.topicId)) places.set(look.topicId, index);
    before = { index, look };
  };
  for (let step = 0; step <= EVEN_STEPS; step++) {
    const index = Math.round(((count - 1) * step) / EVEN_STEPS);
    if (index > before.index) await goTo(index);
  }
  return places;
}
