import { type LogFields, type Logger, logCause, type Subject } from './logger.ts';

/** The kinds of healing. They are the values of the metrics' label `act`. */
export const HEALING_ACTS = [
  'handover',
  'damage',
  'repair',
  'resync',
  'replacement',
  'election',
  'identity',
] as const;

export type HealingAct = (typeof HEALING_ACTS)[number];

/**
 * The gravity of an act, which decides whether it raises the alert `KafkaHealedItself`.
 *
 * | level | logged as | raises the alert | example |
 * |---|---|---|---|
 * | `info` | INFO | no | an automatic replacement |
 * | `routine` | WARN | no | the unsynced end of a log after a crash; a resync after a long absence |
 * | `occasional` | WARN | if it is repeated for one subject | the handover of a broker that has paused |
 * | `warn`, `error` | WARN, ERROR | yes | corruption |
 */
export type HealingLevel = 'info' | 'routine' | 'occasional' | 'warn' | 'error';

/** `working`: the healing is under way, or waits for its time. `blocked`: it will not end without an operator. */
export const HEALING_STATES = ['working', 'blocked'] as const;

export type HealingState = (typeof HEALING_STATES)[number];

/** Healing that is needed now and not done yet. */
export interface OpenHealing {
  readonly act: HealingAct;
  readonly state: HealingState;
  readonly subject: Subject;
  /** A short sentence without values that change from case to case. */
  readonly message: string;
  readonly evidence: LogFields;
  /** The operator's next step, in whole sentences. */
  readonly advice?: string;
}

/** Returns the open healing of one part of a node. Every scrape calls it, so it must be quick and do no I/O. */
export type OpenHealingSource = () => Iterable<OpenHealing>;

/** Where a node keeps its healing, for `odradek why` and the metrics. */
export interface HealingRecorder {
  note(act: HealingAct, subject: Subject, message: string, evidence: LogFields, level: HealingLevel): void;
  /** Shows the open healing of `source` for as long as the node runs. */
  addSource(source: OpenHealingSource): void;
}

export interface HealingOutputs {
  readonly logger: Logger;
  /** `undefined` outside a node. */
  readonly healing: HealingRecorder | undefined;
}

/** Logs a healing act of this node with its evidence, records it for `odradek why`, and counts it. */
export function logHealing(
  { logger, healing }: HealingOutputs,
  act: HealingAct,
  subject: Subject,
  message: string,
  evidence: LogFields,
  level: HealingLevel = 'warn',
): void {
  healing?.note(act, subject, message, evidence, level);
  const logLevel = level === 'routine' || level === 'occasional' ? 'warn' : level;
  logCause(logger, subject, message, { healing: act, ...evidence }, logLevel);
}
