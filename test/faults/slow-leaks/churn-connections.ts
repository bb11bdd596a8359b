import { type ConnectionOptions, connect, type SecureContext } from 'node:tls';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { askMetadata } from '../../support/processes/cluster-process.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { PASSWORD, type SoakSecurity, USER } from './soak-security.ts';

const PATIENCE_MS = 20_000;
const RESUMED_SHARE = 0.1;

export const KeyType = { GROUP: 0, TRANSACTION: 1 } as const;

/** The ports of the node that is watched. */
export interface WatchedPorts {
  readonly tls: number;
  readonly controller: number;
  readonly metrics: number;
}

export interface Leader {
  readonly port: number;
  readonly topicId: Awaited<ReturnType<typeof askMetadata>>['topics'][number]['topicId'];
}

type Work<T> = (client: WireClient) => Promise<T>;

/** Opens the short connections of the churn. Each has a client id of its own. */
export class ChurnConnections {
  readonly security: SoakSecurity;
  readonly watched: WatchedPorts;
  /** The TLS connections to the watched node so far. */
  count = 0;
  private readonly sessions = new Map<SecureContext, Buffer>();
  private names = 0;

  constructor(security: SoakSecurity, watched: WatchedPorts) {
    this.security = security;
    this.watched = watched;
  }

  /** A name that has not been used before. */
  newName(kind: string): string {
    return `${kind}-${++this.names}`;
  }

  /** Runs `work` on a new TLS connection, and closes it. Some connections resume an earlier session. */
  async open<T>(port: number, work: Work<T>, secureContext = anyOf(this.security.clients)): Promise<T> {
    const options: ConnectionOptions = { host: '127.0.0.1', port, secureContext };
    if (Math.random() < RESUMED_SHARE) options.session = this.sessions.get(secureContext);
    const socket = connect(options).on('session', session => this.sessions.set(secureContext, session));
    if (port === this.watched.tls || port === this.watched.controller)
      socket.once('secureConnect', () => this.count++);
    const client = await WireClient.over(socket, {
      patienceMs: PATIENCE_MS,
      clientId: this.newName('client'),
    });
    return work(client).finally(() => client.close());
  }

  /** As {@link open}, after a login. */
  at<T>(port: number, work: Work<T>): Promise<T> {
    return this.open(port, async client => {
      await client.logIn(USER, PASSWORD);
      return work(client);
    });
  }

  atWatched<T>(work: Work<T>): Promise<T> {
    return this.at(this.watched.tls, work);
  }

  async atCoordinator<T>(key: string, keyType: number, work: Work<T>): Promise<T> {
    const found = await this.atWatched(client => client.send(FIND_COORDINATOR, 3, { key, keyType }));
    return this.at(accepted(found).port, work);
  }

  /** Runs `work` at the leader of the topic's first partition. */
  async atLeader<T>(topic: string, work: (client: WireClient, leader: Leader) => Promise<T>): Promise<T> {
    const { brokers, topics } = await this.atWatched(client => askMetadata(client, [topic]));
    const { topicId, partitions } = accepted(topics[0]);
    const broker = brokers.find(({ nodeId }) => nodeId === partitions[0]?.leaderId);
    if (broker === undefined) throw new Error('no leader');
    return this.at(broker.port, client => work(client, { port: broker.port, topicId }));
  }
}

/** Returns an answer without an error, and throws for any other. */
export function accepted<T extends { readonly errorCode: number }>(answer: T | undefined): T {
  if (answer?.errorCode !== 0) throw new Error(`error ${answer?.errorCode}`);
  return answer;
}

export function anyOf<T>(choices: readonly T[]): T {
  return choices[Math.floor(Math.random() * choices.length)]!;
}
