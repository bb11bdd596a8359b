import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { FETCH } from '../../../../../src/common/protocol/messages/01-fetch.ts';
import { METADATA } from '../../../../../src/common/protocol/messages/03-metadata.ts';
import { DESCRIBE_TOPIC_PARTITIONS } from '../../../../../src/common/protocol/messages/75-describe-topic-partitions.ts';
import type { Api } from '../../../../../src/common/protocol/api.ts';
import { Errors, errorName } from '../../../../../src/common/protocol/errors.ts';
import { CREATE_TOPICS } from '../../../../../src/common/protocol/messages/19-create-topics.ts';
import {
  CREATE_ACLS,
  type CreateAclsRequest,
} from '../../../../../src/common/protocol/messages/30-create-acls.ts';
import type { Input, Message } from '../../../../../src/common/protocol/schema.ts';
import {
  AclOperationCode,
  AclPermission,
  AclResourceType,
  CLUSTER_NAME,
  PatternType,
} from '../../../../../src/common/security/acl/acl.ts';
import { createAcls } from '../../../../../src/broker/server/handlers/30-create-acls.ts';
import { OPERATION_CODES } from '../../../../../src/broker/access/authorized-operations.ts';
import {
  brokerHandlers,
  controllerHandlers,
  ownControllerHandlers,
  ownHandlers,
} from '../../../../../src/broker/server/handlers/index.ts';
import type { AclOperation, ResourceType } from '../../../../../src/broker/access/access.ts';
import type { Handler } from '../../../../../src/broker/server/network/served-api.ts';
import type { ListenerKind } from '../../../../../src/broker/server/network/request-context.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { sendOnce } from '../../../../support/wire/wire-client.ts';
import { errorCodes, sampleRequest } from '../../../../support/wire/sample-request.ts';
import { ask } from './handler-harness.ts';

const AUTHORIZATION_ERRORS: readonly number[] = [
  Errors.TOPIC_AUTHORIZATION_FAILED,
  Errors.GROUP_AUTHORIZATION_FAILED,
  Errors.CLUSTER_AUTHORIZATION_FAILED,
  Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  Errors.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
];

/** Lists that leave out what the client may not see, and descriptions that are for everybody: no error says so. */
const WITHOUT_ERROR: readonly string[] = [
  'ListGroups',
  'ListTransactions',
  'DescribeDelegationToken',
  'DescribeTopicUsage',
  'broker DescribeCluster',
];

const RESOURCES: Readonly<Record<ResourceType, readonly [type: number, name: string]>> = {
  Topic: [AclResourceType.TOPIC, 'orders'],
  Group: [AclResourceType.GROUP, 'group'],
  Cluster: [AclResourceType.CLUSTER, CLUSTER_NAME],
  TransactionalId: [AclResourceType.TRANSACTIONAL_ID, '*'],
  DelegationToken: [AclResourceType.DELEGATION_TOKEN, '*'],
  User: [AclResourceType.USER, '*'],
};

type AclCreation = CreateAclsRequest['creations'][number];

function aclFor(principal: string, type: ResourceType, operation: number): AclCreation {
  const [resourceType, resourceName] = RESOURCES[type];
  const permissionType = AclPermission.ALLOW;
  const resourcePatternType = PatternType.LITERAL;
  return { resourceType, resourceName, resourcePatternType, principal, host: '*', operation, permissionType };
}

const apis = [
  ...[...brokerHandlers, ...ownHandlers].map(handler => ({
    kind: 'broker' as const,
    handler: handler as Handler<unknown>,
  })),
  ...[...controllerHandlers, ...ownControllerHandlers].map(handler => ({
    kind: 'controller' as const,
    handler: handler as Handler<unknown>,
  })),
]
  .filter(({ handler }) => handler.authorize.length > 0)
  // What is destructive comes last.
  .sort((a, b) => Number(a.handler.name.startsWith('Delete')) - Number(b.handler.name.startsWith('Delete')))
  .map(({ kind, handler }) => [handler.name, kind, handler] as const);

const principalOf = (kind: ListenerKind, { name }: Handler<unknown>) => `User:${kind}-${name}`;

let broker: TestBroker;
let topicId: string;

beforeAll(async () => {
  broker = await TestBroker.start({
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      // The node itself is one of them.
      'super.users': 'User:admin;User:ANONYMOUS',
      // Delegation tokens are for clients that have authenticated.
      listeners: 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    },
  });
  const creations: AclCreation[] = [];
  for (const type of Object.keys(RESOURCES) as ResourceType[]) {
    creations.push(aclFor('User:describer', type, AclOperationCode.DESCRIBE));
    creations.push(aclFor('User:denied', type, AclOperationCode.ALL));
    const denial = {
      ...aclFor('User:denied', type, AclOperationCode.ALL),
      permissionType: AclPermission.DENY,
    };
    creations.push(type === 'Cluster' ? denial : { ...denial, resourceName: '*' });
  }
  for (const [, kind, handler] of apis) {
    for (const access of handler.authorize) {
      const [operation, type] = access.split(' ') as [AclOperation, ResourceType];
      creations.push(aclFor(principalOf(kind, handler), type, OPERATION_CODES[operation]));
    }
  }
  const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }];
  await sendOnce(broker.port, CREATE_TOPICS, 7, { topics, timeoutMs: 5000 });
  topicId = broker.services.metadata().topics.topic('orders')!.id;
  const answer = await ask(createAcls, broker.controllerServices, CREATE_ACLS, 3, { creations });
  expect(new Set(errorCodes(answer))).toEqual(new Set([Errors.NONE]));
});

afterAll(async () => {
  await broker?.close();
});

/** The names of the errors with which each version of an API answers a principal. */
async function answersTo(
  principal: string,
  kind: ListenerKind,
  handler: Handler<unknown>,
): Promise<readonly (readonly string[])[]> {
  const services = kind === 'broker' ? broker.services : broker.controllerServices;
  const ofKind = kind === 'broker' ? 'PLAINTEXT' : 'CONTROLLER';
  const listener = { name: handler.name.endsWith('DelegationToken') ? 'CLIENTS' : ofKind, kind };
  const answers: string[][] = [];
  for (let version = handler.minVersion; version <= handler.maxVersion; version++) {
    const body = sampleRequest(handler.request, version, topicId) as Input<Message>;
    const answer = await ask(handler, services as object, handler, version, body, listener, principal);
    // Before version 3 the refusal is an answer without directories.
    if (handler.name === 'DescribeLogDirs' && version < 3) continue;
    // Before version 3 a client asks for tokens of its own, to which it has a right.
    if (handler.name === 'CreateDelegationToken' && version < 3) continue;
    answers.push(errorCodes(answer).map(errorName));
  }
  return answers;
}

const denials = AUTHORIZATION_ERRORS.map(errorName) as readonly string[];
const isDenied = (errors: readonly string[]) => errors.some(error => denials.includes(error));
/** A sample that some version refuses for what it is. */
const isUnsound = (errors: readonly string[]) =>
  errors.includes('INVALID_REQUEST') || errors.includes('UNSUPPORTED_VERSION');

function expectDenials(answers: readonly (readonly string[])[]): void {
  expect(answers.filter(errors => !isDenied(errors) && !isUnsound(errors))).toEqual([]);
  expect(answers.filter(isDenied)).not.toEqual([]);
}

const saysSo = (name: string, kind: ListenerKind) =>
  !WITHOUT_ERROR.includes(name) && !WITHOUT_ERROR.includes(`${kind} ${name}`);

describe('an API that needs rights', () => {
  test.each(apis)('%s on a %s listener is denied to who has none', async (name, kind, handler) => {
    if (!saysSo(name, kind)) return;
    for (const principal of ['User:nobody', 'User:denied']) {
      expectDenials(await answersTo(principal, kind, handler));
    }
  });

  test.each(apis.filter(([, , { authorize }]) => !authorize.some(access => access.startsWith('Describe '))))(
    '%s on a %s listener is denied to who may only describe',
    async (_name, kind, handler) => {
      expectDenials(await answersTo('User:describer', kind, handler));
    },
  );

  test.each(apis)(
    '%s on a %s listener is open to who has the rights that it declares',
    async (_, kind, handler) => {
      const answers = await answersTo(principalOf(kind, handler), kind, handler);
      expect(answers.filter(isDenied)).toEqual([]);
    },
  );

  test.each(apis)('%s on a %s listener is open to super users', async (_name, kind, handler) => {
    const answers = await answersTo('User:admin', kind, handler);
    expect(answers.filter(isDenied)).toEqual([]);
  });
});

test.each(['AlterPartitionReassignments', 'DescribeUserScramCredentials'])(
  'a denial of %s is repeated for each item of the request, as for other errors',
  async name => {
    const handler = brokerHandlers.find(each => each.name === name)! as Handler<unknown>;
    const [errors] = await answersTo('User:nobody', 'broker', handler);
    expect(errors).toEqual(['CLUSTER_AUTHORIZATION_FAILED', 'CLUSTER_AUTHORIZATION_FAILED']);
  },
);

describe('a client that may describe one topic and one group', () => {
  const asked = async <Q extends Message, A extends Message>(
    apiKey: number,
    api: Api<Q, A>,
    version: number,
    body: Input<Q>,
    principal = 'User:describer',
  ) => {
    const handler = brokerHandlers.find(each => each.apiKey === apiKey)!;
    return (await ask(handler, broker.services, api, version, body, undefined, principal))!;
  };

  beforeAll(async () => {
    const topics = ['orders', 'secret'].map(name => ({ name, numPartitions: 1, replicationFactor: 1 }));
    await sendOnce(broker.port, CREATE_TOPICS, 7, { topics, timeoutMs: 5000 });
  });

  test('sees no other topic in lists, and is not told whether one that it names is there', async () => {
    const all = await asked(3, METADATA, 12, { topics: null });
    expect(all.topics.map(({ name }) => name)).toEqual(['orders']);
    const topics = [{ name: 'secret' }, { name: 'missing' }];
    const named = await asked(3, METADATA, 12, { topics, allowAutoTopicCreation: true });
    const refusal = { errorCode: Errors.TOPIC_AUTHORIZATION_FAILED, partitions: [], isInternal: false };
    expect(named.topics).toMatchObject([refusal, refusal]);
    const page = await asked(75, DESCRIBE_TOPIC_PARTITIONS, 0, {
      topics: [],
      responsePartitionLimit: 10,
      cursor: null,
    });
    expect(page.topics.map(({ name }) => name)).toEqual(['orders']);
  });

  test('is told what it may do', async () => {
    const DESCRIBE = 1 << AclOperationCode.DESCRIBE;
    const body = {
      topics: [{ name: 'orders' }],
      includeTopicAuthorizedOperations: true,
      includeClusterAuthorizedOperations: true,
    };
    const mine = await asked(3, METADATA, 10, body);
    expect(mine.clusterAuthorizedOperations).toBe(DESCRIBE);
    expect(mine.topics[0]!.topicAuthorizedOperations).toBe(DESCRIBE);
    const others = await asked(3, METADATA, 10, body, 'User:nobody');
    expect(others.clusterAuthorizedOperations).toBe(0);
  });

  test('cannot pass for a broker with a replica id', async () => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }];
    const body = { replicaId: 2, maxWaitMs: 0, minBytes: 0, topics: [{ topic: 'orders', partitions }] };
    const full = await asked(1, FETCH, 12, { ...body, sessionId: 0, sessionEpoch: 0 });
    expect(full.sessionId).toBe(0);
    expect(full.responses[0]!.partitions[0]!.errorCode).toBe(Errors.TOPIC_AUTHORIZATION_FAILED);
    const next = await asked(1, FETCH, 12, { ...body, sessionId: 7, sessionEpoch: 1, topics: [] });
    expect(next.errorCode).toBe(Errors.FETCH_SESSION_ID_NOT_FOUND);
  });
});
