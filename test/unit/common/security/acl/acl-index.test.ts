import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { addressBytes } from '../../../../../src/common/base/text/ip-address.ts';
import {
  type Acl,
  AclOperationCode,
  AclPermission,
  PatternType,
} from '../../../../../src/common/security/acl/acl.ts';
import {
  isAllowing,
  StandardAuthorizer,
} from '../../../../../src/common/security/acl/standard-authorizer.ts';

const { ALL, READ, WRITE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS, DELETE, ALTER } = AclOperationCode;
const { ALLOW, DENY } = AclPermission;
const TOPIC = 2;
const GROUP = 3;

const anAcl: Acl = {
  resourceType: TOPIC,
  resourceName: 'orders',
  patternType: PatternType.LITERAL,
  principal: 'User:app',
  host: '*',
  operation: READ,
  permissionType: ALLOW,
};
const app = { principal: 'User:app', host: '10.0.0.1' };

function authorizerOf(acls: readonly Partial<Acl>[], allowEveryoneIfNoAclFound = false): StandardAuthorizer {
  const authorizer = new StandardAuthorizer({
    superUsers: new Set(['User:root']),
    allowEveryoneIfNoAclFound,
  });
  for (const [index, acl] of acls.entries()) authorizer.acls.set(`id-${index}`, { ...anAcl, ...acl });
  return authorizer;
}

const mayRead = (acls: readonly Partial<Acl>[], name = 'orders', client = app) =>
  isAllowing(authorizerOf(acls).authorize(client, READ, TOPIC, name));

describe('an ACL', () => {
  test('allows its principal its operation on its resource, and nothing else', () => {
    const authorizer = authorizerOf([{}]);
    const may = (client: typeof app, operation: number, type: number, name: string) =>
      isAllowing(authorizer.authorize(client, operation, type, name));
    expect(may(app, READ, TOPIC, 'orders')).toBe(true);
    expect(may(app, WRITE, TOPIC, 'orders')).toBe(false);
    expect(may(app, READ, GROUP, 'orders')).toBe(false);
    expect(may(app, READ, TOPIC, 'orders2')).toBe(false);
    expect(may({ ...app, principal: 'User:other' }, READ, TOPIC, 'orders')).toBe(false);
    expect(may({ ...app, principal: 'Group:app' }, READ, TOPIC, 'orders')).toBe(false);
  });

  test('is for all names with its prefix if it is prefixed, and for every name if it is *', () => {
    const prefixed = [{ resourceName: 'ord', patternType: PatternType.PREFIXED }];
    expect(mayRead(prefixed)).toBe(true);
    expect(mayRead(prefixed, 'ord')).toBe(true);
    expect(mayRead(prefixed, 'or')).toBe(false);
    expect(mayRead([{ resourceName: '*' }], 'any')).toBe(true);
    expect(mayRead([{ resourceName: '*', patternType: PatternType.PREFIXED }], 'any')).toBe(false);
  });

  test('that denies counts more than all that allow', () => {
    const denied = { permissionType: DENY, operation: ALL };
    expect(mayRead([{}, denied])).toBe(false);
    expect(mayRead([{}, { ...denied, resourceName: '*' }])).toBe(false);
    expect(mayRead([{}, { ...denied, resourceName: 'o', patternType: PatternType.PREFIXED }])).toBe(false);
    expect(mayRead([{}, { ...denied, principal: 'User:*' }])).toBe(false);
    expect(mayRead([{}, { ...denied, host: '10.0.0.2' }])).toBe(true);
    expect(mayRead([{ ...denied, operation: WRITE }, {}])).toBe(true);
  });

  test('that allows an operation allows what it implies, one that denies does not deny it', () => {
    const rule = (operation: number, asked: number, permissionType: number) =>
      authorizerOf([{ operation, permissionType }]).authorize(app, asked, TOPIC, 'orders');
    for (const operation of [READ, WRITE, DELETE, ALTER]) {
      expect(isAllowing(rule(operation, DESCRIBE, ALLOW))).toBe(true);
      expect(rule(operation, DESCRIBE, DENY)).toBe('DefaultDeny');
    }
    expect(isAllowing(rule(ALTER_CONFIGS, DESCRIBE_CONFIGS, ALLOW))).toBe(true);
    expect(isAllowing(rule(ALTER_CONFIGS, DESCRIBE, ALLOW))).toBe(false);
    expect(isAllowing(rule(DESCRIBE, READ, ALLOW))).toBe(false);
  });

  test.each([
    ['::ffff:10.0.0.1', '10.0.0.1'],
    ['010.0.0.1', '10.0.0.1'],
    ['2001:DB8:0:0:0:0:0:1', '2001:db8::1'],
    ['fe80::1%eth0', 'fe80::1'],
  ])('for the host %s applies to a client at %s, among few ACLs and among many', (host, address) => {
    const client = { ...app, host: address };
    for (const count of [0, 20]) {
      const others = Array.from({ length: count }, (_, index) => ({ principal: `User:${index}` }));
      expect(mayRead([...others, { host }], 'orders', client)).toBe(true);
      const authorizer = authorizerOf([{}, { host, permissionType: DENY }, ...others]);
      expect(authorizer.authorize(client, READ, TOPIC, 'orders')).toMatchObject({
        host,
        permissionType: DENY,
      });
      expect(authorizer.authorizeByResourceType(client, READ, TOPIC)).toBe(false);
      authorizer.acls.delete('id-1');
      expect(isAllowing(authorizer.authorize(client, READ, TOPIC, 'orders'))).toBe(true);
    }
  });

  test('is for one host, for a range of them or for all', () => {
    const from = (host: string, client: string) => mayRead([{ host }], 'orders', { ...app, host: client });
    expect(from('10.0.0.1', '10.0.0.1')).toBe(true);
    expect(from('10.0.0.1', '10.0.0.2')).toBe(false);
    expect(from('10.0.0.0/31', '10.0.0.1')).toBe(true);
    expect(from('10.0.0.0/31', '10.0.0.2')).toBe(false);
    expect(from('0.0.0.0/0', '10.0.0.2')).toBe(true);
    expect(from('fd00::/8', 'fd12:0:0:0:0:0:0:1')).toBe(true);
    expect(from('fd00::/8', 'fe00:0:0:0:0:0:0:1')).toBe(false);
    expect(from('::/0', '10.0.0.1')).toBe(false);
    expect(from('::ffff:10.0.0.0/104', '0:0:0:0:0:ffff:a00:1')).toBe(false);
    for (const bad of ['10.0.0.0/33', '10.0.0/8', 'fd00::/129', 'host/8', '/', '10.0.0.1/']) {
      expect(from(bad, '10.0.0.1'), bad).toBe(false);
    }
  });
});

describe('the authorizer', () => {
  test('lets super users do what ACLs deny', () => {
    const authorizer = authorizerOf([{ principal: 'User:root', permissionType: DENY, operation: ALL }]);
    expect(authorizer.authorize({ ...app, principal: 'User:root' }, READ, TOPIC, 'orders')).toBe('SuperUser');
  });

  test('may let everybody use what has no ACL, and only that', () => {
    const authorizer = authorizerOf([{ principal: 'User:other' }], true);
    expect(authorizer.authorize(app, READ, TOPIC, 'free')).toBe('DefaultAllow');
    expect(authorizer.authorize(app, READ, TOPIC, 'orders')).toBe('DefaultDeny');
    authorizer.acls.delete('id-0');
    expect(authorizer.authorize(app, READ, TOPIC, 'orders')).toBe('DefaultAllow');
  });

  test('keeps what other ACLs of a resource say when one goes', () => {
    const authorizer = authorizerOf([{ permissionType: DENY }, { principal: 'User:other' }, {}], true);
    authorizer.acls.delete('id-1');
    expect(isAllowing(authorizer.authorize(app, READ, TOPIC, 'orders'))).toBe(false);
    authorizer.acls.delete('id-2');
    expect(isAllowing(authorizer.authorize(app, READ, TOPIC, 'orders'))).toBe(false);
  });
});

// Few values, so that ACLs and questions meet.
const names = fc.constantFrom('*', 'a', 'ab', 'abc', 'abd', 'b', 'ba', '__proto__', 'hardcode');
const principals = fc.constantFrom('User:a', 'User:b', 'User:*', 'Group:a');
const hosts = fc.constantFrom('*', '1.1.1.1', '1.1.1.2', '1.1.1.0/24', '1.1.1.2/32', 'nonsense/8');
const operations = fc.constantFrom(ALL, READ, WRITE, DESCRIBE, ALTER_CONFIGS, DESCRIBE_CONFIGS);
const acls = fc.record({
  resourceType: fc.constantFrom(TOPIC, GROUP),
  resourceName: names,
  patternType: fc.constantFrom(PatternType.LITERAL, PatternType.PREFIXED),
  principal: principals,
  host: hosts,
  operation: operations,
  permissionType: fc.constantFrom(ALLOW, ALLOW, DENY),
});
const clients = fc.record({
  principal: fc.constantFrom('User:a', 'User:b', 'User:c', 'Group:a'),
  host: fc.constantFrom('1.1.1.1', '1.1.1.2', '2.2.2.2'),
});

/** What Kafka's documentation says, over all ACLs one by one. */
function naive(
  all: readonly Acl[],
  client: typeof app,
  operation: number,
  type: number,
  name: string,
): string {
  const forResource = all.filter(
    acl =>
      acl.resourceType === type &&
      (acl.patternType === PatternType.PREFIXED
        ? name.startsWith(acl.resourceName)
        : acl.resourceName === name || acl.resourceName === '*'),
  );
  const forClient = forResource.filter(
    acl => ['User:*', client.principal].includes(acl.principal) && isHost(acl.host, client.host),
  );
  const implies = new Map([
    [DESCRIBE as number, [READ, WRITE, DELETE, ALTER] as number[]],
    [DESCRIBE_CONFIGS, [ALTER_CONFIGS]],
  ]);
  const isDenied = forClient.some(
    acl => acl.permissionType === DENY && [ALL as number, operation].includes(acl.operation),
  );
  const isAllowed = forClient.some(
    acl =>
      acl.permissionType === ALLOW &&
      [ALL as number, operation, ...(implies.get(operation) ?? [])].includes(acl.operation),
  );
  if (isDenied) return 'denied';
  if (isAllowed) return 'allowed';
  return forResource.length === 0 ? 'no ACL' : 'no right';
}

function isHost(pattern: string, host: string): boolean {
  if (pattern === '*' || pattern === host) return true;
  const [network, length] = pattern.split('/');
  if (length === undefined || network === 'nonsense') return false;
  const number = (text: string) => addressBytes(text).readUInt32BE();
  const size = 2 ** (32 - Number(length));
  return Math.floor(number(network!) / size) === Math.floor(number(host) / size);
}

function outcome(
  authorizer: StandardAuthorizer,
  client: typeof app,
  operation: number,
  type: number,
  name: string,
) {
  const rule = authorizer.authorize(client, operation, type, name);
  if (typeof rule !== 'string') return isAllowing(rule) ? 'allowed' : 'denied';
  return rule === 'DefaultAllow' ? 'no ACL' : 'no right';
}

describe('any set of ACLs', () => {
  const questions = fc.tuple(clients, fc.constantFrom(READ, WRITE, DESCRIBE, DESCRIBE_CONFIGS), names);

  test('decides as a look at all of them does, in whatever order they came and went', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.integer({ min: 0, max: 60 }), fc.option(acls)), { maxLength: 120 }),
        fc.array(questions, { minLength: 5, maxLength: 20 }),
        (changes, asked) => {
          const authorizer = authorizerOf([], true);
          const kept = new Map<number, Acl>();
          for (const [id, acl] of changes) {
            if (acl === null) {
              kept.delete(id);
              authorizer.acls.delete(String(id));
            } else {
              kept.set(id, acl);
              authorizer.acls.set(String(id), acl);
            }
          }
          expect(authorizer.acls.size).toBe(kept.size);
          for (const [client, operation, name] of asked) {
            const expected = naive([...kept.values()], client, operation, TOPIC, name);
            expect(outcome(authorizer, client, operation, TOPIC, name)).toBe(expected);
          }
        },
      ),
      { numRuns: 400 },
    );
  });

  test('decides alike for one resource with many ACLs', async () => {
    await fc.assert(
      fc.property(fc.array(acls, { minLength: 30, maxLength: 80 }), questions, (all, [client, operation]) => {
        const ofOne = all.map(acl => ({ ...acl, resourceType: TOPIC, resourceName: 'ab' }));
        const authorizer = authorizerOf(ofOne, true);
        const expected = naive(ofOne, client, operation, TOPIC, 'ab');
        expect(outcome(authorizer, client, operation, TOPIC, 'ab')).toBe(expected);
      }),
    );
  });

  test('lets a client write to some topic if there is a name that it may write to', async () => {
    await fc.assert(
      fc.property(fc.array(acls, { maxLength: 12 }), clients, (all, client) => {
        const authorizer = authorizerOf(all);
        // Names that no ACL has stand for all others.
        const candidates = ['a', 'ab', 'abc', 'abd', 'b', 'ba', '__proto__', 'hardcode', 'x'];
        const ends = ['', '-'];
        const may = candidates
          .flatMap(name => ends.map(end => name + end))
          .some(name => isAllowing(authorizer.authorize(client, WRITE, TOPIC, name)));
        const answered = authorizer.authorizeByResourceType(client, WRITE, TOPIC);
        // A prefix that is allowed may be denied piece by piece: Kafka does not look that far.
        if (may) expect(answered).toBe(true);
        if (answered && !all.some(acl => acl.patternType === PatternType.PREFIXED)) expect(may).toBe(true);
      }),
      { numRuns: 300 },
    );
  });
});
