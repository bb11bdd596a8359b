import type { SubjectType } from '../../../common/base/logger.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { DESCRIBE_CAUSES } from '../../../common/protocol/messages/30000-describe-causes.ts';
import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';

/** A decision of a broker, and why it was taken. */
export interface ToldCause {
  /** Ms since the epoch, by the clock of the broker. */
  readonly timestamp: number;
  /** The id of the node that has decided. For healing it may be a controller. */
  readonly broker: number;
  /** The name of the topic, group, user, client id or broker that the decision concerns. */
  readonly subject: string;
  readonly message: string;
  readonly details: Readonly<Record<string, string>>;
}

/** Whether a cause about a quota records a throttled request, and not a change of the quota. */
export function isThrottling({ details }: ToldCause): boolean {
  return 'throttleMs' in details;
}

/** The journal of one node. */
export interface Journal {
  /** The id of the node. */
  readonly broker: number;
  /** Set for a controller that is not a running broker. */
  readonly isController?: boolean;
  /** The start of the journal, in ms since the epoch. `undefined` if there is a {@link problem}. */
  readonly since: number | undefined;
  /** Why the broker's journal could not be read. */
  readonly problem?: string;
}

export interface History {
  /** The causes of all brokers, the oldest first. */
  readonly causes: readonly ToldCause[];
  readonly journals: readonly Journal[];
}

/**
 * Asks every broker for the causes of subject `name`, or of all subjects of the type. Rejects if the client is not
 * authorized.
 */
export async function historyOf(client: ClusterClient, type: SubjectType, name?: string): Promise<History> {
  const body = { subjectType: type, subjectName: name ?? null };
  const brokers = await client.brokers();
  const answers = await Promise.all(
    Array.from(brokers, async ([broker, address]): Promise<History> => {
      try {
        const answer = await client.askAt(address, 'read the causes', DESCRIBE_CAUSES, body, topLevel);
        return {
          journals: [{ broker, since: Number(answer.sinceTimestamp) }],
          causes: answer.causes.map(({ subjectName, timestamp, message, details }) => ({
            timestamp: Number(timestamp),
            broker,
            subject: subjectName,
            message,
            details: Object.fromEntries(details.map(each => [each.name, each.value])),
          })),
        };
      } catch (error) {
        if (!(error instanceof KafkaError) || error.code === authorizationError(type)) throw error;
        return { causes: [], journals: [{ broker, since: undefined, problem: journalProblem(error.code) }] };
      }
    }),
  );
  return {
    causes: answers.flatMap(({ causes }) => causes).sort((a, b) => a.timestamp - b.timestamp),
    journals: answers.flatMap(({ journals }) => journals).sort((a, b) => a.broker - b.broker),
  };
}

/** The {@link Journal.problem} of a node whose request has failed with `errorCode`. */
export function journalProblem(errorCode: number): string {
  return errorCode === Errors.UNSUPPORTED_VERSION
    ? 'keeps no journal: it is Apache Kafka'
    : `does not answer: ${errorName(errorCode)}`;
}

/** A sentence for each journal that could not be read. */
export function missingJournals(journals: readonly Journal[]): string[] {
  return journals.flatMap(({ broker, isController, problem }) =>
    problem === undefined ? [] : [`${isController === true ? 'Controller' : 'Broker'} ${broker} ${problem}.`],
  );
}

function authorizationError(type: SubjectType): number {
  if (type === 'topic') return Errors.TOPIC_AUTHORIZATION_FAILED;
  return type === 'group' ? Errors.GROUP_AUTHORIZATION_FAILED : Errors.CLUSTER_AUTHORIZATION_FAILED;
}
