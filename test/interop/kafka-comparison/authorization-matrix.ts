import type { Api } from '../../../src/common/protocol/api.ts';
import type { Input, Message } from '../../../src/common/protocol/schema.ts';
import { AclPermission } from '../../../src/common/security/acl/acl.ts';
import type { Access, ResourceType } from '../../../src/broker/access/access.ts';
import { NoAnswer, type WireClient } from '../../support/wire/wire-client.ts';
import { type Acl, aclFor, PATTERNS } from '../../support/authorization/acl-for.ts';
import { ANONYMOUS, connectAs, type Ports, SUPER_USER } from '../../support/authorization/connect-as.ts';
import { sampleRequest } from '../../support/wire/sample-request.ts';
import { outlineOf } from './answer-outline.ts';
import { type OwnNames, type RequestKind, requestKinds } from './authorization-requests.ts';

/** An API of the matrix, with the rights that are given for it. */
export interface MatrixApi extends Api {
  readonly name: string;
  readonly authorize: readonly Access[];
  readonly versions: readonly number[];
}

/** Who asks: some clients ask every API, others only the one for which they have rights. */
export interface Client {
  /** `anonymous` does not log in. */
  readonly user: string;
  /** Its rights, as the tests call them. */
  readonly rights: string;
  readonly acls: readonly Acl[];
  /** The right that is denied to a client that has all others of an API. */
  readonly denied?: Access;
  /** The only right that the client has of those of an API. */
  readonly only?: Access;
}

export const GRANTED = 'what it declares';
export const NOTHING = 'nothing';

const TYPES = Object.keys(PATTERNS) as ResourceType[];

/** The clients that ask every API. */
const EVERYWHERE: readonly Client[] = [
  { user: ANONYMOUS, rights: 'nothing, without a login', acls: [] },
  { user: 'nobody', rights: NOTHING, acls: [] },
  {
    user: 'describer',
    rights: 'Describe',
    acls: TYPES.map(type => aclFor('describer', `Describe ${type}`)),
  },
  { user: SUPER_USER, rights: 'everything', acls: [] },
];

/** The clients with all rights that an API declares, with all but each one, which is denied, and with each one alone. */
function clientsOf({ name, authorize }: MatrixApi): readonly Client[] {
  if (authorize.length === 0) return [];
  const granted = (user: string, accesses: readonly Access[]) => accesses.map(access => aclFor(user, access));
  const all: Client = { user: `${name}-all`, rights: GRANTED, acls: granted(`${name}-all`, authorize) };
  const allButOne = authorize.map((denied, i): Client => {
    const user = `${name}-not-${i}`;
    const denial = aclFor(user, denied, { permissionType: AclPermission.DENY });
    const rights = `${GRANTED}, but a DENY for ${denied}`;
    return { user, rights, acls: [...granted(user, authorize), denial], denied };
  });
  if (authorize.length === 1) return [all, ...allButOne];
  const one = authorize.map((only, i): Client => {
    const user = `${name}-only-${i}`;
    return { user, rights: `only ${only}`, acls: granted(user, [only]), only };
  });
  return [all, ...allButOne, ...one];
}

/** One request of the matrix. */
export interface Cell {
  readonly api: MatrixApi;
  readonly version: number;
  readonly kind: RequestKind;
  readonly client: Client;
  readonly own: Omit<OwnNames, 'topicId'>;
}

/** Every request of the matrix. `firstSuffix` numbers the names that each request may use alone. */
export function cellsOf(apis: readonly MatrixApi[], firstSuffix = 0): Cell[] {
  const cells: Cell[] = [];
  for (const api of apis) {
    for (const client of [...EVERYWHERE, ...clientsOf(api)]) {
      for (const version of api.versions) {
        for (const kind of requestKinds(api.request, version)) {
          const suffix = firstSuffix + cells.length;
          const own = {
            topic: `orders-${suffix}`,
            group: `group-${suffix}`,
            transactionalId: `tx-${suffix}`,
          };
          cells.push({ api, version, kind, client, own });
        }
      }
    }
  }
  return cells;
}

/** What a broker answers to each request of the matrix. */
export type Answers = ReadonlyMap<Cell, readonly string[]>;

/** How many connections send requests to a broker at the same time. */
const CONNECTIONS = 16;

/** Sends all requests to a broker, those that list what there is before others. `topicIds`: by name. */
export async function ask(
  ports: Ports,
  cells: readonly Cell[],
  topicIds: ReadonlyMap<string, string>,
): Promise<Answers> {
  const answers = new Map<Cell, readonly string[]>();
  for (const lists of [true, false]) {
    const jobs = new Map<string, Cell[]>();
    for (const cell of cells) {
      if ((cell.kind.lists ?? false) !== lists) continue;
      const key = `${cell.client.user} ${cell.api.name}`;
      const job = jobs.get(key);
      if (job === undefined) jobs.set(key, [cell]);
      else job.push(cell);
    }
    const waiting = [...jobs.values()];
    const work = async () => {
      for (let job = waiting.pop(); job !== undefined; job = waiting.pop()) {
        await askInTurn(ports, job, topicIds, answers);
      }
    };
    await Promise.all(Array.from({ length: CONNECTIONS }, work));
  }
  return answers;
}

const ATTEMPTS_MAX = 100;

/** The requests of one client, on one connection as long as the broker keeps it open. */
async function askInTurn(
  ports: Ports,
  cells: readonly Cell[],
  topicIds: ReadonlyMap<string, string>,
  answers: Map<Cell, readonly string[]>,
): Promise<void> {
  let connection: WireClient | undefined;
  for (const cell of cells) {
    const { api, version, kind, client, own } = cell;
    connection ??= await connectAs(ports, client.user);
    const names = { ...own, topicId: topicIds.get(own.topic) ?? '' };
    const bodyOf = (request: Message, at: number, values: ReturnType<RequestKind['values']>) =>
      sampleRequest(request, at, topicIds.get('orders')!, values) as Input<Message>;
    const body = bodyOf(api.request, version, kind.values(names));
    try {
      if (kind.before !== undefined) {
        const { api: before, version: at, values } = kind.before;
        await connection.send(before, at, bodyOf(before.request, at, values(names)));
      }
      answers.set(cell, await steadyAnswer(connection, cell, body));
    } catch (error) {
      if (!(error instanceof NoAnswer)) throw error;
      answers.set(cell, [error.kind]);
      connection.close();
      connection = undefined;
    }
  }
  connection?.close();
}

/** Errors that a broker has for a moment, whatever the rights are. */
const PASSING =
  /=(COORDINATOR_LOAD_IN_PROGRESS|COORDINATOR_NOT_AVAILABLE|NOT_COORDINATOR|NOT_CONTROLLER|CONCURRENT_TRANSACTIONS|NOT_ENOUGH_REPLICAS)$/;

async function steadyAnswer(
  connection: WireClient,
  { api, version }: Cell,
  body: Input<Message>,
): Promise<readonly string[]> {
  for (let attempt = 1; ; attempt++) {
    const outline = outlineOf(await connection.send(api, version, body));
    if (attempt === ATTEMPTS_MAX || !outline.some(line => PASSING.test(line))) return outline;
    await new Promise(resolve => setTimeout(resolve, 50));
  }
}
