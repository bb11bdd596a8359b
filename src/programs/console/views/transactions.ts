import { describeTransaction, listTransactions } from '../../../common/client/admin/transactions.ts';
import type { Page, Routes, TransactionRow } from '../api.ts';
import { ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { pageOf } from './paging.ts';

const PARTITIONS_IN_ROW = 100;
/** The states in which a transaction has begun, and its markers are not all written. */
const OPEN = /^(Ongoing|Prepare)/;

export async function transactionPage(
  session: UserSession,
  request: Routes['GET /api/transactions']['request'],
): Promise<Page<TransactionRow>> {
  const { client } = session;
  const wantedState = request.state?.toLowerCase();
  const all = await session.cached('transactions', () => listTransactions(client));
  const listed = all.filter(({ state }) => wantedState === undefined || state.toLowerCase() === wantedState);
  const { rows, total } = pageOf(listed, request, each => each.transactionalId, {
    id: ({ transactionalId }) => transactionalId,
    state: ({ state }) => `${OPEN.test(state) ? 0 : 1}${state}`,
  });
  const described = rows.map(
    async ({ transactionalId: id, producerId, coordinator, ...rest }): Promise<TransactionRow> => {
      const details = await ifGiven(describeTransaction(client, id));
      const state = details?.transactionState ?? rest.state;
      const startMs = Number(details?.transactionStartTimeMs ?? -1);
      return {
        id,
        state,
        producerId: String(producerId),
        producerEpoch: details?.producerEpoch ?? null,
        coordinator,
        startTime: OPEN.test(state) && startMs >= 0 ? startMs : null,
        timeoutMs: details?.transactionTimeoutMs ?? null,
        partitions: details?.partitions.slice(0, PARTITIONS_IN_ROW) ?? [],
      };
    },
  );
  return { rows: await Promise.all(described), total };
}
