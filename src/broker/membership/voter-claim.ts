import type { Logger } from '../../common/base/logger.ts';
import { formatHostAndPort } from '../../common/config/listeners.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import { CLAIM_VOTER } from '../../common/protocol/messages/30013-claim-voter.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import { Scheduler } from '../../common/runtime/scheduler.ts';
import type { BrokerToControllerChannel } from '../channels/controller/broker-to-controller-channel.ts';
import { MetaPropertiesError } from '../log/directories/meta-properties.ts';
import type { ControllerEndpoint } from '../quorum/quorum-access.ts';
import type { QuorumMembers } from '../quorum/quorum-members.ts';
import { isSameAddress } from '../quorum/voter-search.ts';
import type { NodeIdentity } from './node-identity.ts';
import { COPY_ADVICE, LATE_REQUEST_MS } from './rival-claims.ts';

export interface VoterClaimOptions {
  readonly identity: NodeIdentity;
  readonly members: QuorumMembers;
  /** `controller.quorum.fetch.timeout.ms`. */
  readonly fetchTimeoutMs: number;
  /** `initial.broker.registration.timeout.ms`: {@link onRefused} is called when the id has been taken for this long. */
  readonly patienceMs: number;
  readonly onConfirmed: () => void;
  readonly onRefused: (error: Error) => void;
}

/** `untold`: the voter runs Apache Kafka. */
type Answer = 'taken' | 'free' | 'untold' | 'unknown';

const ASK_PERIOD_MS = 500;
const WARN_PERIOD_MS = 30_000;
/** A leader calls a voter that does not fetch within one fetch timeout, so this many of them are not routine. */
const USUAL_FETCH_TIMEOUTS = 5;

/**
 * Accompanies a controller until it is confirmed as the voter with its id (M13). The confirmation itself needs no
 * request: see `RaftReplica.isConfirmed`. Meanwhile the controller asks the other voters whether its id is in use, so
 * that both sides can report a copy, and so that a voter that advertises a new address can confirm itself.
 */
export class VoterClaim {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly channel: BrokerToControllerChannel;
  private readonly options: VoterClaimOptions;
  private readonly scheduler: Scheduler;
  /** When this process was first an unconfirmed voter, and when it first heard that its id is in use. Monotonic, ms. */
  private askingSinceMs: number | undefined;
  private takenSinceMs: number | undefined;
  private warnedMs = Number.NEGATIVE_INFINITY;

  constructor(
    runtime: Runtime,
    logger: Logger,
    channel: BrokerToControllerChannel,
    options: VoterClaimOptions,
  ) {
    this.runtime = runtime;
    this.logger = logger.child('raft');
    this.channel = channel;
    this.options = options;
    this.scheduler = new Scheduler(runtime.timers);
  }

  start(): void {
    this.scheduler.repeat(0, () => this.look().then(() => ASK_PERIOD_MS));
  }

  close(): void {
    this.scheduler.shutdown();
    this.channel.close();
  }

  /** Says what to do if another process is this voter; else `undefined`. */
  get refusal(): string | undefined {
    const { identity, members } = this.options;
    if (this.takenSinceMs === undefined || members.started().isConfirmed) return undefined;
    return (
      `another running process is controller ${identity.nodeId}, with the same directory id as this one. This process ` +
      `neither votes nor leads. ${COPY_ADVICE}`
    );
  }

  private async look(): Promise<void> {
    const { members, onConfirmed } = this.options;
    const driver = members.started();
    if (driver.isConfirmed) {
      this.logger.info('this process is confirmed as the voter with its id');
      this.close();
      onConfirmed();
      return;
    }
    if (!driver.isVoter) return;
    this.askingSinceMs ??= this.runtime.clock.monotonicMs();
    const others = members.voterEndpoints().filter(({ id }) => id !== members.self.id);
    const answers = await Promise.all(others.map(voter => this.ask(voter)));
    if (!this.scheduler.isStopped && !driver.isConfirmed) this.judge(answers, this.askingSinceMs);
  }

  private judge(answers: readonly Answer[], askingSinceMs: number): void {
    const { members, fetchTimeoutMs, patienceMs, onRefused } = this.options;
    const nowMs = this.runtime.clock.monotonicMs();
    const askedMs = nowMs - askingSinceMs;
    if (answers.includes('taken')) this.takenSinceMs ??= nowMs;
    const { refusal, takenSinceMs } = this;
    if (refusal !== undefined) {
      if (this.isWarningDue(nowMs)) this.logger.error(refusal);
      if (nowMs - takenSinceMs! >= patienceMs) onRefused(new MetaPropertiesError(refusal));
      return;
    }
    const { listedEndpoint, ownEndpoint } = members;
    const hasMoved = listedEndpoint !== undefined && !isSameAddress(listedEndpoint, ownEndpoint);
    const hasWaited = askedMs >= LATE_REQUEST_MS + 2 * fetchTimeoutMs;
    if (hasMoved && (answers.includes('free') || (answers.includes('untold') && hasWaited))) {
      members.started().confirm();
    } else if (
      askedMs >= USUAL_FETCH_TIMEOUTS * fetchTimeoutMs &&
      nowMs - members.followedMs < fetchTimeoutMs
    ) {
      if (this.isWarningDue(nowMs)) this.warnOfSilence();
    }
  }

  private warnOfSilence(): void {
    const { members } = this.options;
    const address = members.listedEndpoint ?? members.staticVoters.get(members.self.id)?.endpoints[0];
    this.logger.warn(
      'this controller does not count as a voter until another controller has reached it. Make sure that its address ' +
        'leads to this machine, and that no firewall is in the way. If the active controller runs Apache Kafka before ' +
        `3.9, restart that controller. ${COPY_ADVICE}`,
      { address: address && formatHostAndPort(address) },
    );
  }

  private isWarningDue(nowMs: number): boolean {
    if (nowMs - this.warnedMs < WARN_PERIOD_MS) return false;
    this.warnedMs = nowMs;
    return true;
  }

  private async ask({ host, port }: ControllerEndpoint): Promise<Answer> {
    const { identity, fetchTimeoutMs } = this.options;
    const { clusterId, nodeId: voterId, incarnationId } = identity;
    try {
      const request = { clusterId, voterId, incarnationId };
      const answer = await this.channel.sendTo({ host, port }, CLAIM_VOTER, request, fetchTimeoutMs);
      return answer.isTaken ? 'taken' : answer.isFree ? 'free' : 'unknown';
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      return error.code === Errors.UNSUPPORTED_VERSION ? 'untold' : 'unknown';
    }
  }
}
