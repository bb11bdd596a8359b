import { silentLogger } from '../../src/common/base/logger.ts';
import { type HostAndPort, NetworkClient } from '../../src/common/client/connection/network-client.ts';
import type { Api } from '../../src/common/protocol/api.ts';
import { Errors } from '../../src/common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../src/common/protocol/messages/10-find-coordinator.ts';
import { OFFSET_FETCH } from '../../src/common/protocol/messages/09-offset-fetch.ts';
import { API_VERSIONS } from '../../src/common/protocol/messages/18-api-versions.ts';
import type { Infer, Input, Message } from '../../src/common/protocol/schema.ts';
import { NodeRuntime } from '../../src/common/runtime/node/node-runtime.ts';
import { until } from '../support/until.ts';

const FIND_COORDINATOR_VERSION = 4;
const PATIENCE_MS = 120_000;
const PATIENCE = { timeout: PATIENCE_MS, interval: 5 };
const ANSWER_BYTES_MAX = 256 * 1024 * 1024;

const runtime = new NodeRuntime();

/** One connection of the project's client. Each request names its version, so that both brokers get the same bytes. */
export class BenchConnection {
  private readonly client: NetworkClient;
  private readonly address: HostAndPort;
  private readonly timeoutMs: number;

  private constructor(port: number, timeoutMs: number) {
    const options = { clientId: 'bench', connectTimeoutMs: timeoutMs, maxFrameBytes: ANSWER_BYTES_MAX };
    this.client = new NetworkClient(runtime, silentLogger, options);
    this.address = { host: '127.0.0.1', port };
    this.timeoutMs = timeoutMs;
  }

  /** Connects now, and not in the time of the first request that is measured. */
  static async open(port: number, timeoutMs = PATIENCE_MS): Promise<BenchConnection> {
    const connection = new BenchConnection(port, timeoutMs);
    await connection.ping();
    return connection;
  }

  /** Rejects if the connection ends first, or the answer does not come in time. */
  send<Q extends Message, R extends Message>(
    api: Api<Q, R>,
    version: number,
    body: Input<Q>,
  ): Promise<Infer<R>> {
    const options = { timeoutMs: this.timeoutMs, minVersion: version, maxVersion: version };
    return this.client.send(this.address, api, body, options);
  }

  /** Waits for the answer to a request that makes no work. */
  async ping(): Promise<void> {
    await this.send(API_VERSIONS, 0, {});
  }

  close(): void {
    this.client.close();
  }
}

export function check(what: string, errorCode: number): void {
  if (errorCode !== Errors.NONE) throw new Error(`${what} was answered with error ${errorCode}`);
}

/** Has `__consumer_offsets` created by asking for the coordinator of a group. */
async function findCoordinator(connection: BenchConnection, groupId: string): Promise<void> {
  await until(
    'FindCoordinator',
    async () => {
      const { coordinators } = await connection.send(FIND_COORDINATOR, FIND_COORDINATOR_VERSION, {
        keyType: 0,
        coordinatorKeys: [groupId],
      });
      const errorCode = coordinators[0]?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR;
      if (errorCode === Errors.COORDINATOR_NOT_AVAILABLE) return false;
      check('FindCoordinator', errorCode);
      return true;
    },
    PATIENCE,
  );
}

/** Until the groups of all partitions of `__consumer_offsets` are served: ids enough to meet every one of them. */
export async function waitForCoordinators(connection: BenchConnection): Promise<void> {
  await findCoordinator(connection, 'any');
  const groups = Array.from({ length: 1_000 }, (_, i) => ({ groupId: `any-${i}`, topics: null }));
  await until(
    'the coordinators',
    async () => {
      const answer = await connection.send(OFFSET_FETCH, 8, { groups });
      for (const { errorCode } of answer.groups) {
        if (isComing(errorCode)) return false;
        check('OffsetFetch', errorCode);
      }
      return true;
    },
    PATIENCE,
  );
}

/** Whether a coordinator is not there yet: its topic is being created, or it loads. */
export function isComing(errorCode: number): boolean {
  return (
    errorCode === Errors.COORDINATOR_NOT_AVAILABLE ||
    errorCode === Errors.COORDINATOR_LOAD_IN_PROGRESS ||
    errorCode === Errors.NOT_COORDINATOR
  );
}
