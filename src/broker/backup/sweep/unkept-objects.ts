import type { BackupObject } from '../format/backup-folder.ts';
import { removeNamed } from '../format/backup-format.ts';
import type { BackupHistory } from '../points/backup-history.ts';
import { areAdjacent, type Point, roundIn, startOfRun } from '../format/point-format.ts';

/**
 * Removes the points of a backup that are not in `kept`, and then the manifests and objects that no kept state needs.
 * `historyFromMs` is the backup's clock at the start of its history.
 */
export async function removeUnkept(
  history: BackupHistory,
  kept: { has(point: Point): boolean },
  historyFromMs: number,
  mayDelete: () => boolean,
): Promise<void> {
  const { folder, doubles, pins, survey, pause } = history;
  const [first] = history.points;
  // The states before the very first point stay as long as that point is in the history.
  if (!mayDelete() || first === undefined || (first.sequence === 1 && first.clockMs > historyFromMs)) return;
  const points = history.points.filter(point => kept.has(point));
  const remove = async (all: readonly { readonly key: string }[]): Promise<void> => {
    if (all.length > 0 && mayDelete()) await folder.store.remove(all.map(({ key }) => key));
  };
  // The points go first, so that no restore chooses a state that is being removed.
  await remove([...doubles, ...history.points.filter(point => !kept.has(point))]);

  const published = new Map(survey.manifests.map(({ object }) => [object.brokerId, object.round]));
  const runs = points.flatMap((point, slot) => {
    if (areAdjacent(point, points[slot + 1])) return [];
    const from = history.soundContentOf(points[startOfRun(points, slot)]!);
    return [{ from, to: slot === points.length - 1 ? undefined : history.soundContentOf(point) }];
  });
  // An object of a round above the broker's newest manifest belongs to a manifest that is still to come.
  const isYoung = ({ brokerId, round }: BackupObject): boolean =>
    round > (published.get(brokerId) ?? -1) ||
    runs.some(
      ({ from, to }) =>
        round > (roundIn(from, brokerId) ?? -1) &&
        (to === undefined || round <= (roundIn(to, brokerId) ?? -1)),
    );
  const old = survey.objects.filter(object => !isYoung(object));
  const manifests = new Set(
    [...points, ...pins].flatMap(point => history.contentOf(point)?.manifests.map(({ name }) => name) ?? []),
  );
  for (const { object } of survey.manifests) manifests.add(object.name);
  const unneeded = new Map<string, BackupObject>();
  for (const each of old) {
    if (each.capturedMs === undefined) unneeded.set(each.name, each);
    await pause?.();
  }
  for await (const needs of history.needs(history.startsOfRuns(points))) {
    for (const name of needs.objects()) {
      unneeded.delete(name);
      await pause?.();
    }
    await removeNamed(unneeded, needs.unpinned, pause);
  }
  await remove(old.filter(({ name, capturedMs }) => capturedMs !== undefined && !manifests.has(name)));
  await remove([...unneeded.values()]);
}
