import { sameList } from '../../../common/base/collections/lists.ts';

/** A link fails after 0.9 timeouts at the earliest, and a running broker reports at least once in 0.6 timeouts. */
const GAP_TIMEOUTS = 0.8;
/** After a silence, the other brokers get this long to report that they have answers again. */
const SETTLE_TIMEOUTS = 0.5;

/** The heartbeats of a broker since its last gap. Monotonic clock, ms. */
interface Contact {
  readonly firstMs: number;
  readonly lastMs: number;
}

/**
 * Finds the brokers that may be paused, or were until a moment ago. Their missing answers are no evidence against a
 * link. Such a broker may continue with acknowledged records that no follower has, so only the end of its session
 * takes its leaderships. Times are shares of `healing.handover.timeout.ms`.
 */
export class SilentBrokers {
  /** As of the latest heartbeat of any broker. */
  ids: readonly number[] = [];
  private readonly contacts = new Map<number, Contact>();

  clear(): void {
    this.ids = [];
    this.contacts.clear();
  }

  /** Notes a heartbeat of one of `brokerIds`. Returns whether {@link ids} has changed. */
  hear(brokerId: number, brokerIds: Iterable<number>, nowMs: number, timeoutMs: number): boolean {
    const firstMsOf = (id: number): number => {
      const contact = this.contacts.get(id);
      return contact && nowMs - contact.lastMs < GAP_TIMEOUTS * timeoutMs ? contact.firstMs : nowMs;
    };
    this.contacts.set(brokerId, { firstMs: firstMsOf(brokerId), lastMs: nowMs });
    const before = this.ids;
    this.ids = [...brokerIds].filter(id => nowMs - firstMsOf(id) < SETTLE_TIMEOUTS * timeoutMs);
    return !sameList(before, this.ids);
  }
}
