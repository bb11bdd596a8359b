import type { BrokerEpoch } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import type { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { MetadataPublisher } from '../metadata/loader/metadata-publisher.ts';
import { metadataVersionSupports } from '../metadata/metadata-version.ts';
import { Errors, errorName, KafkaError } from '../../common/protocol/errors.ts';
import { BrokerRegistrationResponse } from '../../common/protocol/messages/62-broker-registration.ts';
import {
  type HealthAdvice,
  type HealthReport,
  HeartbeatWithAdvice,
  HeartbeatWithReport,
  type LogEnd,
  type WantedLog,
} from '../../common/protocol/broker-health.ts';
import { RegistrationWithLogs } from '../../common/protocol/moved-replicas.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import type { BrokerToControllerChannel } from '../channels/controller/broker-to-controller-channel.ts';
import { MetaPropertiesError } from '../log/directories/meta-properties.ts';
import { PredecessorSession } from './predecessor-session.ts';
import { expulsionText, isCopyOf, refusalText } from './registration-texts.ts';

const BROKER_REGISTRATION = { request: RegistrationWithLogs, response: BrokerRegistrationResponse };
const BROKER_HEARTBEAT = { request: HeartbeatWithReport, response: HeartbeatWithAdvice };

export interface BrokerLifecycleOptions {
  readonly brokerId: number;
  readonly clusterId: string;
  /** The place of the metadata directory that this process has locked: see `Disk.placeOfSync`. */
  readonly place: string;
  /** The broker does not ask to be registered while this returns false. */
  readonly mayRegister?: () => boolean;
  /** Returns the registration request. Called for each attempt. */
  readonly registration: () => RegistrationWithLogs;
  /** Returns the ids of the log directories that get no new partitions at present. */
  readonly cordonedDirectories: () => readonly Uuid[];
  /** Whether the active controller supports cordoned directories in heartbeats. */
  readonly isCordoningKnown: () => boolean;
  /** Gives the report for each heartbeat, and takes the advice in each answer. */
  readonly health?: { report(): HealthReport | null; onAdvice(advice: HealthAdvice | null): void };
  /** Called after each failed heartbeat of a running broker whose session has run out. */
  readonly onSessionLost?: () => void;
  /** Returns the free space of the fullest log directory that takes new replicas, in %. Left out: it is not told. */
  readonly freePercent?: () => number;
  /** The limit of the memory budget `metadata`. */
  readonly metadataLimitBytes?: () => number;
  /** Returns the ends of the logs that the controller has asked for. Left out: the broker tells of no logs. */
  readonly logEnds?: (wanted: readonly WantedLog[]) => LogEnd[];
  /** `broker.heartbeat.interval.ms`. */
  readonly heartbeatIntervalMs: number;
  /** `broker.session.timeout.ms`: the controller fences a broker that sends no heartbeat for this long. */
  readonly sessionTimeoutMs: number;
  /**
   * `initial.broker.registration.timeout.ms`: the time after which the broker gives up if the controller refuses its
   * registration.
   */
  readonly registrationTimeoutMs: number;
}

/** The time that a broker waits for the controller's permission to stop, in ms. */
export interface ShutdownPatience {
  readonly totalMs: number;
  /** The limit while no controller answers. */
  readonly silenceMs: number;
  /** The limit while no controller answers and {@link isHopeless} is true. */
  readonly hopelessMs: number;
  /** Whether this node knows that there cannot be an active controller. */
  isHopeless(): boolean;
}

/** The interval at which a stopping broker checks these limits. */
const PATIENCE_CHECK_MS = 250;
/** The pause after a failed registration, and between heartbeats of a broker that stops or is asked for logs. */
const RETRY_MS = 50;
/** The pause between heartbeats of a fenced broker. */
const FENCED_HEARTBEAT_MS = 100;
/** The pause after a refused registration, for example while another process has the same node id. */
const REFUSED_RETRY_MS = 500;
const WARN_PERIOD_MS = 5_000;

/** Errors that can only be solved by another configuration or another version of the program. */
const FATAL_REGISTRATION_ERRORS: ReadonlySet<number> = new Set([
  Errors.INCONSISTENT_CLUSTER_ID,
  Errors.INVALID_REGISTRATION,
  Errors.UNSUPPORTED_VERSION,
  Errors.CLUSTER_AUTHORIZATION_FAILED,
]);

/**
 * Registers this broker with the active controller and sends its heartbeats. The states:
 *
 * ```
 * STARTING            registers, then waits until the metadata contains the registration -> FENCED
 * FENCED              sends heartbeats until the controller unfences the broker          -> RUNNING
 * RUNNING             sends heartbeats; the controller may fence the broker              -> FENCED
 * CONTROLLED_SHUTDOWN sends heartbeats that ask for permission to stop                   -> STOPPED
 * EXPELLED            the registration was removed or replaced by that of another process: no heartbeats.
 *                     The process keeps running for inspection, and needs no permission to stop.
 *                     `RegistrationGate` has ended its roles.
 * ```
 */
export class BrokerLifecycleManager implements MetadataPublisher {
  readonly name = 'broker-lifecycle';
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly channel: BrokerToControllerChannel;
  private readonly options: BrokerLifecycleOptions;
  private state: 'STARTING' | 'FENCED' | 'RUNNING' | 'CONTROLLED_SHUTDOWN' | 'EXPELLED' | 'STOPPED' =
    'STARTING';
  private epoch: BrokerEpoch = -1;
  private image: MetadataImage = MetadataImage.EMPTY;
  private readonly offlineDirectories = new Set<Uuid>();
  private timer: Timer | undefined;
  private patienceTimer: Timer | undefined;
  private heartbeatInFlight = false;
  /** The question in the last answer to a heartbeat. */
  private wantedLogs: readonly WantedLog[] = [];
  /** Whether {@link amendRegistration} is in progress. */
  private isAmending = false;
  private amendmentTimer: Timer | undefined;
  private readonly predecessor: PredecessorSession;
  /** When the active controller first refused the registration. Monotonic clock, ms. */
  private refusedSinceMs: number | undefined;
  /** Whether it was refused for a process with its directory ids that may be running. */
  private mayBeCopy = false;
  /** Set when the process has lost its registration. `text` says what to do. */
  expulsion: { readonly isReplaced: boolean; readonly text: string } | undefined;
  private warnedMs = Number.NEGATIVE_INFINITY;
  /** When a controller last answered a heartbeat. Monotonic clock, ms. */
  private answeredMs = 0;
  private onCaughtUp: () => void = () => {};
  private onRunning: { resolve(): void; reject(error: unknown): void } | undefined;
  private onStopped: (() => void) | undefined;

  /** `channel` must not be used for anything else, so that no other request delays a heartbeat. */
  constructor(
    runtime: Runtime,
    logger: Logger,
    channel: BrokerToControllerChannel,
    options: BrokerLifecycleOptions,
  ) {
    this.runtime = runtime;
    this.logger = logger.child('broker-lifecycle');
    this.channel = channel;
    this.options = options;
    this.predecessor = new PredecessorSession(this.logger, channel, options.sessionTimeoutMs, options.place);
  }

  /** The epoch of this registration; -1 before the broker is registered. */
  get brokerEpoch(): BrokerEpoch {
    return this.epoch;
  }

  /** Whether the broker is unfenced. Stays true during a controlled shutdown. */
  get isRunning(): boolean {
    return this.state === 'RUNNING' || this.state === 'CONTROLLED_SHUTDOWN';
  }

  /** Whether the broker is unfenced, and a controller has answered within the session. Otherwise it may be replaced. */
  get hasSession(): boolean {
    const silenceMs = this.runtime.clock.monotonicMs() - this.answeredMs;
    return this.state === 'RUNNING' && silenceMs < this.options.sessionTimeoutMs;
  }

  /** A description of the step that the start is waiting for; `undefined` after the start. */
  get waitsFor(): string | undefined {
    if (this.isRunning || this.state === 'EXPELLED' || this.state === 'STOPPED') return undefined;
    if (this.state === 'FENCED') return 'the controller has not let this broker in yet';
    return this.epoch === -1
      ? 'this broker is not registered with the controller yet'
      : "this broker has not read its registration in the cluster's metadata yet";
  }

  /**
   * Registers the broker. Resolves when the controller has unfenced it, and rejects if that can never happen.
   *
   * `onCaughtUp` is called when the metadata contains this registration, before the first heartbeat. The broker must
   * not act on older metadata: it describes leaderships of an earlier process, which the controller may have moved, and
   * after a crash must move. Leading on with a different log in the same leader epoch would make the replicas diverge.
   */
  start(onCaughtUp: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      this.onCaughtUp = onCaughtUp;
      this.onRunning = { resolve, reject };
      this.register();
    });
  }

  onMetadataUpdate(_delta: MetadataDelta, image: MetadataImage): void {
    this.image = image;
    this.advance();
  }

  /** A new controller gives each registered broker a whole session, also one whose process has ended. */
  onControllerChange(): void {
    this.refusedSinceMs = undefined;
  }

  /** Sends a heartbeat now if the cordoned log directories have changed. */
  onConfigChanged(): void {
    if (this.state !== 'FENCED' && this.state !== 'RUNNING') return;
    const told = this.image.cluster.broker(this.options.brokerId)?.cordonedDirectories ?? [];
    if ([...told].sort().join() !== [...this.options.cordonedDirectories()].sort().join()) this.heartbeat();
  }

  /** Sends a heartbeat now, unless one is in flight. */
  onHealthChanged(): void {
    if (this.state === 'RUNNING') this.heartbeat();
  }

  /** The cordoned directories for a heartbeat; null if there are none and the controller has none either. */
  private cordonedToTell(): Uuid[] | null {
    const cordoned = [...this.options.cordonedDirectories()];
    const isKnown = (this.image.cluster.broker(this.options.brokerId)?.cordonedDirectories ?? []).length > 0;
    return (cordoned.length > 0 || isKnown) && this.options.isCordoningKnown() ? cordoned : null;
  }

  /** Reports a failed log directory to the controller with a heartbeat now, and with all later ones. */
  propagateDirectoryFailure(directoryId: Uuid): void {
    this.offlineDirectories.add(directoryId);
    if (this.state === 'FENCED' || this.state === 'RUNNING') this.heartbeat();
  }

  /**
   * Asks the controller to move all leaderships to other brokers. Resolves when the broker may stop, or when a limit of
   * `patience` is exceeded.
   */
  async controlledShutdown(patience: ShutdownPatience): Promise<void> {
    if (this.state === 'RUNNING' || this.state === 'FENCED') {
      this.state = 'CONTROLLED_SHUTDOWN';
      this.answeredMs = this.runtime.clock.monotonicMs();
      const deadlineMs = this.answeredMs + patience.totalMs;
      await new Promise<void>(resolve => {
        this.onStopped = resolve;
        this.giveUpLater(deadlineMs, patience);
        this.timer?.cancel();
        this.heartbeat();
      });
      this.patienceTimer?.cancel();
    }
    this.close();
  }

  close(): void {
    this.state = 'STOPPED';
    this.options.health?.onAdvice(null);
    this.timer?.cancel();
    this.amendmentTimer?.cancel();
    this.onRunning?.reject(
      new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'the broker stops before it has started'),
    );
    this.onRunning = undefined;
  }

  private giveUpLater(deadlineMs: number, patience: ShutdownPatience): void {
    const now = this.runtime.clock.monotonicMs();
    const limitMs = patience.isHopeless() ? patience.hopelessMs : patience.silenceMs;
    const leftMs = Math.min(deadlineMs, this.answeredMs + limitMs) - now;
    if (leftMs > 0) {
      this.patienceTimer = this.runtime.timers.after(Math.min(leftMs, PATIENCE_CHECK_MS), () =>
        this.giveUpLater(deadlineMs, patience),
      );
      return;
    }
    this.logger.warn('stopping without the leave of the controller: clients notice when its session ends', {
      reason: now < deadlineMs ? `no controller has answered for ${limitMs} ms` : 'it took too long',
    });
    this.onStopped?.();
  }

  // Registration.

  private register(): void {
    if (this.state !== 'STARTING') return;
    const { registration, sessionTimeoutMs, mayRegister } = this.options;
    if (mayRegister?.() === false) {
      this.registerLater(REFUSED_RETRY_MS);
      return;
    }
    this.channel.send(BROKER_REGISTRATION, registration(), { timeoutMs: sessionTimeoutMs }).then(
      ({ errorCode, brokerEpoch }) => {
        if (errorCode !== Errors.NONE) {
          this.refused(errorCode);
          return;
        }
        this.epoch = brokerEpoch;
        this.logger.info('registered', { epoch: brokerEpoch });
        this.advance();
      },
      (error: unknown) => {
        const isFatal = !(error instanceof KafkaError) || FATAL_REGISTRATION_ERRORS.has(error.code);
        if (isFatal) this.fail(error);
        else this.registerLater(RETRY_MS);
      },
    );
  }

  /** Handles a refused registration: ends the session of an earlier process, tries again, or gives up. */
  private refused(errorCode: number): void {
    const { brokerId, registration, registrationTimeoutMs, sessionTimeoutMs } = this.options;
    const own = registration();
    const isDuplicate = errorCode === Errors.DUPLICATE_BROKER_REGISTRATION;
    const holder = isDuplicate ? this.image.cluster.broker(brokerId) : undefined;
    const ended = holder && this.predecessor.end(holder, own);
    if (ended !== undefined) {
      const again = (): void => this.register();
      ended.then(again, again);
      return;
    }
    const now = this.runtime.clock.monotonicMs();
    this.refusedSinceMs ??= now;
    const refusedMs = now - this.refusedSinceMs;
    if (holder !== undefined)
      this.mayBeCopy ||= isCopyOf(own, holder) && !this.predecessor.hasEnded(holder, own);
    const mayBeCopy = isDuplicate && this.mayBeCopy;
    const text = refusalText(errorCode, { ...this.options, holder, mayBeCopy });
    if (FATAL_REGISTRATION_ERRORS.has(errorCode) || refusedMs >= registrationTimeoutMs) {
      // A session that has outlasted its timeout has a running process. A service must not restart the copy,
      // which would get the id at the next restart of the original.
      const isCopy = mayBeCopy && refusedMs > 2 * sessionTimeoutMs;
      this.fail(isCopy ? new MetaPropertiesError(text) : new KafkaError(errorCode, text));
      return;
    }
    if (now - this.warnedMs >= WARN_PERIOD_MS) {
      this.warnedMs = now;
      this.logger.warn('the registration was refused; trying again', {
        error: errorName(errorCode),
        reason: text,
      });
    }
    this.registerLater(REFUSED_RETRY_MS);
  }

  /**
   * Registers again if the metadata lacks the log directories of this broker. They are not stored while
   * `metadata.version` is too low for them, and it may have been raised since. The broker epoch stays the same.
   */
  private amendRegistration(): void {
    const { brokerId, registration, sessionTimeoutMs } = this.options;
    const { cluster, features } = this.image;
    const isComplete =
      !metadataVersionSupports.directoryAssignment(features.metadataVersion) ||
      cluster.broker(brokerId)?.directories.length !== 0;
    if (isComplete || this.isAmending || !this.beats) return;
    const request = registration();
    if (request.logDirs.length === 0) return;
    this.isAmending = true;
    const retry = (reason: string): void => {
      if (!this.beats) return;
      this.logger.warn('the log directories were not registered; trying again', { reason });
      this.amendmentTimer = this.runtime.timers.after(REFUSED_RETRY_MS, () => {
        this.isAmending = false;
        this.amendRegistration();
      });
    };
    this.channel.send(BROKER_REGISTRATION, request, { timeoutMs: sessionTimeoutMs }).then(
      ({ errorCode }) => {
        if (errorCode === Errors.NONE) this.isAmending = false;
        else retry(errorName(errorCode));
      },
      (error: unknown) => retry(String(error)),
    );
  }

  private registerLater(delayMs: number): void {
    if (this.state !== 'STARTING') return;
    this.timer = this.runtime.timers.after(delayMs, () => this.register());
  }

  private fail(error: unknown): void {
    this.onRunning?.reject(error);
    this.onRunning = undefined;
  }

  /** Moves to the next state if the registration in the metadata image requires it. */
  private advance(): void {
    const registration = this.image.cluster.broker(this.options.brokerId);
    if (this.epoch === -1) return;
    if (registration?.epoch !== this.epoch) {
      const isOvertaken = registration !== undefined && registration.epoch > this.epoch;
      if (this.state !== 'STARTING' || isOvertaken) this.expelled(registration !== undefined);
      return;
    }
    if (this.state === 'STARTING') {
      this.state = 'FENCED';
      this.onCaughtUp();
      this.heartbeat();
    }
    if (this.state === 'FENCED' && !registration.fenced) {
      this.state = 'RUNNING';
      this.logger.info('the controller has unfenced this broker', { epoch: this.epoch });
      this.onRunning?.resolve();
      this.onRunning = undefined;
    } else if (this.state === 'RUNNING' && registration.fenced) {
      this.state = 'FENCED';
      this.logger.warn('the controller has fenced this broker: it received no heartbeat in time', {
        sessionTimeoutMs: this.options.sessionTimeoutMs,
      });
      this.heartbeat();
    }
    this.amendRegistration();
  }

  /**
   * Handles the removal of this broker's registration. It is permanent, because this process never registers again: a
   * broker that was removed from the cluster must not come back by itself. All of its leaderships are gone, so it needs
   * no permission to stop.
   */
  private expelled(isReplaced: boolean): void {
    if (this.state === 'EXPELLED' || this.state === 'STOPPED') return;
    const text = expulsionText(this.options.brokerId, isReplaced);
    this.logger.error(text, { epoch: this.epoch });
    this.expulsion = { isReplaced, text };
    this.state = 'EXPELLED';
    this.options.health?.onAdvice(null);
    this.timer?.cancel();
    const code = isReplaced ? Errors.STALE_BROKER_EPOCH : Errors.BROKER_ID_NOT_REGISTERED;
    this.fail(new KafkaError(code, text));
    this.onStopped?.();
  }

  // Heartbeats.

  private heartbeat(): void {
    if (this.heartbeatInFlight || !this.beats) return;
    this.timer?.cancel();
    this.heartbeatInFlight = true;
    const wantShutDown = this.state === 'CONTROLLED_SHUTDOWN';
    const request = {
      brokerId: this.options.brokerId,
      brokerEpoch: this.epoch,
      currentMetadataOffset: this.image.highestOffset,
      wantFence: false,
      wantShutDown,
      offlineLogDirs: [...this.offlineDirectories],
      cordonedLogDirs: this.cordonedToTell(),
      freePercent: this.options.freePercent?.() ?? -1,
      metadataLimitBytes: this.options.metadataLimitBytes?.() ?? -1,
      health: this.options.health?.report() ?? null,
      logEnds: this.options.logEnds?.(this.wantedLogs) ?? null,
    };
    this.wantedLogs = [];
    this.channel.send(BROKER_HEARTBEAT, request, { timeoutMs: this.options.sessionTimeoutMs }).then(
      ({ errorCode, shouldShutDown, advice, wantedLogs }) => {
        this.heartbeatInFlight = false;
        this.wantedLogs = wantedLogs;
        this.answeredMs = this.runtime.clock.monotonicMs();
        // Do not act on an error yet, even if the registration seems to be gone: that change may never be committed.
        if (errorCode !== Errors.NONE)
          this.heartbeatFailed(`the controller answered ${errorName(errorCode)}`);
        else if (this.beats) this.options.health?.onAdvice(advice);
        if (wantShutDown && shouldShutDown && errorCode === Errors.NONE) this.onStopped?.();
        else this.scheduleHeartbeat(wantShutDown);
      },
      (error: unknown) => {
        this.heartbeatInFlight = false;
        if (!this.beats) return;
        this.heartbeatFailed(error instanceof Error ? error.message : String(error));
        this.scheduleHeartbeat(wantShutDown);
      },
    );
  }

  private get beats(): boolean {
    return this.state === 'FENCED' || this.state === 'RUNNING' || this.state === 'CONTROLLED_SHUTDOWN';
  }

  private heartbeatFailed(reason: string): void {
    if (this.state === 'RUNNING' && !this.hasSession) this.options.onSessionLost?.();
    const now = this.runtime.clock.monotonicMs();
    if (now - this.warnedMs < WARN_PERIOD_MS) return;
    this.warnedMs = now;
    this.logger.warn('a heartbeat to the controller failed', { reason });
  }

  private scheduleHeartbeat(wantedShutDown: boolean): void {
    if (!this.beats) return;
    const isStopping = this.state === 'CONTROLLED_SHUTDOWN';
    if (isStopping && !wantedShutDown) {
      this.heartbeat();
      return;
    }
    const usualMs = this.state === 'FENCED' ? FENCED_HEARTBEAT_MS : this.options.heartbeatIntervalMs;
    const delayMs = isStopping || this.wantedLogs.length > 0 ? RETRY_MS : usualMs;
    this.timer = this.runtime.timers.after(delayMs, () => this.heartbeat());
  }
}
