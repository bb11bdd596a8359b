import { keyOf } from '../../../common/client/cluster/topic-partition.ts';
import { InternalTopic } from '../../../broker/metadata/topic-name.ts';
import {
  describeTransaction,
  type ListedTransaction,
  listTransactionsAt,
} from '../../../common/client/admin/transactions.ts';
import type { HangingTransaction } from '../../diagnosis/open-transactions.ts';
import { someOf } from '../../diagnosis/some-of.ts';
import { hangingOf, lateDoubtTexts, type TransactionSurvey } from '../../diagnosis/transaction-survey.ts';
import type { Page, Routes, TransactionRow } from '../api.ts';
import { ifGiven } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import { placesOfAll } from './groups.ts';
import { listAtCoordinators } from './inventory.ts';
import { ageOf, awaitedBy, identityOf, msSince, transactionsIn } from './open-transactions.ts';
import { pageOf, withNotes } from './paging.ts';

const PARTITIONS_IN_ROW = 100;
const GROUPS_IN_ROW = 100;
const HANGING = 'Hanging';
/** The states in which a transaction has begun, and its markers are not all written. */
const OPEN = /^(Ongoing|Prepare)/;

/** A transactional id as its coordinator lists it, or the `parts` of a transaction that hangs. */
type Entry = Pick<TransactionRow, 'id' | 'state' | 'coordinator'> & {
  readonly producerId: ListedTransaction['producerId'];
  readonly parts?: readonly HangingTransaction[];
};

export async function transactionPage(
  session: UserSession,
  request: Routes['GET /api/transactions']['request'],
): Promise<Page<TransactionRow>> {
  const [{ items, notes }, survey] = await session.cached('transactions', () =>
    Promise.all([
      listAtCoordinators(session, 'transactions', InternalTopic.TRANSACTION_STATE, broker =>
        listTransactionsAt(session.client, broker),
      ),
      transactionsIn(session),
    ]),
  );
  const wantedState = request.state?.toLowerCase();
  const entries = entriesOf(items, survey).filter(
    ({ state }) => wantedState === undefined || state.toLowerCase() === wantedState,
  );
  const nameOf = ({ id, producerId }: Entry): string => id ?? `producer ${producerId}`;
  const { rows, total } = pageOf(entries, request, nameOf, {
    id: each => `${each.state === HANGING ? 0 : 1}${nameOf(each)}`,
    state: ({ state }) => (state === HANGING ? '0' : `${OPEN.test(state) ? 1 : 2}${state}`),
  });
  const [described, waiting] = await Promise.all([
    Promise.all(
      rows.map(each => (each.parts ? hangingRow(session, each, each.parts) : listedRow(session, each))),
    ),
    waitingGroups(session, survey),
  ]);
  const page = rows.map(({ producerId, parts }, index): TransactionRow => {
    const groups =
      waiting.get(identityOf({ kind: parts ? 'hanging' : 'live', producer: { producerId } })) ?? [];
    return {
      ...described[index]!,
      waitingGroups: groups.slice(0, GROUPS_IN_ROW),
      waitingGroupCount: groups.length,
    };
  });
  const unchecked = survey.unchecked.map(keyOf);
  return withNotes({ rows: page, total }, [
    ...notes,
    ...lateDoubtTexts(survey),
    ...(unchecked.length > 0
      ? [`A transaction may hang unseen in partitions for which no leader answers: ${someOf(unchecked)}.`]
      : []),
  ]);
}

/** A transaction that hangs takes the place of its id, unless the coordinator has another one open for that id. */
function entriesOf(listed: readonly ListedTransaction[], survey: TransactionSurvey): Entry[] {
  const byId = new Map(listed.map(each => [each.transactionalId, each]));
  const hanging = Array.from(Map.groupBy(hangingOf(survey), identityOf).values(), (parts): Entry => {
    const { id, producer } = parts[0]!;
    const coordinator = id === undefined ? null : (byId.get(id)?.coordinator ?? null);
    return { id: id ?? null, state: HANGING, producerId: producer.producerId, coordinator, parts };
  });
  const hangingIds = new Set(hanging.map(({ id }) => id));
  const others = [...byId.values()].filter(
    each => OPEN.test(each.state) || !hangingIds.has(each.transactionalId),
  );
  return [...hanging, ...others.map(({ transactionalId: id, ...rest }) => ({ id, ...rest }))];
}

type Described = Omit<TransactionRow, 'waitingGroups' | 'waitingGroupCount'>;

function hangingRow(
  session: UserSession,
  { id, state, producerId, coordinator }: Entry,
  parts: readonly HangingTransaction[],
): Described {
  return {
    id,
    state,
    producerId: String(producerId),
    producerEpoch: parts[0]!.producer.producerEpoch,
    coordinator,
    startTime: null,
    ageMs: ageOf(session, parts),
    timeoutMs: null,
    partitions: parts.slice(0, PARTITIONS_IN_ROW).map(({ topic, partition }) => ({ topic, partition })),
    partitionCount: parts.length,
  };
}

async function listedRow(
  session: UserSession,
  { id, producerId, coordinator, ...rest }: Entry,
): Promise<Described> {
  const details = await ifGiven(describeTransaction(session.client, id!));
  const state = details?.transactionState ?? rest.state;
  const startMs = Number(details?.transactionStartTimeMs ?? -1);
  const startTime = OPEN.test(state) && startMs >= 0 ? startMs : null;
  return {
    id,
    state,
    producerId: String(producerId),
    producerEpoch: details?.producerEpoch ?? null,
    coordinator,
    startTime,
    ageMs: startTime === null ? null : msSince(session, startTime),
    timeoutMs: details?.transactionTimeoutMs ?? null,
    partitions: details?.partitions.slice(0, PARTITIONS_IN_ROW) ?? [],
    partitionCount: details?.partitions.length ?? 0,
  };
}

/** The sorted ids of the groups that wait for each transaction, by {@link identityOf}. */
async function waitingGroups(
  session: UserSession,
  survey: TransactionSurvey,
): Promise<Map<string, string[]>> {
  const places = survey.open.length === 0 ? undefined : await ifGiven(placesOfAll(session));
  if (places === undefined) return new Map();
  const awaited = await awaitedBy(session, [...places.values()], survey);
  const pairs = [...places.keys()].flatMap((group, index) =>
    Array.from(new Set(awaited[index]!.map(identityOf)), identity => ({ identity, group })),
  );
  const grouped = Map.groupBy(pairs, ({ identity }) => identity);
  return new Map(Array.from(grouped, ([identity, own]) => [identity, own.map(({ group }) => group).sort()]));
}
