import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Api } from '../../../src/common/protocol/api.ts';
import { errorName } from '../../../src/common/protocol/errors.ts';
import { DESCRIBE_ACLS } from '../../../src/common/protocol/messages/29-describe-acls.ts';
import { CREATE_ACLS } from '../../../src/common/protocol/messages/30-create-acls.ts';
import { DELETE_ACLS } from '../../../src/common/protocol/messages/31-delete-acls.ts';
import type { Input, Message } from '../../../src/common/protocol/schema.ts';
import { AclResourceType, PatternType } from '../../../src/common/security/acl/acl.ts';
import { deleteGroups } from '../../../src/broker/server/handlers/42-delete-groups.ts';
import { brokerHandlers, controllerHandlers } from '../../../src/broker/server/handlers/index.ts';
import type { ServedApi } from '../../../src/broker/server/network/served-api.ts';
import { until } from '../../support/runner/until.ts';
import { type Acl, aclFor } from '../../support/authorization/acl-for.ts';
import { ANONYMOUS, connectAs, type Ports, SUPER_USER } from '../../support/authorization/connect-as.ts';
import { errorCodes } from '../../support/wire/sample-request.ts';
import {
  type BrokerPair,
  type SecuredBroker,
  startPair,
} from '../../support/authorization/authorization-brokers.ts';
import { AUTHORIZATION_DIFFERENCES } from './authorization-differences.ts';
import { type Answers, ask, type Cell, cellsOf, type MatrixApi } from './authorization-matrix.ts';
import { rightsProblems } from './authorization-rights.ts';
import { ADDRESSES, NAMES, operationsOf, randomAcls } from './random-acls.ts';
import { advertisedVersions } from '../../support/wire/session.ts';

/**
 * The same requests go to our broker and to Apache Kafka, both with the StandardAuthorizer and the same data: every API
 * at every version that both have, from clients with different rights. What a client learns must be equal.
 */

const PRODUCE = 0;
/** 4.x advertises Produce from 0 for the sake of old librdkafkas, and closes on versions below 3. */
const FIRST_PRODUCE = 3;

type Declared = Pick<MatrixApi, 'request' | 'response' | 'authorize'> & ServedApi;

function matrixApi(
  name: string,
  { request, response, authorize, minVersion, maxVersion }: Declared,
): MatrixApi {
  const first = request.apiKey === PRODUCE ? FIRST_PRODUCE : minVersion;
  const versions = Array.from({ length: maxVersion - first + 1 }, (_, i) => first + i);
  return { name, request, response, authorize, versions };
}

const apis = brokerHandlers
  .filter(({ refusal }) => refusal === undefined)
  .map(handler => matrixApi(handler.name, handler));
/** The rights that it needs are others: the tests must find that. */
const wronglyDeclared = matrixApi('Wrong', { ...deleteGroups, authorize: ['Read Group'] });
const cells = cellsOf([...apis, wronglyDeclared]);

/** The APIs of the controller listener, each at its newest version. The rights that they need there may be others. */
const controllerApis = controllerHandlers
  .filter(({ refusal }) => refusal === undefined)
  .map(handler => {
    const api = matrixApi(`Controller${handler.name}`, handler);
    return { ...api, versions: api.versions.slice(-1) };
  });
const controllerCells = cellsOf(controllerApis, cells.length).filter(
  ({ client }) => client.user !== ANONYMOUS,
);

const SEED = Number(process.env['SEED'] ?? Math.floor(Math.random() * 2 ** 31));
/** They have ACLs by chance. */
const chanceUsers = Array.from({ length: 40 }, (_, i) => `chance-${i}`);

/** ACLs of somebody else: without any, a resource would be open to everybody. The group `open` is. */
const CLOSED = [
  aclFor('other', 'Read Topic', { resourceName: '*', resourcePatternType: PatternType.LITERAL }),
  aclFor('other', 'Read Group', { resourceName: 'hidden' }),
  aclFor('other', 'Write TransactionalId', { resourceName: 'hidden' }),
];

let pair: BrokerPair;
let compared: readonly Cell[];
let comparedAtControllers: readonly Cell[];
let ours: Answers;
let theirs: Answers;

beforeAll(async () => {
  const allCells = [...cells, ...controllerCells];
  const clients = [...new Map(allCells.map(({ client }) => [client.user, client])).values()];
  const deleted = allCells.filter(({ api }) => api.name.endsWith('DeleteTopics')).map(({ own }) => own.topic);
  pair = await startPair({
    users: [...clients.map(({ user }) => user), ...chanceUsers].filter(
      user => user !== ANONYMOUS && user !== SUPER_USER,
    ),
    acls: [...CLOSED, ...clients.flatMap(({ acls }) => acls), ...randomAcls(SEED, chanceUsers)],
    topics: ['orders', 'secret', ...NAMES, ...deleted],
    properties: { 'allow.everyone.if.no.acl.found': 'true' },
  });
  compared = await commonCells(cells, pair.apacheKafka.ports);
  comparedAtControllers = await commonCells(controllerCells, pair.apacheKafka.controllerPorts);
  [ours, theirs] = (await Promise.all(
    [pair.odradek, pair.apacheKafka].map(async ({ ports, controllerPorts }) => {
      const atBroker = await ask(ports, compared, pair.topicIds);
      const atController = await ask(controllerPorts, comparedAtControllers, pair.topicIds);
      return new Map([...atBroker, ...atController]) as Answers;
    }),
  )) as [Answers, Answers];
});

/** The requests at versions that Apache Kafka has too. */
async function commonCells(all: readonly Cell[], { anonymous }: Ports): Promise<Cell[]> {
  const versions = await advertisedVersions(anonymous);
  return all.filter(({ api, version }) => {
    const known = versions.get(api.request.apiKey!);
    return known !== undefined && version >= known.min && version <= known.max;
  });
}

afterAll(async () => {
  await pair?.dispose();
});

/** The requests of an API whose answers differ, with the lines that only one side has. */
function differencesOf(api: MatrixApi, asked = compared): unknown[] {
  const names = [api.name, api.name.replace(/^Controller(?!Registration)/, '')];
  const allowed = AUTHORIZATION_DIFFERENCES.filter(difference => names.includes(difference.api));
  const isAllowed = (line: string) => allowed.some(({ lines }) => lines.test(line));
  return asked.flatMap(cell => {
    if (cell.api !== api) return [];
    const [mine, other] = [ours.get(cell)!, theirs.get(cell)!];
    const odradek = mine.filter(line => !other.includes(line) && !isAllowed(line));
    const apacheKafka = other.filter(line => !mine.includes(line) && !isAllowed(line));
    if (odradek.length + apacheKafka.length === 0) return [];
    return [
      { version: cell.version, kind: cell.kind.name, rights: cell.client.rights, odradek, apacheKafka },
    ];
  });
}

describe('whatever the rights of a client are', () => {
  test.each(apis.map(api => [api.name, api] as const))('%s answers as in Apache Kafka', (_name, api) => {
    expect(differencesOf(api)).toEqual([]);
  });
});

/** Rights that make no difference here, for example since they only matter for groups with members: there are none. */
const NOT_ASKED_FOR = new Map([
  ['IncrementalAlterConfigs', ['ClusterAction Cluster changes nothing']],
  ['ControllerIncrementalAlterConfigs', ['ClusterAction Cluster changes nothing']],
  ['ConsumerGroupDescribe', ['Describe Topic changes nothing']],
  // Either is enough, and only for topics that are missing.
  ['StreamsGroupHeartbeat', ['Create Topic changes nothing', 'Create Cluster changes nothing']],
  // Controllers of Apache Kafka answer it with an error, whoever asks.
  [
    'ControllerDescribeDelegationToken',
    ['Describe DelegationToken changes nothing', 'DescribeTokens User changes nothing'],
  ],
  // Alter Cluster, which a controller asks for as well, implies it.
  ['ControllerDescribeCluster', ['Describe Cluster changes nothing']],
]);

test('the controller listener answers as that of Apache Kafka, whatever the rights of a client are', () => {
  const differences = controllerApis.flatMap(api =>
    differencesOf(api, comparedAtControllers).map(difference => ({ api: api.name, difference })),
  );
  const problems = controllerApis
    .filter(({ authorize }) => authorize.length > 0)
    .map(api => ({ api: api.name, problems: rightsProblems(api, comparedAtControllers, theirs) }))
    .filter(({ api, problems: found }) => !isDeepStrictEqual(found, NOT_ASKED_FOR.get(api) ?? []));
  const asked = new Set(comparedAtControllers.map(({ api }) => api));
  const notAsked = controllerApis.filter(api => !asked.has(api)).map(({ name }) => name);
  expect({ differences, problems, notAsked }).toEqual({ differences: [], problems: [], notAsked: [] });
});

describe('the rights that an API declares', () => {
  // Whether the rights matter for InitProducerId depends on whether its transaction from before is still being ended.
  const declaring = apis.filter(({ authorize, name }) => authorize.length > 0 && name !== 'InitProducerId');
  test.each(declaring.map(api => [api.name, api] as const))(
    'are those that Apache Kafka wants: %s',
    (name, api) => {
      expect(rightsProblems(api, compared, theirs)).toEqual(NOT_ASKED_FOR.get(name) ?? []);
    },
  );

  test('are found out if they are others', () => {
    expect(rightsProblems(wronglyDeclared, compared, theirs)).toEqual([
      'who has what it declares is denied',
      'Read Group changes nothing',
    ]);
  });
});

/** Apache Kafka only has them with a plugin that takes the metrics of clients. */
const ONLY_WITH_PLUGIN = ['GetTelemetrySubscriptions', 'PushTelemetry'];

test('every request was answered by both, and many were denied', () => {
  const isAnswered = (cell: Cell) => ours.get(cell) !== undefined && theirs.get(cell) !== undefined;
  expect(compared.filter(cell => !isAnswered(cell))).toEqual([]);
  const asked = new Set(compared.map(({ api }) => api));
  expect(apis.filter(api => !asked.has(api)).map(({ name }) => name)).toEqual(ONLY_WITH_PLUGIN);
  const denied = compared.filter(cell =>
    theirs.get(cell)!.some(line => line.includes('AUTHORIZATION_FAILED')),
  );
  console.log(`${compared.length} requests compared, of which Apache Kafka denied ${denied.length}`);
  expect(compared.length).toBeGreaterThan(2_500);
  expect(denied.length).toBeGreaterThan(1_000);
});

test(`ACLs of every kind allow the same from every address (SEED=${SEED})`, async () => {
  const differences: unknown[] = [];
  let allowed = 0;
  await Promise.all(
    chanceUsers.map(async user => {
      for (const address of ADDRESSES) {
        const [odradek, apacheKafka] = await Promise.all(
          [pair.odradek, pair.apacheKafka].map(({ ports }) => operationsOf(ports, user, address)),
        );
        if (!isDeepStrictEqual(odradek, apacheKafka))
          differences.push({ user, address, odradek, apacheKafka });
        allowed += apacheKafka!.filter(line => /errorCode=NONE$/.test(line)).length;
      }
    }),
  );
  expect(differences).toEqual([]);
  expect(allowed).toBeGreaterThan(100);
});

describe('ACLs', () => {
  const admin = async <Q extends Message, A extends Message>(
    api: Api<Q, A>,
    version: number,
    body: Input<Q>,
  ) =>
    Promise.all(
      [pair.odradek, pair.apacheKafka].map(async ({ ports }) => {
        const client = await connectAs(ports, SUPER_USER);
        try {
          return await client.send(api, version, body);
        } finally {
          client.close();
        }
      }),
    );
  const anyAcl = { principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 };
  const read = (resourceName: string, changes: Partial<Acl> = {}) =>
    aclFor('somebody', 'Read Topic', { resourceName, resourcePatternType: PatternType.LITERAL, ...changes });

  test.each([1, 2, 3])('are created and deleted with the same answers at version %i', async version => {
    const creations = [read('twice'), read('twice')];
    const filter = { resourceTypeFilter: AclResourceType.TOPIC, resourceNameFilter: 'twice', ...anyAcl };
    const filters = [filter, { ...filter, resourceTypeFilter: AclResourceType.GROUP }];
    const created = await admin(CREATE_ACLS, version, { creations });
    const deleted = await admin(DELETE_ACLS, version, { filters });
    const again = await admin(DELETE_ACLS, version, { filters });
    for (const [odradek, apacheKafka] of [created, deleted, again]) expect(odradek).toEqual(apacheKafka);
  });

  // Where a field has a value of filters, Apache Kafka fails inside and refuses the whole request.
  const unusual: readonly Partial<Acl>[] = [
    { resourceType: AclResourceType.CLUSTER },
    { resourceName: '' },
    { principal: 'app' },
    ...[
      '',
      '/',
      '10.0.0.0/8',
      '10.1.2.3/8',
      '0.0.0.0/0',
      '10.0.0.0/32',
      '10.0.0.0/33',
      '10.0.0.0/',
      '10.0.0/8',
    ],
    ...['300.0.0.0/8', '10.0.0.0/08', '10.0.0.0/-1', '10.0.0.0/8/8', ' 10.0.0.0/8', 'host/8', '*/8'],
    ...[
      'fd00::/8',
      '::/0',
      '::1/128',
      '::1/129',
      'fd00::1::/8',
      '::ffff:10.0.0.0/104',
      'fe80::1%eth0/64',
      'fd00::/',
    ],
  ].map(changes => (typeof changes === 'string' ? { host: changes } : changes));

  test('that are unusual are taken or refused as by Apache Kafka', async () => {
    const creations = unusual.map((changes, i) => read(`unusual-${i}`, changes));
    const answers = await admin(CREATE_ACLS, 3, { creations });
    const [odradek, apacheKafka] = answers.map(answer =>
      errorCodes(answer).map((code, i) => `${JSON.stringify(unusual[i])}: ${errorName(code)}`),
    );
    expect(odradek).toEqual(apacheKafka);
  });

  test.each([1, 2, 3, 4])('are listed as by Apache Kafka with a filter of pattern type %i', async pattern => {
    let listed = 0;
    for (const resourceNameFilter of ['ab', '*', 'abcd', null]) {
      const filter = { resourceTypeFilter: 1, resourceNameFilter, patternTypeFilter: pattern, ...anyAcl };
      const [odradek, apacheKafka] = (await admin(DESCRIBE_ACLS, 3, filter)).map(({ resources }) =>
        resources
          .flatMap(({ acls, ...resource }) => acls.map(acl => JSON.stringify({ ...resource, ...acl })))
          .sort(),
      );
      listed += odradek!.length;
      expect(odradek).toEqual(apacheKafka);
    }
    expect(listed).toBeGreaterThan(0);
  });
});

test('ACLs that Apache Kafka has written are read by our broker on its directory, and the other way round', async () => {
  const everything = { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1 };
  const anybody = { principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 };
  const change = async ({ ports }: SecuredBroker, user: string): Promise<void> => {
    const admin = await connectAs(ports, SUPER_USER);
    const creations = randomAcls(SEED + 1, [user, 'gone']);
    const created = await admin.send(CREATE_ACLS, 3, { creations });
    const filters = [{ ...everything, ...anybody, principalFilter: 'User:gone' }];
    const deleted = await admin.send(DELETE_ACLS, 3, { filters });
    admin.close();
    expect(new Set([...errorCodes(created), ...errorCodes(deleted)])).toEqual(new Set([0]));
  };
  const listOf = async ({ ports }: SecuredBroker): Promise<string[]> => {
    const admin = await connectAs(ports, SUPER_USER);
    const answer = await admin.send(DESCRIBE_ACLS, 3, {
      ...everything,
      ...anybody,
    });
    admin.close();
    return answer.resources
      .flatMap(({ acls, ...resource }) => acls.map(acl => JSON.stringify({ ...resource, ...acl })))
      .toSorted();
  };
  const { apacheKafka } = pair;
  await change(apacheKafka, 'by-apache-kafka');
  // Apache Kafka answers a change before its broker has applied it. So the list is known when a later change shows.
  const last = { ...randomAcls(SEED, ['last'])[0]!, principal: 'User:last' };
  const admin = await connectAs(apacheKafka.ports, SUPER_USER);
  await admin.send(CREATE_ACLS, 3, { creations: [last] });
  admin.close();
  await until(
    'Apache Kafka lists the last ACL',
    async () => `${await listOf(apacheKafka)}`.includes(last.principal),
    { timeout: 30_000 },
  );
  const written = await listOf(apacheKafka);
  expect(written.filter(line => line.includes('by-apache-kafka')).length).toBeGreaterThan(1);
  await apacheKafka.process.stop();

  const successor = await pair.successor();
  await successor.process.start();
  expect(await listOf(successor)).toEqual(written);
  await change(successor, 'by-us');
  const grown = await listOf(successor);
  expect(grown.filter(line => line.includes('by-us')).length).toBeGreaterThan(1);
  await successor.process.stop();

  await apacheKafka.process.start();
  expect(await listOf(apacheKafka)).toEqual(grown);
});
