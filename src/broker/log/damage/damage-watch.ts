import type { Timers } from '../../../common/runtime/runtime.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import type { Damage } from '../segment/log-segment.ts';
import type { TopicPartition } from '../topic-partition.ts';

interface WatchedLog {
  readonly logDirectory: string;
  readonly damage: { readonly all: readonly Damage[] };
}

/** Called synchronously, when `log.damage.all` already shows the change. Must not throw. */
export type DamageListener<Log> = (log: Log, damage: Damage, change: 'found' | 'cleared') => void;

/** The parts of a {@link DamageWatch} that the checks use. */
export type DamageSink = Omit<DamageWatch<WatchedLog>, 'logs' | 'stop'>;

/** The confirmed damage of all logs of a broker. */
export class DamageWatch<Log extends WatchedLog> {
  /** The pauses of all checks. */
  readonly sleepers: Sleepers;
  /** `healing.repair.enable` */
  readonly mayRepair: () => boolean;
  /** Whether another replica, a tier or a backup may have the records of a partition. */
  readonly hasCopies: (partition: TopicPartition) => boolean;
  /** The bytes that all checks have judged. */
  checkedBytes = 0;
  isStopped = false;
  private readonly damaged = new Set<Log>();
  private readonly listeners = new Set<DamageListener<Log>>();

  constructor(
    timers: Timers,
    mayRepair: () => boolean = () => true,
    hasCopies = (_: TopicPartition) => false,
  ) {
    this.hasCopies = hasCopies;
    this.mayRepair = mayRepair;
    this.sleepers = new Sleepers(timers);
  }

  /** The logs that have damage. */
  get logs(): ReadonlySet<Log> {
    return this.damaged;
  }

  /** Returns the function that removes the listener. Damage that is already in {@link logs} is not repeated. */
  listen(listener: DamageListener<Log>): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  /** For `LogDamage`. */
  announce(log: Log, damage: Damage, change: 'found' | 'cleared'): void {
    if (log.damage.all.length > 0) this.damaged.add(log);
    else this.damaged.delete(log);
    for (const listener of [...this.listeners]) listener(log, damage, change);
  }

  /** Ends all checks after their current read. */
  stop(): void {
    this.isStopped = true;
    this.sleepers.wakeAll();
  }
}
