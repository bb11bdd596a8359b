import type { NodeStatus } from '../../../broker/server/wiring/node-status.ts';
import { escapeControl } from '../../../common/runtime/escape-control.ts';
import { notifySystemd } from '../../../common/runtime/node/platform/notify-socket.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { NodeContext } from '../node-context.ts';
import { type ServiceStatus, SUPERVISED_VARIABLE } from '../supervised-node.ts';

/** Sends a status to the manager of this process. `needsTime` asks it to go on waiting for the start or the stop. */
export type StatusChannel = (status: ServiceStatus, needsTime: boolean) => Promise<void>;

const STARTING_LOOK_MS = 50;
const LOOK_MS = 1_000;
const REPEAT_MS = 5_000;
const EXTENSION_MS = 90_000;
/** A stop whose status has not changed for this long is stuck, and is left to the timeout of the unit. */
const STOP_STEP_MS_MAX = 600_000;
/** systemd drops a message of more than 4,096 bytes, and a character has up to three. */
const TEXT_LENGTH_MAX = 1_000;

/** The channel to systemd, or to a supervisor that systemd runs. `undefined` if nobody waits for the status. */
export function statusChannel({ environment }: NodeContext): StatusChannel | undefined {
  const address = environment['NOTIFY_SOCKET'];
  if (!address) return undefined;
  if (environment[SUPERVISED_VARIABLE] !== '1')
    return (status, needsTime) => notifySystemd(address, notification(status, needsTime));
  // A node whose supervisor has ended stops, and has nobody to report that to.
  return process.send && (status => new Promise(resolve => process.send!(status, () => resolve())));
}

/** Each message has the whole state, so that it can replace a lost one. */
export function notification({ phase, text }: ServiceStatus, needsTime: boolean): string[] {
  return [
    ...(phase === 'up' ? ['READY=1'] : []),
    ...(phase === 'stopping' ? ['STOPPING=1'] : []),
    `STATUS=${escapeControl(text).slice(0, TEXT_LENGTH_MAX)}`,
    ...(needsTime ? [`EXTEND_TIMEOUT_USEC=${EXTENSION_MS * 1_000}`] : []),
  ];
}

/** Reports each change of a status, and keeps the timeouts of the start and the stop from running out. */
export class ServiceReporter {
  private readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  private readonly channel: StatusChannel;
  private readonly current: () => NodeStatus;
  private readonly onError: (error: Error) => void;
  private sent: NodeStatus | undefined;
  private sentMs = Number.NEGATIVE_INFINITY;
  private changedMs = 0;
  private hasFailed = false;
  private isEnded = false;
  private timer: Timer | undefined;
  private looking: Promise<void>;

  /** `onError` is called for the first of a row of failed messages. They are sent again. */
  constructor(
    runtime: Pick<Runtime, 'clock' | 'timers'>,
    channel: StatusChannel,
    current: () => NodeStatus,
    onError: (error: Error) => void,
  ) {
    this.runtime = runtime;
    this.channel = channel;
    this.current = current;
    this.onError = onError;
    this.looking = this.look();
  }

  /** Stops reporting. `text` stays as the last status. */
  async end(text?: string): Promise<void> {
    this.isEnded = true;
    this.timer?.cancel();
    await this.looking;
    if (text !== undefined) await this.channel({ phase: 'ended', text }, false).catch(this.onError);
  }

  private async look(): Promise<void> {
    const status = this.current();
    const nowMs = this.runtime.clock.monotonicMs();
    if (this.isDue(status, nowMs - this.sentMs)) await this.send(status, nowMs);
    if (this.isEnded) return;
    const pauseMs = status.phase === 'starting' && !this.hasFailed ? STARTING_LOOK_MS : LOOK_MS;
    this.timer = this.runtime.timers.after(pauseMs, () => {
      this.looking = this.look();
    });
  }

  private isDue({ phase, text }: NodeStatus, sinceSentMs: number): boolean {
    if (phase !== this.sent?.phase) return true;
    if (text !== this.sent.text) return sinceSentMs >= LOOK_MS;
    return sinceSentMs >= REPEAT_MS && phase !== 'up';
  }

  private async send(status: NodeStatus, nowMs: number): Promise<void> {
    const { phase, text } = status;
    if (text !== this.sent?.text) this.changedMs = nowMs;
    const needsTime = phase === 'stopping' ? nowMs - this.changedMs < STOP_STEP_MS_MAX : phase === 'starting';
    try {
      await this.channel(status, needsTime);
    } catch (error) {
      if (!this.hasFailed) this.onError(error as Error);
      this.hasFailed = true;
      return;
    }
    this.hasFailed = false;
    this.sent = status;
    this.sentMs = nowMs;
  }
}
