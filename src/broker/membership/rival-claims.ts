import { type HealingOutputs, logHealing, type OpenHealing } from '../../common/base/healing.ts';
import type { Int64 } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { Clock } from '../../common/runtime/runtime.ts';

/** A request of a voter that has just ended may still arrive within this time, and shows no life. */
export const LATE_REQUEST_MS = 1_000;
/** A claim is no longer reported when its process has not repeated it for this long. */
const CLAIM_MS = 10_000;
const CLAIMS_MAX = 100;

const MESSAGE = 'two processes claim one node id, and the second one is refused';

/** The advice for a machine that was started from a snapshot of another one. */
export const COPY_ADVICE =
  'If one machine is a copy of the other, stop Odradek on the copy. To make a new node of the copy, give it a node.id ' +
  'and names of its own, and empty and format its log directories';

export interface Claimant {
  readonly nodeId: number;
  readonly incarnationId: Uuid;
  /** A process has a claim for each of its roles, because each role has its own scale of {@link Progress}. */
  readonly role: 'broker' | 'voter';
  /** The IP address from which it asks. */
  readonly address: string;
  /** Whether it has the directory ids of the process that has the id. */
  readonly isCopy: boolean;
}

/** Two readings of a scale that only rises: time for a voter, and the offsets of the metadata log for a broker. */
export interface Progress {
  /** The process that has the id can pass this point only if it is running now. */
  readonly now: Int64 | number;
  /** How far that process has come; `undefined` if nothing was heard from it. */
  readonly ofHolder: Int64 | number | undefined;
}

export interface Claim extends Claimant {
  /** When the process has first and last asked. Monotonic clock, ms. */
  readonly firstMs: number;
  lastMs: number;
  /** {@link Progress.now} when it first asked. */
  readonly mark: Progress['now'];
  /** Whether the process that has the id has passed the mark. */
  isRival: boolean;
}

/**
 * The processes that have asked this controller for a node id that is in use. After a crash, the next process of a node
 * asks too, so a claim is reported only if the id's holder has been heard from since the claim began.
 */
export class RivalClaims {
  private readonly clock: Clock;
  private readonly outputs: HealingOutputs;
  /** By {@link keyOf}, the least recent first. */
  private readonly claims = new Map<string, Claim>();

  constructor(clock: Clock, outputs: HealingOutputs) {
    this.clock = clock;
    this.outputs = outputs;
    outputs.healing?.addSource(() => this.open());
  }

  /**
   * Whether the process is a copy that has asked beside its running original. It must not get the id when the original
   * pauses or restarts: its logs are older, and the address of the node does not lead to it.
   */
  isKnownCopy(incarnationId: Uuid): boolean {
    const claim = this.claims.get(keyOf('broker', incarnationId));
    return claim?.isRival === true && claim.isCopy;
  }

  note(claimant: Claimant, { now: mark, ofHolder }: Progress): Readonly<Claim> {
    const { claims } = this;
    const nowMs = this.clock.monotonicMs();
    const first = { ...claimant, firstMs: nowMs, lastMs: nowMs, mark, isRival: false };
    const key = keyOf(claimant.role, claimant.incarnationId);
    const claim = claims.get(key) ?? first;
    claim.lastMs = nowMs;
    claims.delete(key);
    if (claims.size >= CLAIMS_MAX) claims.delete(claims.keys().next().value!);
    claims.set(key, claim);
    if (!claim.isRival && ofHolder !== undefined && ofHolder > claim.mark) {
      claim.isRival = true;
      const { act, subject, message, evidence } = healingOf(claim);
      logHealing(this.outputs, act, subject, message, evidence);
    }
    return claim;
  }

  /** The process has got the id. */
  end(incarnationId: Uuid): void {
    for (const role of ['broker', 'voter'] as const) this.claims.delete(keyOf(role, incarnationId));
  }

  private *open(): Iterable<OpenHealing> {
    const nowMs = this.clock.monotonicMs();
    for (const claim of this.claims.values())
      if (claim.isRival && nowMs - claim.lastMs < CLAIM_MS) yield healingOf(claim);
  }
}

function keyOf(role: Claimant['role'], incarnationId: Uuid): string {
  return `${role} ${incarnationId}`;
}

function healingOf({ nodeId, address }: Claimant): OpenHealing {
  return {
    act: 'identity',
    state: 'blocked',
    subject: { type: 'broker', name: String(nodeId) },
    message: MESSAGE,
    evidence: { refusedAddress: address },
    advice: `Each process needs a node.id of its own. ${COPY_ADVICE}.`,
  };
}
