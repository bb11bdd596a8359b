import { Errors } from '../../../src/common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { OFFSET_FETCH } from '../../../src/common/protocol/messages/09-offset-fetch.ts';
import { API_VERSIONS } from '../../../src/common/protocol/messages/18-api-versions.ts';
import { until } from '../runner/until.ts';
import { WireClient } from './wire-client.ts';

const FIND_COORDINATOR_VERSION = 4;
const PATIENCE_MS = 120_000;
const PATIENCE = { timeout: PATIENCE_MS, interval: 5 };

/** Connects and waits for a first answer, so that a request that is measured later does not pay for the connection. */
export async function openPingedClient(port: number): Promise<WireClient> {
  const client = await WireClient.open(port, { patienceMs: PATIENCE_MS, clientId: 'bench' });
  await client.send(API_VERSIONS, 0, {});
  return client;
}

export function check(what: string, errorCode: number): void {
  if (errorCode !== Errors.NONE) throw new Error(`${what} was answered with error ${errorCode}`);
}

/** Has `__consumer_offsets` created by asking for the coordinator of a group. */
async function findCoordinator(connection: WireClient, groupId: string): Promise<void> {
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
export async function waitForCoordinators(connection: WireClient): Promise<void> {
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
