import { beforeEach, describe, expect, test } from 'vitest';
import { MetadataDelta } from '../../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import { metadataRecord } from '../../../../../src/broker/metadata/records/metadata-record.ts';
import { Authorizer } from '../../../../../src/broker/access/authorizer.ts';
import { rightsOf } from '../../../../../src/broker/server/handlers/rights.ts';
import {
  deserializePrincipal,
  serializePrincipal,
} from '../../../../../src/broker/access/kafka-principal.ts';
import type { AccessRequest } from '../../../../../src/broker/access/modules/module-types.ts';
import { SecurityModules } from '../../../../../src/broker/access/modules/security-modules.ts';
import type { RequestContext } from '../../../../../src/broker/server/network/request-context.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { runningBrokerKey } from '../../../../../src/common/config/dynamic/dynamic-broker-keys.ts';
import { AclOperationCode, AclPermission } from '../../../../../src/common/security/acl/acl.ts';
import { brokerConfig } from '../../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';

const CONFIG = brokerConfig(`password.module=m
principal.module=m
listener.name.c.password.module=
super.users=User:node
sasl.mechanism.inter.broker.protocol=PLAIN`);

let runtime: ManualRuntime;
let logger: MemoryLogger;
let guardedCalls: number;
/** Whether the watchdog aborts the calls. The check with real clients has real loops. */
let isLooping: boolean;

beforeEach(() => {
  runtime = new ManualRuntime();
  logger = new MemoryLogger();
  guardedCalls = 0;
  isLooping = false;
});

function modulesWith(key: string, module: object): SecurityModules {
  const runWithin = (_limitMs: number, run: () => void): boolean => {
    guardedCalls++;
    if (!isLooping) run();
    return !isLooping;
  };
  return new SecurityModules([{ key, path: '/m.mjs', module }], { runtime, logger, runWithin }, CONFIG);
}

function expectLogged(key: string, problem: string): void {
  const errors = logger.entries.filter(({ level }) => level === 'error');
  expect(errors).toMatchObject([
    { fields: { key, path: '/m.mjs', problem: expect.stringContaining(problem) } },
  ]);
}

function fail(error: unknown): never {
  throw error;
}

describe('a module for passwords', () => {
  const login = { user: 'alice', password: 'hunter2', listener: 'PLAINTEXT' };
  const checksWith = (check: () => unknown) =>
    modulesWith('password.module', { check }).passwordsAt('PLAINTEXT')!;

  test.each<[string, () => unknown]>([
    ['it returned string', () => 'true'],
    ['it returned undefined', async () => {}],
    ['it threw: Error: no route', () => fail(new Error('no route'))],
    ['it threw: down', () => Promise.reject('down')],
    ['cannot be printed', () => fail(Object.create(null))],
    ['whose text holds the password', () => fail(new Error('hunter2 is wrong'))],
  ])('refuses the login, and the log says: %s', async (problem, check) => {
    await expect(checksWith(check).check(login)).rejects.toThrow('password.module has failed');
    expectLogged('password.module', problem);
    expect(JSON.stringify(logger.entries)).not.toContain('hunter2');
  });

  test('refuses after 5 s without an answer, and answers others meanwhile', async () => {
    const answers = [new Promise(() => {}), true];
    const checks = checksWith(() => answers.shift());
    const silent = expect(checks.check(login)).rejects.toThrow('has failed');
    expect(await checks.check({ ...login, user: 'bob' })).toBe(true);
    await runtime.pass(5_000);
    await silent;
    expectLogged('password.module', 'did not answer within 5 s');
  });

  test('is not called for a user after a loop, nor for anybody after four, until 10 s have passed', async () => {
    const checks = checksWith(() => true);
    const passes = (user: string, loops = false) => {
      isLooping = loops;
      return checks.check({ ...login, user }).catch(() => false);
    };
    expect([await passes('a', true), await passes('a'), await passes('b')]).toEqual([false, false, true]);
    for (const user of ['c', 'd', 'e']) await passes(user, true);
    expect(await passes('b')).toBe(false);
    await runtime.pass(10_000);
    expect(await passes('a')).toBe(true);
  });

  test('is switched off for a listener by an empty value', () => {
    expect(modulesWith('password.module', {}).passwordsAt('C')).toBeUndefined();
  });
});

describe('a module for principals', () => {
  const login = { user: 'alice', mechanism: 'PLAIN', listener: 'CLIENTS' };
  const identify = (value: unknown, changes = {}) =>
    modulesWith('principal.module', { map: () => value })
      .loginsAt('CLIENTS')!
      .identify({ ...login, ...changes });

  test('may leave out principal and groups, or refuse without an error in the log', async () => {
    expect(await identify({})).toEqual({ principal: 'User:alice', groups: [] });
    const named = { principal: 'Service:shop', groups: ['a', 'b'] };
    expect(await identify(Promise.resolve(named))).toEqual(named);
    await expect(identify(null)).rejects.toThrow('principal.module has refused the login');
    expect(logger.entries).toEqual([]);
  });

  test.each<[unknown, string]>([
    [undefined, 'plain object'],
    ['User:alice', 'plain object'],
    [[], 'plain object'],
    [new Error('returned, not thrown'), 'plain object'],
    [{ group: ['a'] }, 'only the fields'],
    [{ principal: 'alice' }, 'Type:name'],
    [{ principal: null }, 'Type:name'],
    [{ groups: 'a' }, 'groups must be'],
    [{ groups: ['a', ''] }, 'groups must be'],
    [{ groups: new Array(1) }, 'groups must be'],
    [{ groups: new Array(2_001).fill('a') }, 'groups must be'],
  ])('refuses the login for the wrong value %#', async (value, problem) => {
    await expect(identify(value)).rejects.toThrow('principal.module has failed');
    expectLogged('principal.module', problem);
  });

  test('cannot rename the owner of a delegation token', async () => {
    await expect(identify({ principal: 'User:bob' }, { mechanism: 'DELEGATION_TOKEN' })).rejects.toThrow(
      'principal.module has failed',
    );
    expectLogged('principal.module', 'must keep the principal of its owner');
  });

  test('is not asked about a super user who logs in where and how the nodes do', async () => {
    const node = { user: 'node', listener: 'PLAINTEXT' };
    expect(await identify(null, node)).toEqual({ principal: 'User:node', groups: [] });
    for (const other of [{ user: 'alice' }, { listener: 'CLIENTS' }, { mechanism: 'OAUTHBEARER' }]) {
      await expect(identify(null, { ...node, ...other })).rejects.toThrow('has refused');
    }
  });
});

type TopicAcl = readonly [principal: string, permission: number];

/** Returns the rights of clients, on a node that has `acls` for writing to the topic `orders`. */
function nodeWith(acls: readonly TopicAcl[], authorize?: (request: AccessRequest) => unknown) {
  const decisions = authorize && modulesWith('authorizer.module', { authorize }).decisions;
  const authorizer = new Authorizer(logger, CONFIG, decisions);
  const delta = new MetadataDelta(MetadataImage.EMPTY);
  const acl = {
    resourceType: 2,
    resourceName: 'orders',
    patternType: 3,
    host: '*',
    operation: AclOperationCode.WRITE,
  };
  for (const [principal, permissionType] of acls) {
    delta.replay(
      metadataRecord('AccessControlEntryRecord', { ...acl, id: principal, principal, permissionType }),
    );
  }
  authorizer.onMetadataUpdate(delta);
  return (principal: string, groups?: string[]) =>
    rightsOf({ principal, groups, clientAddress: '10.0.0.1', apiKey: 0 } as RequestContext, authorizer);
}

test.each([0, 20])('the ACLs of groups apply to their members, beside %d other ACLs', count => {
  const others = Array.from(
    { length: count },
    (_, index): TopicAcl => [`User:${index}`, AclPermission.ALLOW],
  );
  const rights = nodeWith([
    ...others,
    ['Group:sales', AclPermission.ALLOW],
    ['Group:guests', AclPermission.DENY],
  ]);
  const may = (principal: string, groups?: string[]) => [
    rights(principal, groups).allows('Write Topic', 'orders'),
    rights(principal, groups).allowsSome('Write Topic'),
  ];
  expect(may('User:a', ['other', 'sales'])).toEqual([true, true]);
  expect(may('User:a', ['sales', 'guests'])).toEqual([false, false]);
  expect(may('User:sales')).toEqual([false, false]);
});

describe('a module for requests', () => {
  test('gets the decision of the ACLs, overrules it, and is named in the audit log', () => {
    const asked: AccessRequest[] = [];
    const rights = nodeWith([['User:a', AclPermission.ALLOW]], request => {
      asked.push(request);
      return !request.allowedByAcls;
    });
    expect(rights('User:a', ['g']).allows('Write Topic', 'orders')).toBe(false);
    expect(rights('User:b').allows('Alter Cluster')).toBe(true);
    expect(rights('User:node').allows('Write Topic', 'orders')).toBe(true);
    expect(asked.map(each => Object.values(each))).toEqual([
      ['User:a', ['g'], '10.0.0.1', 'Write', 'Topic', 'orders', true],
      ['User:b', [], '10.0.0.1', 'Alter', 'Cluster', 'kafka-cluster', false],
    ]);
    expect(logger.entries).toMatchObject([
      { fields: { rule: 'ModuleDeny' } },
      { fields: { rule: 'ModuleAllow' } },
    ]);
  });

  test.each<[string, () => unknown]>([
    ['it returned number', () => 1],
    ['it returned a promise', () => Promise.reject(new Error('late'))],
    ['it threw: TypeError', () => fail(new TypeError('x'))],
  ])('denies what the ACLs allow, and the log says: %s', (problem, authorize) => {
    const rights = nodeWith([['User:a', AclPermission.ALLOW]], authorize);
    expect(rights('User:a').allows('Write Topic', 'orders')).toBe(false);
    expectLogged('authorizer.module', problem);
    expect(logger.entries.at(-1)).toMatchObject({ fields: { rule: 'ModuleFailure' } });
  });

  test('is asked each time, with a watchdog for at most 100 new questions of a request', () => {
    let isOpen = true;
    const rights = nodeWith([], () => isOpen);
    expect(rights('User:a').allows('Read Topic', 't')).toBe(true);
    isOpen = false;
    expect([rights('User:a').allows('Read Topic', 't'), guardedCalls]).toEqual([false, 1]);
    const ofList = rights('User:a');
    for (let index = 0; index < 300; index++) ofList.allowsQuietly('Read Topic', `t${index}`);
    expect(guardedCalls).toBe(101);
  });

  test('goes on answering known questions after a loop', () => {
    const rights = nodeWith([], () => true);
    const may = (name: string) => rights('User:a').allows('Read Topic', name);
    may('known');
    isLooping = true;
    expect([may('new'), may('known')]).toEqual([false, true]);
  });
});

test('groups travel in an envelope, and a principal without any has the bytes that Apache Kafka writes', () => {
  const sender = { principal: 'User:a', isTokenAuthenticated: false, groups: ['x', 'ü'] };
  expect(deserializePrincipal(serializePrincipal(sender))).toEqual(sender);
  expect(serializePrincipal({ ...sender, groups: [] }).toString('latin1')).toBe('\0\0\x05User\x02a\0\0');
});

test('no module can be named in a running cluster, and one for requests needs the authorizer', () => {
  const keys = [
    'password.module',
    'listener.name.a.password.module',
    'principal.module',
    'listener.name.a.principal.module',
    'authorizer.module',
  ];
  expect(keys.filter(runningBrokerKey)).toEqual([]);
  expect(() => brokerConfig('authorizer.module=m')).toThrow('needs authorizer.class.name');
});
