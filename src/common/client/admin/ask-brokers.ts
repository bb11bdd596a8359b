import type { Api } from '../../protocol/api.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import type { Infer, Input, Message } from '../../protocol/schema.ts';
import { type ClusterClient, type Failure, topLevel } from '../cluster/cluster-client.ts';
import { describeCluster } from '../cluster/cluster-nodes.ts';
import type { HostAndPort } from '../connection/network-client.ts';

/** A broker whose part a report lacks. */
export interface MissingBroker {
  readonly id: number;
  /** `unsupported`: the broker is Apache Kafka, or an older Odradek. */
  readonly kind: 'down' | 'unsupported' | 'failed';
  /** A sentence that names the broker. */
  readonly reason: string;
}

export interface BrokerAnswers<Answer> {
  /** Both lists are sorted by id. */
  readonly answered: readonly { readonly id: number; readonly answer: Answer }[];
  readonly missing: readonly (MissingBroker & { readonly address: HostAndPort })[];
}

/** Sends a request of Odradek's own to all brokers at once. Every registered broker is in one of the result's lists. */
export async function askBrokers<Req extends Message, Res extends Message>(
  client: ClusterClient,
  what: string,
  api: Api<Req, Res>,
  body: Input<Req>,
): Promise<BrokerAnswers<Infer<Res>>> {
  const { brokers } = await describeCluster(client);
  const results = await Promise.all(
    brokers.map(async ({ id, host, port, fenced }) => {
      const address = { host, port };
      const missing = (kind: MissingBroker['kind'], reason: string) => ({ id, kind, reason, address });
      if (fenced) return missing('down', `Broker ${id} is down.`);
      try {
        return {
          id,
          answer: await client.askAt(address, what, api, body, each => topLevel(each as Failure)),
        };
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        return error.code === Errors.UNSUPPORTED_VERSION
          ? missing('unsupported', `Broker ${id} is Apache Kafka or an older Odradek, and cannot ${what}.`)
          : missing('failed', `Broker ${id} has not answered: ${error.message}.`);
      }
    }),
  );
  return {
    answered: results.filter(each => 'answer' in each),
    missing: results.filter(each => 'kind' in each),
  };
}
