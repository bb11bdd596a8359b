import { durationText } from '../../../common/base/text/time-text.ts';
import type { Timer } from '../../../common/runtime/runtime.ts';
import { StoreError } from '../store/object-store.ts';
import type { StoreChange } from '../store/read-only-guard.ts';
import { holderOf, LEASE_MS, type Mark, type OwnerMarks, type OwnerRecords } from './owner-records.ts';
import { TOKEN_INTERVAL_MAX_MS, TokenChain, type TokenChainOptions, tokenIntervalMs } from './token-chain.ts';

/** The number of intervals for which a broker watches after a crash whether its previous process still runs. */
const WAIT_AFTER_CRASH = 2;
/** A broker with a new disk watches longer. One more token proves nothing there: it may be a late request. */
const WAIT_OF_NEW_DISK = 3;
/**
 * A broker has been away if another one has written this many tokens since its last. Its own tokens then cannot tell
 * it from a copy, because its original may still be down. So it watches the other brokers as long as a new disk does.
 */
const TOKENS_OF_ABSENCE = 30;
/** Older tokens are removed. A list of a directory is not atomic, and must find a token while they change. */
const KEPT_TOKENS = 3;

interface Registration {
  readonly incarnationId: string;
  readonly fenced: boolean;
}

export interface StoreOwnershipOptions extends TokenChainOptions {
  readonly records: OwnerRecords;
  readonly clusterId: string;
  readonly brokerId: number;
  /** Whether the cluster was restored and has not taken the store over. */
  readonly isReadOnly: () => boolean;
  readonly hasSession: () => boolean;
  /** The topic id of the catalog. Without a catalog the cluster has nothing in the store. */
  readonly catalogId: () => string | undefined;
  /** The ids of the cluster's topics, and of the deleted topics that still have remote segments. */
  readonly topicIds: () => Iterable<string>;
  /** The registrations of this cluster, by broker id. */
  readonly registrations: () => Pick<ReadonlyMap<number, Registration>, 'get'> & {
    values(): Iterable<Registration>;
  };
}

/** A process that holds the chain of another broker, and that this cluster does not know. */
interface Stranger {
  readonly first: Mark;
  readonly latest: Mark;
  /** When `latest` was first seen, on the monotonic clock. */
  readonly seenMs: number;
}

/**
 * Decides whether a broker may change its store. It is fenced while the store names another owner:
 *
 * - The highest claim that shares a topic id with this cluster belongs to another cluster.
 * - The highest token of this broker is unknown to its disk: a copy of the disk has gone on.
 * - Another broker's tokens keep coming from a process that is not registered here: a copy of the cluster runs.
 *
 * Each look decides anew, so a take-over lifts the fence without a restart. A broker that is not fenced still deletes
 * nothing during its `Probation`.
 */
export class StoreOwnership {
  private readonly options: StoreOwnershipOptions;
  private readonly tokens: TokenChain;
  private marks: OwnerMarks = { claims: [], chains: new Map() };
  private strangers = new Map<number, Stranger>();
  /** The findings of the latest look, as sentences. */
  private found: Partial<Record<'claim' | 'token' | 'stranger' | 'corruption', string | undefined>> = {};
  private hasOwnClaim = false;
  /** By broker id, the last token that was read for its testimony, and whether that concerned this process. */
  private readonly witnesses = new Map<number, Mark & { readonly hasTestified: boolean }>();
  private isProbationLogged = false;
  /** The start of the latest look that has succeeded. The times are on the monotonic clock. */
  private lookedMs = Number.NEGATIVE_INFINITY;
  /** The end of the watch for another process; `undefined` until the tokens were read. */
  private waitUntilMs: number | undefined;
  /** Whether the watch has ended, and the broker has looked again after its first token. */
  private isSettled = false;
  /** Whether the broker has been away, and has not settled since. */
  private isReturning = false;
  private looking: Promise<void> | undefined;
  private readonly waiting: (() => void)[] = [];
  /** Set between two rounds. */
  private timer: Timer | undefined;
  private isIdle = false;
  private isClosed = false;

  constructor(options: StoreOwnershipOptions) {
    this.options = options;
    this.tokens = new TokenChain(options);
  }

  /** Whether the store names another owner. */
  get isFenced(): boolean {
    return this.fence !== undefined;
  }

  /** Why the broker is fenced or cannot tell the owner, as a sentence without its full stop. */
  get problem(): string | undefined {
    return this.fence ?? this.found.corruption;
  }

  /** Whether no other owner is known that could delete the remote copies of local segments. */
  get trustsCopies(): boolean {
    return this.isSettled && this.problem === undefined && !this.options.isReadOnly();
  }

  /** Whether the broker has yet to find out if a copy of it or of its cluster uses the store. */
  get isWatching(): boolean {
    return this.hasWork && !this.isSettled;
  }

  /** The time for which the broker will delete nothing, because it has started in a new place, in ms. */
  get probationLeftMs(): number {
    return this.hasWork ? this.tokens.probation.leftMs : 0;
  }

  /** The name of this broker's tokens; `undefined` while the cluster has no catalog. */
  get chain(): string | undefined {
    const family = this.tokens.family ?? this.options.catalogId();
    return family === undefined ? undefined : `${family}/${this.options.brokerId}`;
  }

  private get fence(): string | undefined {
    return this.found.claim ?? this.found.token ?? this.found.stranger;
  }

  private get hasLease(): boolean {
    return this.options.runtime.clock.monotonicMs() - this.lookedMs < LEASE_MS;
  }

  private get hasWork(): boolean {
    return this.chain !== undefined && !this.options.isReadOnly();
  }

  start(): void {
    void this.round();
  }

  onMetadataUpdate(): void {
    if (this.isIdle && this.hasWork) void this.round();
  }

  /** Call it when the broker has made its last change of the store. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.timer?.cancel();
    if (this.isSettled) this.tokens.saveAsStopped();
    for (const wake of this.waiting.splice(0)) wake();
  }

  /** Whether a take-over has given the store to this cluster. Rejects with `StoreError`. */
  async isClaimed(): Promise<boolean> {
    await this.renewLease();
    return this.hasOwnClaim;
  }

  /** Resolves when the broker may make a change now. Rejects with `StoreError`. */
  async permit(change: StoreChange): Promise<void> {
    const refusal = (failure: 'denied' | 'unavailable', reason: string) =>
      new StoreError(failure, `Cannot ${change} in ${this.options.records.objects.name}: ${reason}`);
    for (;;) {
      if (this.isClosed) throw refusal('unavailable', 'the broker is stopping');
      try {
        await this.renewLease();
      } catch (error) {
        // Copying needs no right to list.
        const isDenied = error instanceof StoreError && error.failure === 'denied';
        if (change === 'write' && isDenied && !this.isFenced) return;
        throw error;
      }
      if (this.fence !== undefined) throw refusal('denied', this.fence);
      if (!this.isWatching) break;
      if (!this.isClosed) await new Promise<void>(resolve => this.waiting.push(resolve));
    }
    if (change === 'write') return;
    if (this.found.corruption !== undefined) throw refusal('denied', this.found.corruption);
    if (this.probationLeftMs > 0) throw refusal('denied', 'this broker has started in a new place');
    if (!this.hasLease)
      throw refusal('unavailable', `the store takes over ${LEASE_MS / 1000} s to name its owner`);
  }

  private async renewLease(): Promise<void> {
    if (!this.hasLease) await this.look();
    // A look that was already running may have begun too long ago to give a lease.
    if (!this.hasLease) await this.look();
  }

  private async round(): Promise<void> {
    const { runtime, config } = this.options;
    this.isIdle = !this.hasWork;
    if (this.isClosed || this.isIdle) return;
    // StoreWatch reports a store that fails.
    await this.lookAndAdvance().catch(() => {});
    for (const wake of this.waiting.splice(0)) wake();
    await this.hearWitnesses();
    if (this.isClosed) return;
    this.logProbation();
    const leftMs = (this.waitUntilMs ?? 0) - runtime.clock.monotonicMs();
    const delayMs = Math.min(tokenIntervalMs(config()), leftMs > 0 ? Math.ceil(leftMs) : Infinity);
    this.timer = runtime.timers.after(delayMs, () => void this.round());
  }

  /** No original knows the processes of its copy, so a token that names this process is from its own cluster. */
  private async hearWitnesses(): Promise<void> {
    const { records, incarnationId } = this.options;
    for (const { brokerId, top } of this.peers()) {
      if (this.isClosed || this.probationLeftMs === 0) return;
      const last = this.witnesses.get(brokerId);
      if (last?.holder === top.holder && (last.hasTestified || last.number === top.number)) continue;
      const testimony = await records.testimonyOf(`${this.tokens.family}/${brokerId}`, top);
      const hasTestified = testimony?.members.includes(incarnationId) === true;
      this.witnesses.set(brokerId, { ...top, hasTestified });
      if (hasTestified) this.tokens.probation.follow(testimony);
    }
  }

  private logProbation(): void {
    const { logger } = this.options;
    const leftMs = this.probationLeftMs;
    if (!this.isSettled || this.isProbationLogged === leftMs > 0) return;
    this.isProbationLogged = leftMs > 0;
    if (leftMs === 0) logger.info('this broker deletes in the store again');
    else {
      logger.info(
        'this broker has started in a new place, and deletes nothing in the store until another broker or odradek cluster take-over confirms the owner',
        { atMost: durationText(leftMs) },
      );
    }
  }

  private async lookAndAdvance(): Promise<void> {
    const mayAdvance = (): boolean =>
      this.lookedMs >= this.waitUntilMs! && (this.found.claim ?? this.found.token) === undefined;
    await this.lookAnew();
    if (!mayAdvance() || (this.isFenced && !this.isSettled)) return;
    // A process that the controller has replaced must not look alive. A full store must still allow deletions.
    if (this.options.hasSession()) await this.advance().catch(() => {});
    if (this.isSettled) return;
    // If two copies of a disk start at once, at least one sees the other's token in this look.
    await this.lookAnew();
    this.isSettled = mayAdvance();
    if (this.isSettled) this.isReturning = false;
  }

  private async advance(): Promise<void> {
    const { records, registrations } = this.options;
    const chain = this.chain!;
    this.tokens.peers = new Map(this.peers().map(({ brokerId, top }) => [brokerId, top.number]));
    const token = this.isClosed ? undefined : await this.tokens.next();
    if (token === undefined || this.isClosed) return;
    const members = Array.from(registrations().values(), ({ incarnationId }) => incarnationId);
    await records.putToken(chain, token, { members, probationMs: this.tokens.probation.servedMs });
    const stored = this.marks.chains.get(chain) ?? [];
    if (stored.length > 2 * KEPT_TOKENS) await records.removeTokens(chain, stored.slice(KEPT_TOKENS));
  }

  private async lookAnew(): Promise<void> {
    await this.looking?.catch(() => {});
    await this.look();
  }

  private look(): Promise<void> {
    this.looking ??= this.read().finally(() => {
      this.looking = undefined;
    });
    return this.looking;
  }

  private async read(): Promise<void> {
    const { runtime, logger, records, clusterId, topicIds, isReadOnly } = this.options;
    const startedMs = runtime.clock.monotonicMs();
    const marks = await records.list();
    const claim = await records.ruling(marks.claims, topicIds);
    if (this.isClosed) throw new StoreError('unavailable', 'The broker is stopping');
    const before = this.problem;
    this.marks = marks;
    this.hasOwnClaim = claim?.holder === holderOf(clusterId);
    // A restored copy expects another owner. Its first look after the take-over judges the tokens.
    if (isReadOnly()) return;
    this.lookedMs = startedMs;
    const other = this.hasOwnClaim ? undefined : claim;
    this.found = {
      claim: other?.topicIds && `the cluster ${other.holder} has taken the store over`,
      corruption:
        other !== undefined && other.topicIds === undefined
          ? `the owner of the store is not known, because ${records.placeOf(other)} is corrupt`
          : undefined,
      ...(this.chain === undefined ? {} : this.judgeTokens(this.chain)),
    };
    const { problem } = this;
    if (problem === before) return;
    if (problem === undefined) logger.info('this broker owns its part of the store again');
    else {
      logger.error(
        'this broker deletes nothing in the store and keeps its local segments; odradek why tier says what to do',
        { reason: problem, isWriting: !this.isFenced },
      );
    }
  }

  private judgeTokens(chain: string): Pick<StoreOwnership['found'], 'token' | 'stranger'> {
    const { runtime, config, incarnationId } = this.options;
    const { tokens } = this;
    const nowMs = runtime.clock.monotonicMs();
    const isNewDisk = tokens.family === undefined;
    tokens.family ??= this.options.catalogId();
    const isFirstLook = this.waitUntilMs === undefined;
    this.isReturning ||=
      isFirstLook &&
      this.peers().some(
        ({ brokerId, top }) => top.number - (tokens.peers.get(brokerId) ?? top.number) >= TOKENS_OF_ABSENCE,
      );
    const hasStrangerAdvanced = this.noteStrangers(nowMs);
    const top = this.marks.chains.get(chain)?.[0];
    const verdict = top && tokens.accept(top);
    // The first broker of a cluster to use the store has no original.
    if (isNewDisk && top === undefined && this.peers().length === 0) tokens.probation.end();
    const after = (intervals: number): number => nowMs + intervals * tokenIntervalMs(config());
    if (verdict === 'unknown' || (isNewDisk && this.strangers.size > 0)) {
      this.waitUntilMs = after(WAIT_OF_NEW_DISK);
      this.isSettled = false;
      // A copy that finds the original running then stays fenced after its restart.
      void tokens.save();
    }
    // A stranger may appear late in the watch, and needs two more tokens to count as alive.
    if (this.isReturning && (isFirstLook || hasStrangerAdvanced)) this.waitUntilMs = after(WAIT_OF_NEW_DISK);
    this.waitUntilMs ??=
      top === undefined || tokens.wasStopped ? Number.NEGATIVE_INFINITY : after(WAIT_AFTER_CRASH);
    // A take-over has written this token.
    if (top?.holder === incarnationId && !this.isSettled) this.waitUntilMs = Number.NEGATIVE_INFINITY;
    if (top?.holder === incarnationId && this.found.token !== undefined) void tokens.save();
    const isAlive = ({ first, latest, seenMs }: Stranger): boolean =>
      latest.number - first.number >= 2 && nowMs - seenMs < WAIT_OF_NEW_DISK * TOKEN_INTERVAL_MAX_MS;
    return {
      token:
        verdict === 'foreign'
          ? "another process has used the store with this broker's identity: one of the two disks is a copy, or an older state"
          : undefined,
      stranger: [...this.strangers.values()].some(isAlive)
        ? 'a broker of a copy of this cluster uses the store'
        : undefined,
    };
  }

  /** The highest token of each other broker of this cluster, or of its copies. */
  private peers(): { brokerId: number; top: Mark }[] {
    return [...this.marks.chains].flatMap(([chain, [top]]) => {
      const [family, brokerId] = chain.split('/');
      const isPeer = family === this.tokens.family && chain !== this.chain;
      return isPeer ? [{ brokerId: Number(brokerId), top: top! }] : [];
    });
  }

  /** Returns whether a known stranger has written another token. */
  private noteStrangers(nowMs: number): boolean {
    const { hasSession, registrations } = this.options;
    const strangers = new Map<number, Stranger>();
    let hasAdvanced = false;
    // Without a session the registrations may be old.
    for (const { brokerId, top } of hasSession() ? this.peers() : []) {
      const registration = registrations().get(brokerId);
      // The metadata of a copy has the registrations of the originals, fenced, until their copies have started.
      if (top.holder === registration?.incarnationId && !(this.isReturning && registration.fenced)) continue;
      const known = this.strangers.get(brokerId);
      const first = known?.first.holder === top.holder ? known.first : top;
      const isSeen = known?.latest.number === top.number;
      hasAdvanced ||= !isSeen && first !== top;
      strangers.set(brokerId, { first, latest: top, seenMs: isSeen ? known.seenMs : nowMs });
    }
    this.strangers = strangers;
    return hasAdvanced;
  }
}
