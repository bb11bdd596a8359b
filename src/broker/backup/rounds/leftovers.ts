import type { BackupContext } from '../backup-context.ts';
import type { BackupObject, BackupSurvey } from '../format/backup-folder.ts';
import { removeNamed } from '../format/backup-format.ts';

/** A manifest whose write was given up may still arrive, and name the objects of its round. */
const OWN_GRACE_MAX_MS = 300_000;
/** A broker that is only cut off goes on with the objects of its failed rounds. */
const ABSENT_GRACE_MS = 86_400_000;

/**
 * Finds the objects of rounds that no manifest has followed. The sweep must leave them, because only their broker knows
 * whether it will use them. So each broker removes its own, and those of brokers that are gone.
 */
export class Leftovers {
  private readonly context: BackupContext;
  /** By key, on the monotonic clock. A restart forgets it, and only delays removals. */
  private seenSince = new Map<string, number>();

  constructor(context: BackupContext) {
    this.context = context;
  }

  /** The objects of rounds that no manifest has followed, as far as no manifest names them. */
  async unpublished({ objects, manifests, corrupt }: BackupSurvey): Promise<BackupObject[]> {
    if (corrupt.length > 0) return [];
    const published = new Map<number, number>();
    for (const each of objects) {
      if (each.capturedMs !== undefined)
        published.set(each.brokerId, Math.max(each.round, published.get(each.brokerId) ?? 0));
    }
    const later = objects.filter(({ round, brokerId }) => round > (published.get(brokerId) ?? 0));
    const left = new Map(later.map(each => [each.name, each]));
    // A broker's manifests may be lost, while its successor needs its objects.
    for (const { entries } of manifests) await removeNamed(left, entries, this.context.pause);
    return [...left.values()];
  }

  /** Returns the keys to remove. `unused` returns the objects that no later manifest of this broker can name. */
  due(unpublished: readonly BackupObject[], unused: (own: BackupObject[]) => BackupObject[]): string[] {
    const { brokerId, config, runtime, metadata, hasSession } = this.context;
    const isAbsent = (id: number): boolean => hasSession() && metadata().cluster.broker(id)?.fenced !== false;
    const left = [
      ...unused(unpublished.filter(each => each.brokerId === brokerId)),
      ...unpublished.filter(each => each.brokerId !== brokerId && isAbsent(each.brokerId)),
    ];
    const nowMs = runtime.clock.monotonicMs();
    const before = this.seenSince;
    this.seenSince = new Map(left.map(({ key }) => [key, before.get(key) ?? nowMs]));
    const ownGraceMs = Math.min(OWN_GRACE_MAX_MS, config.long('backup.history.ms'));
    return left
      .filter(
        each =>
          nowMs - this.seenSince.get(each.key)! >=
          (each.brokerId === brokerId ? ownGraceMs : ABSENT_GRACE_MS),
      )
      .map(({ key }) => key);
  }
}
