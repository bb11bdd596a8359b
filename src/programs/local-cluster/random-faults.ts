import { createHash } from 'node:crypto';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { nextTurn, sleep } from '../../common/runtime/waits.ts';
import type { ErrorName } from './cluster.ts';
import type { ClientRequest, LocalCluster } from './local-cluster.ts';

type Fault = 'lost answer' | 'slow broker' | 'crash' | 'rebalance' | 'expired session' | { error: ErrorName };

/**
 * The faults that can strike at the requests of each API. A healthy production cluster causes them all, and none loses
 * an acknowledged record. The APIs with which tests prepare and check their topics are never struck.
 */
const DECKS: ReadonlyMap<string, readonly Fault[]> = new Map<string, readonly Fault[]>([
  ['Produce', ['lost answer', 'lost answer', { error: 'NOT_LEADER_OR_FOLLOWER' }, 'slow broker', 'crash']],
  ['Fetch', ['lost answer', { error: 'NOT_LEADER_OR_FOLLOWER' }, 'slow broker', 'crash']],
  ['OffsetCommit', ['lost answer', { error: 'NOT_COORDINATOR' }, 'rebalance', 'expired session']],
  ['Heartbeat', ['rebalance', 'expired session']],
  // This heartbeat also acknowledges an assignment. Java's consumer fails if its session ends before it has
  // fetched its offsets, and a real session does not expire so soon after a heartbeat.
  ['ConsumerGroupHeartbeat', ['rebalance']],
  ['EndTxn', ['lost answer', { error: 'NOT_COORDINATOR' }]],
]);

/** With fewer brokers, a crash takes the only replica or the quorum away. */
const CRASH_BROKERS_MIN = 3;
const SLOW_MS = 1_000;
/** The time after the recovery from a crash in which no other crash strikes. */
const CRASH_PAUSE_MS = 2_000;

/** The faults of one API, in the order of a seed. */
export class FaultSequence {
  /** The number of requests so far. */
  requests = 0;
  private readonly name: string;
  private readonly deck: readonly Fault[];
  private undealt: Fault[] = [];
  private draws = 0;
  private dealt = 0;
  private dueRequest: number;

  constructor(seed: number, api: string) {
    this.name = `${seed} ${api}`;
    this.deck = DECKS.get(api) ?? [];
    this.dueRequest = this.between(1, 3);
  }

  /**
   * Counts a request, and returns its fault if it has one. The whole deck is dealt before a fault repeats, so a short
   * test meets every kind. The gaps grow, so that the application makes progress: n requests get about √n faults.
   */
  next(): { fault: Fault; ms: number } | undefined {
    if (++this.requests < this.dueRequest || this.deck.length === 0) return undefined;
    this.dealt++;
    this.dueRequest += this.between(this.dealt + 1, 3 * (this.dealt + 1));
    if (this.undealt.length === 0) this.undealt = [...this.deck];
    const [fault] = this.undealt.splice(this.between(0, this.undealt.length - 1), 1);
    return { fault: fault!, ms: this.between(100, 500) };
  }

  private between(min: number, max: number): number {
    const digest = createHash('sha256')
      .update(`${this.name} ${this.draws++}`)
      .digest();
    return min + (digest.readUInt32BE(0) % (max - min + 1));
  }
}

/**
 * Strikes a cluster with faults that a correct application must survive. The requests of clients trigger them, and not
 * the clock: a seed strikes the same requests on a fast and on a slow machine.
 */
export class RandomFaults {
  /** The number of faults that have struck. */
  struck = 0;
  private readonly runtime: Runtime;
  private readonly cluster: LocalCluster;
  private readonly seed: number;
  private readonly print: (line: string) => void;
  private readonly startMs: number;
  private readonly sequences = new Map<string, FaultSequence>();
  /** The names of the faults that still last. Such a fault is left out when it is drawn again. */
  private readonly lasting = new Set<string>();
  private readonly stopped = new AbortController();

  constructor(runtime: Runtime, cluster: LocalCluster, seed: number, print: (line: string) => void) {
    this.runtime = runtime;
    this.cluster = cluster;
    this.seed = seed;
    this.print = print;
    this.startMs = runtime.clock.monotonicMs();
    cluster.onRequest = request => this.onRequest(request);
  }

  /** Call it before the cluster is closed: a broker that has crashed then stays down. */
  stop(): void {
    this.cluster.onRequest = undefined;
    this.stopped.abort();
  }

  private onRequest(request: ClientRequest): void {
    const { api } = request;
    const sequence = this.sequences.get(api) ?? new FaultSequence(this.seed, api);
    this.sequences.set(api, sequence);
    const drawn = sequence.next();
    if (drawn === undefined) return;
    const { requests } = sequence;
    this.strike(request, drawn.fault, drawn.ms, text => {
      if (this.stopped.signal.aborted) return;
      const seconds = ((this.runtime.clock.monotonicMs() - this.startMs) / 1000).toFixed(3);
      this.print(`fault ${++this.struck} at ${seconds} s, ${api} request ${requests}: ${text}`);
    });
  }

  private strike(
    { api, broker, body }: ClientRequest,
    fault: Fault,
    ms: number,
    tell: (text: string) => void,
  ): void {
    const { cluster } = this;
    const node = cluster.brokers.find(({ id }) => id === broker)!;
    if (typeof fault === 'object') {
      cluster.failNext(api, fault.error, { broker });
      tell(`broker ${broker} refuses it with ${fault.error}`);
    } else if (fault === 'lost answer') {
      cluster.loseNextAnswer(api, { broker });
      tell(`broker ${broker} executes it, and the answer is lost`);
    } else if (fault === 'slow broker') {
      this.last(fault, async () => {
        node.slowDown(ms);
        tell(`broker ${broker} answers ${ms} ms late for ${SLOW_MS / 1000} s`);
        await this.sleep(SLOW_MS);
        node.slowDown(0);
      });
    } else if (fault === 'crash') {
      this.last(fault, async () => {
        if (!(await this.mayCrash())) return;
        tell(`broker ${broker} is killed, and starts again after ${ms} ms`);
        await node.kill();
        if (!(await this.sleep(ms))) return;
        await node.restart();
        await cluster.inSync();
        await this.sleep(CRASH_PAUSE_MS);
      });
    } else {
      const { groupId, memberId } = body as { groupId: string; memberId: string };
      // A consumer that assigns partitions to itself commits without a member id.
      if (memberId === '') return;
      this.last(`member ${memberId}`, async () => {
        if (fault === 'rebalance') await cluster.rebalance(groupId);
        else await cluster.expireSession(groupId, memberId);
        tell(
          `group ${groupId} ${fault === 'rebalance' ? 'rebalances' : `expires the session of ${memberId}`}`,
        );
      });
    }
  }

  /** A second broker that is down or behind would make the partitions unavailable. */
  private async mayCrash(): Promise<boolean> {
    const { cluster } = this;
    if (cluster.brokers.length < CRASH_BROKERS_MIN) return false;
    await cluster.inSync();
    return !this.stopped.signal.aborted && cluster.brokers.every(({ state }) => state === 'running');
  }

  /** Runs a fault that takes time. It begins when the broker has started the request. */
  private last(name: string, fault: () => Promise<void>): void {
    if (this.lasting.has(name)) return;
    this.lasting.add(name);
    nextTurn(this.runtime.timers)
      .then(fault)
      // The member has left, the test has injected a fault of its own, or the cluster is closed.
      .catch(() => {})
      .finally(() => this.lasting.delete(name));
  }

  /** Resolves to false if the faults have been stopped. */
  private async sleep(ms: number): Promise<boolean> {
    await sleep(this.runtime.timers, ms, this.stopped.signal);
    return !this.stopped.signal.aborted;
  }
}
