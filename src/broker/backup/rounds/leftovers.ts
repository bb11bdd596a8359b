import type { BackupContext } from '../backup-context.ts';
import type { BackupObject, BackupSurvey } from '../format/backup-folder.ts';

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

  /** Returns the keys to remove. `inUse` has the objects that a later manifest of this broker can name. */
  due({ objects, manifests, damaged }: BackupSurvey, inUse: (object: BackupObject) => boolean): string[] {
    const { brokerId, config, runtime, metadata, hasSession } = this.context;
    const published = new Map<number, number>();
    for (const each of objects) {
      if (each.capturedMs !== undefined)
        published.set(each.brokerId, Math.max(each.round, published.get(each.brokerId) ?? 0));
    }
    // A broker's manifests may be lost, while its successor needs its objects.
    const named = new Set(
      manifests.flatMap(({ entries }) => entries.flatMap(({ pieces }) => pieces.map(({ object }) => object))),
    );
    const isAbsent = (id: number): boolean => hasSession() && metadata().cluster.broker(id)?.fenced !== false;
    const left = objects.filter(
      each =>
        damaged.length === 0 &&
        each.round > (published.get(each.brokerId) ?? 0) &&
        !named.has(each.name) &&
        (each.brokerId === brokerId ? !inUse(each) : isAbsent(each.brokerId)),
    );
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
