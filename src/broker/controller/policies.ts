import type { LimitedLogger } from '../../common/base/logger.ts';
import { type ConfigResource, ConfigResourceType } from '../metadata/config-resource.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { Clock } from '../../common/runtime/runtime.ts';

/* Policies: a user's own rules for which topics may be created and which configurations may be set. */

/** A topic creation request that has passed the broker's own validation. */
export interface CreateTopicRequestMetadata {
  readonly topic: string;
  /** With the broker's default, if the request gives none; `null` if replicas are assigned by hand. */
  readonly numPartitions: number | null;
  /** With the broker's default, if the request gives none; `null` if replicas are assigned by hand. */
  readonly replicationFactor: number | null;
  /** Broker ids by partition, where the request assigns them by hand; else `null`. */
  readonly replicasAssignments: ReadonlyMap<number, readonly number[]> | null;
  /** The configs in the request, without defaults. */
  readonly configs: ReadonlyMap<string, string>;
}

/** A configuration change that has passed the broker's own validation. */
export interface AlterConfigRequestMetadata {
  readonly resource: {
    readonly type: 'TOPIC' | 'BROKER' | 'GROUP' | 'CLIENT_METRICS';
    /** For a broker, its id; empty for the cluster-wide default. */
    readonly name: string;
  };
  /** The changed keys with their new values; `null` for a removed key. */
  readonly configs: ReadonlyMap<string, string | null>;
}

/**
 * The default export of the module that `create.topic.policy` names.
 *
 * ```ts
 * import type { CreateTopicPolicy } from 'odradek';
 *
 * const policy: CreateTopicPolicy = {
 *   validate({ topic, replicationFactor }) {
 *     if (!topic.startsWith('team-')) throw new Error(`'${topic}' does not begin with 'team-'`);
 *   },
 * };
 * export default policy;
 * ```
 */
export interface CreateTopicPolicy {
  /**
   * Returns if the topic may be created, and throws if not: the client gets POLICY_VIOLATION with the message. It must
   * be synchronous, and is aborted if it takes too long.
   */
  validate(metadata: CreateTopicRequestMetadata): void;
}

/** The default export of the module that `alter.config.policy` names: see {@link CreateTopicPolicy}. */
export interface AlterConfigPolicy {
  validate(metadata: AlterConfigRequestMetadata): void;
}

/** Runs code that may never end. Returns `false` if it was aborted after `limitMs`. */
export type RunWithin = (limitMs: number, run: () => void) => boolean;

export interface Policies {
  readonly createTopic?: CreateTopicPolicy | undefined;
  readonly alterConfig?: AlterConfigPolicy | undefined;
  readonly runWithin: RunWithin;
}

/**
 * The time limit of a policy call. A simple policy takes microseconds, but this is wall-clock time, and a busy machine
 * may suspend the process during a call.
 */
const CALL_MAX_MS = 500;
/** The event loop time that policies may use per window. The controller needs the rest. */
const WINDOW_MS = 5000;
const WINDOW_BUDGET_MS = 1000;
/** This many policy calls share one {@link CALL_MAX_MS} limit. */
const QUESTIONS_AT_ONCE = 100;
/** Keeps a message within a response string: 15 bits of byte length, at up to 3 bytes per UTF-16 unit. */
const MESSAGE_MAX = 2000;

/**
 * Runs the user's policies, which are untrusted code. A throw refuses the request. So does any returned value, so that
 * `return false` is not silently ignored. Policies have a time budget; when it is used up, all requests are refused for
 * some seconds.
 */
export class PolicyChecks {
  private readonly clock: Clock;
  private readonly logger: LimitedLogger;
  private readonly policies: Policies | undefined;
  private windowStartMs = Number.NEGATIVE_INFINITY;
  private spentMs = 0;

  constructor(clock: Clock, logger: LimitedLogger, policies: Policies | undefined) {
    this.clock = clock;
    this.logger = logger;
    this.policies = policies;
  }

  /** Returns for each topic a POLICY_VIOLATION, or `undefined` if it may be created. */
  checkCreateTopics(topics: readonly CreateTopicRequestMetadata[]): (KafkaError | undefined)[] {
    const policy = this.policies?.createTopic;
    if (policy === undefined) return [];
    const questions = topics.map(metadata => () => policy.validate(metadata));
    return this.ask('create.topic.policy', questions);
  }

  /** Throws POLICY_VIOLATION if the configuration may not be set. */
  checkAlterConfig({ type, name }: ConfigResource, configs: ReadonlyMap<string, string | null>): void {
    const policy = this.policies?.alterConfig;
    if (policy === undefined) return;
    const resource = { type: resourceTypeName(type), name };
    const [refusal] = this.ask('alter.config.policy', [() => policy.validate({ resource, configs })]);
    if (refusal !== undefined) throw refusal;
  }

  /** Runs the policy calls in batches, because starting the timeout watchdog costs more than most policies. */
  private ask(key: string, questions: readonly (() => unknown)[]): (KafkaError | undefined)[] {
    const answers: Answer[] = [];
    while (answers.length < questions.length) {
      if (!this.hasTime()) {
        answers.push({ refusal: `${key} takes too long; try again later`, isMistake: false });
        continue;
      }
      const end = Math.min(questions.length, answers.length + QUESTIONS_AT_ONCE);
      const ended = this.policies!.runWithin(CALL_MAX_MS, () => {
        while (answers.length < end && this.spentMs < WINDOW_BUDGET_MS)
          answers.push(this.answer(key, questions[answers.length]!));
      });
      if (ended) continue;
      this.spentMs = WINDOW_BUDGET_MS;
      answers.push({ refusal: `${key} was broken off after ${CALL_MAX_MS} ms`, isMistake: true });
    }
    // The watchdog may have fired just after the last answer, which adds an extra entry.
    return answers.slice(0, questions.length).map(({ refusal, isMistake }) => {
      if (isMistake) this.logger.error(key, 'a policy does not work as it should', { key, problem: refusal });
      return refusal === undefined ? undefined : violation(refusal);
    });
  }

  private hasTime(): boolean {
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.windowStartMs >= WINDOW_MS) {
      this.windowStartMs = nowMs;
      this.spentMs = 0;
    }
    return this.spentMs < WINDOW_BUDGET_MS;
  }

  /** Calls the policy under the watchdog, which may abort this method at any point. */
  private answer(key: string, question: () => unknown): Answer {
    const startMs = this.clock.monotonicMs();
    try {
      const given = question();
      // An unhandled rejection would end the process.
      if (given instanceof Promise) given.catch(() => {});
      if (given === undefined) return ALLOWED;
      const refusal = `${key} gave back a value: it must throw to refuse, and else give back nothing`;
      return { refusal, isMistake: true };
    } catch (error) {
      return { refusal: messageOf(error), isMistake: isMistake(error) };
    } finally {
      this.spentMs += this.clock.monotonicMs() - startMs;
    }
  }
}

interface Answer {
  readonly refusal: string | undefined;
  /** The refusal is probably a bug in the policy, not a decision. */
  readonly isMistake: boolean;
}

const ALLOWED: Answer = { refusal: undefined, isMistake: false };

function violation(text: string): KafkaError {
  return new KafkaError(Errors.POLICY_VIOLATION, text);
}

/** Whether the error is probably a bug in the policy. Such errors also refuse the request, and are logged. */
function isMistake(error: unknown): boolean {
  return error instanceof TypeError || error instanceof ReferenceError;
}

/** The message of any thrown value, even one that throws when converted to a string. */
function messageOf(error: unknown): string {
  try {
    const text = error instanceof Error ? String(error.message) : String(error);
    return text === '' ? 'refused by a policy' : text.slice(0, MESSAGE_MAX);
  } catch {
    return 'refused by a policy, for a reason that cannot be printed';
  }
}

function resourceTypeName(type: number): AlterConfigRequestMetadata['resource']['type'] {
  switch (type) {
    case ConfigResourceType.TOPIC:
      return 'TOPIC';
    case ConfigResourceType.BROKER:
      return 'BROKER';
    case ConfigResourceType.GROUP:
      return 'GROUP';
    default:
      return 'CLIENT_METRICS';
  }
}
