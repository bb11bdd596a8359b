import type { LimitedLogger, LogFields } from '../../common/base/logger.ts';
import { isInternalTopic } from '../metadata/topic-name.ts';
import { errorName, type KafkaError } from '../../common/protocol/errors.ts';
import { TopicCause } from '../../common/base/topic-causes.ts';

/** The most topics that are being created at the same time. Others are created when they are requested again. */
const IN_FLIGHT_MAX = 1000;
/** The number of topics whose last error is remembered. */
const FAILURES_MAX = 100;

/** Creates topics, and returns the error for each name; `undefined` if the topic exists now. */
export type CreateTopics = (names: readonly string[]) => Promise<ReadonlyMap<string, KafkaError | undefined>>;

/** Creates topics that clients have requested. Concurrent requests for the same topic lead to one attempt. */
export class AutoTopicCreator {
  private readonly create: CreateTopics;
  private readonly logger: LimitedLogger;
  private readonly inFlight = new Set<string>();
  /** The error of the last attempt, for topics that could not be created. */
  private readonly failures = new Map<string, string>();

  constructor(create: CreateTopics, logger: LimitedLogger) {
    this.create = create;
    this.logger = logger;
  }

  /** `client` identifies the requester in the log. `create` replaces the creation with default settings. */
  request(names: readonly string[], client: LogFields = {}, create = this.create): void {
    const room = IN_FLIGHT_MAX - this.inFlight.size;
    const wanted = names.filter(name => !this.inFlight.has(name)).slice(0, Math.max(0, room));
    if (wanted.length === 0) return;
    for (const name of wanted) this.inFlight.add(name);
    create(wanted)
      .then(
        errors => {
          for (const [name, error] of errors) {
            if (error === undefined) this.succeed(name, client);
            else this.fail(name, `${errorName(error.code)}: ${error.message}`);
          }
        },
        error => {
          for (const name of wanted) this.fail(name, String(error));
        },
      )
      .finally(() => {
        for (const name of wanted) this.inFlight.delete(name);
      });
  }

  /** The error of the last attempt to create a topic; `undefined` if it succeeded or has not ended. */
  failureOf(name: string): string | undefined {
    return this.failures.get(name);
  }

  private succeed(topic: string, client: LogFields): void {
    this.failures.delete(topic);
    const message = TopicCause.createdOnDemand;
    this.logger.cause(`auto-created ${topic}`, { type: 'topic', name: topic }, message, { topic, ...client });
  }

  private fail(topic: string, reason: string): void {
    this.failures.delete(topic);
    // Clients choose the names, so the number of entries is limited. Remove the oldest one.
    if (this.failures.size >= FAILURES_MAX) this.failures.delete(this.failures.keys().next().value!);
    this.failures.set(topic, reason);
    this.logger.warn(
      `auto-creation ${isInternalTopic(topic) ? topic : ''}`,
      'a topic could not be created on demand',
      { topic, reason },
    );
  }
}
