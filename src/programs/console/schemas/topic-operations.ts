import { listTopics } from '../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import { ExpiringMap } from '../../../common/runtime/expiring-map.ts';

/** An ACL is checked again after this time. */
export const RIGHTS_MS = 5_000;
const KNOWN_TOPICS_MAX = 10_000;
const TOPICS_AT_ONCE = 1_000;

/** The operations that the brokers allow the login of a client on topics, as bits. */
export class TopicOperations {
  private readonly client: ClusterClient;
  private readonly known: ExpiringMap<number>;
  private listed: { readonly names: Promise<string[]>; readonly untilMs: number } | undefined;

  constructor(client: ClusterClient) {
    this.client = client;
    this.known = new ExpiringMap(client.runtime.clock, KNOWN_TOPICS_MAX);
  }

  /** The names of the existing topics that the login may describe. */
  describable(): Promise<string[]> {
    const nowMs = this.client.runtime.clock.monotonicMs();
    if (this.listed === undefined || nowMs >= this.listed.untilMs) {
      const names = listTopics(this.client).then(topics => topics.map(({ name }) => name));
      this.listed = { names, untilMs: nowMs + RIGHTS_MS };
    }
    return this.listed.names;
  }

  /** Brokers report the allowed operations also for a topic that does not exist. */
  async on(names: readonly string[]): Promise<Map<string, number>> {
    const found = new Map<string, number>();
    const missing: string[] = [];
    for (const name of names) {
      const known = this.known.get(name);
      if (known === undefined) missing.push(name);
      else found.set(name, known);
    }
    while (missing.length > 0) {
      const part = missing.splice(0, TOPICS_AT_ONCE);
      const { topics } = await this.client.metadata('ask for the rights of your login', part, true);
      for (const { name, errorCode, topicAuthorizedOperations } of topics) {
        const operations = errorCode === Errors.TOPIC_AUTHORIZATION_FAILED ? 0 : topicAuthorizedOperations;
        found.set(name!, operations);
        this.known.set(name!, operations, RIGHTS_MS);
      }
    }
    return found;
  }
}
