import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createAcls } from '../../../src/common/client/admin/acls.ts';
import { awaitPropagation } from '../../../src/common/client/admin/metadata-propagation.ts';
import { alterQuotas } from '../../../src/common/client/admin/quotas.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { takeTransactionalId } from '../../../src/common/client/cluster/coordinator.ts';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import type { Routes } from '../../../src/programs/console/api.ts';
import { ROUTES } from '../../../src/programs/console/routes.ts';
import {
  AclOperationCode,
  AclPermission,
  AclResourceType,
  PatternType,
} from '../../../src/common/security/acl/acl.ts';
import { ConsoleClient } from './console-client.ts';
import { makeTopic, SAMPLES, SECRET, SECRET_GROUP, SECRET_TOPIC, searched } from './console-fixture.ts';

export interface SecuredTarget {
  /** A console with logins. The users `admin`, `nobody` and `looker` have the password `<name>-secret`. */
  readonly url: string;
  /** Has all rights. */
  readonly client: ClusterClient;
}

/** Each request of {@link SAMPLES} for the routes that need a session. */
export const GUARDED = (Object.keys(ROUTES) as (keyof Routes)[])
  .filter(route => ROUTES[route].access !== 'public')
  .flatMap(route => SAMPLES[route].map(request => ({ route, request: request as object })));

/** A user without rights gets these lists, empty, and an id for a change. Every other route refuses. */
const ANSWERED: readonly string[] = [
  'GET /api/cluster',
  'GET /api/history',
  'GET /api/topics',
  'GET /api/groups',
  'GET /api/transactions',
  'GET /api/why',
  'POST /api/change-id',
];

/** The cluster's ACLs decide every route, with a broker that may be Apache Kafka. */
export function describeRights(target: () => SecuredTarget): void {
  let admin: ConsoleClient;

  async function loggedIn(user: string): Promise<ConsoleClient> {
    const api = new ConsoleClient(target().url);
    await api.call('POST /api/login', { user, password: `${user}-secret` });
    return api;
  }

  /** All that a change could touch, read by a new session. */
  async function everything() {
    const api = await loggedIn('admin');
    const state = {
      topics: (await api.call('GET /api/topics', {})).rows.map(({ name, id, partitions, records }) => ({
        name,
        id,
        partitions,
        records,
      })),
      config: await api.call('GET /api/topic-config', { topic: SECRET_TOPIC }),
      offsets: await api.call('GET /api/group-partitions', { group: SECRET_GROUP }),
    };
    await api.call('POST /api/logout', {});
    return state;
  }

  let before: Awaited<ReturnType<typeof everything>>;

  describe('the rights of a user', () => {
    beforeAll(async () => {
      const { client } = target();
      await makeTopic(client, SECRET_TOPIC);
      await makeTopic(client, 'open');
      const allow = (resourceType: number, resourceName: string, operation: number) => ({
        resourceType,
        resourceName,
        operation,
        patternType: PatternType.LITERAL,
        principal: 'User:looker',
        host: '*',
        permissionType: AclPermission.ALLOW,
      });
      await createAcls(client, [
        allow(AclResourceType.TOPIC, SECRET_TOPIC, AclOperationCode.DESCRIBE),
        allow(AclResourceType.GROUP, SECRET_GROUP, AclOperationCode.DESCRIBE),
        allow(AclResourceType.TOPIC, 'open', AclOperationCode.WRITE),
      ]);
      await alterQuotas(
        client,
        new Map([['user', `${SECRET}-user`]]),
        new Map([['producer_byte_rate', 1e6]]),
      );
      await awaitPropagation(client);
      await takeTransactionalId(client, `${SECRET}-transaction`, 'begin', 60_000);
      await commitOffsets(client, SECRET_GROUP, [{ topic: SECRET_TOPIC, partition: 0, offset: 1 }]);
      admin = await loggedIn('admin');
      await admin.call('POST /api/produce', { topic: SECRET_TOPIC, records: [{ value: `${SECRET}-value` }] });
      before = await everything();
    });

    afterAll(async () => expect(await everything()).toEqual(before));

    test('with all rights show the ACLs, quotas and transactions', async () => {
      expect((await admin.call('GET /api/acls', { filter: 'open' })).rows).toEqual([
        {
          principal: 'User:looker',
          host: '*',
          permission: 'allow',
          operation: 'Write',
          resourceType: 'Topic',
          resourceName: 'open',
          prefixed: false,
        },
      ]);
      expect((await admin.call('GET /api/quotas', {})).rows).toEqual([
        {
          entity: [{ type: 'user', name: `${SECRET}-user` }],
          values: [{ key: 'producer_byte_rate', value: 1e6 }],
        },
      ]);
      expect((await admin.call('GET /api/transactions', {})).rows).toMatchObject([
        { id: `${SECRET}-transaction`, startTime: null },
      ]);
    });

    test('without any give nothing on any route, even just after an administrator has asked', async () => {
      const nobody = await loggedIn('nobody');
      for (const { route, request } of GUARDED) {
        const name = `${route} ${JSON.stringify(request)}`;
        if (route.startsWith('GET /api/subject')) {
          // This cluster has no registry. schemas.slow.test.ts has the rights on subjects.
          for (const api of [admin, nobody])
            expect((await api.problem(route, request)).status, name).toBe(501);
          continue;
        }
        // The administrator's answer shows that the request is valid, and fills every cache that there is.
        const isHarmless =
          route.startsWith('GET') || route === 'POST /api/search' || route === 'POST /api/preview';
        const own = isHarmless ? await admin.send(route, request) : undefined;
        if (own !== undefined) expect(own.status, `${name}: ${own.body}`).toBe(200);
        const asked =
          route === 'POST /api/apply'
            ? await admin.call('POST /api/preview', SAMPLES['POST /api/preview'][0]!)
            : undefined;
        const { status, body } = await nobody.send(
          route,
          asked === undefined ? request : { preview: asked.preview },
        );
        const told = JSON.stringify(request).match(/hush-\w+/g) ?? [];
        expect(
          told.reduce((text, word) => text.replaceAll(word, ''), body.toString()),
          name,
        ).not.toContain(SECRET);
        if (status === 200) expect(ANSWERED, `${name}: ${body}`).toContain(route);
        else
          expect(JSON.parse(body.toString()).error.code, `${name}: ${body}`).toBe(
            asked ? 'stale-preview' : 'denied',
          );
      }
      expect(await nobody.call('GET /api/cluster', {})).toMatchObject({
        topics: 0,
        partitions: { total: 0 },
        quorum: { absent: expect.stringContaining('lacks the right') },
        brokers: [{ version: null, disks: { absent: expect.stringContaining('lacks the right') } }],
      });
      expect((await nobody.call('GET /api/history', {})).samples.at(-1)).toMatchObject({
        bytes: null,
        lag: null,
      });
    });

    test('to describe give names and offsets, and neither records nor changes', async () => {
      const looker = await loggedIn('looker');
      expect((await looker.call('GET /api/topics', { filter: SECRET })).rows).toMatchObject([
        { records: '1', bytes: null, cleanupPolicy: null },
      ]);
      expect((await looker.call('GET /api/groups', {})).rows).toMatchObject([{ id: SECRET_GROUP, lag: '0' }]);
      const copy = { ...SAMPLES['POST /api/resend'][0], to: { topic: 'open' } };
      for (const [route, request] of [
        ['POST /api/resend', copy],
        ['POST /api/produce', SAMPLES['POST /api/produce'][0]],
        ['GET /api/record', SAMPLES['GET /api/record'][0]],
      ] as const) {
        expect(await looker.problem(route, request), route).toMatchObject({ status: 403, code: 'denied' });
      }
      const search = await looker.send('POST /api/search', { topic: SECRET_TOPIC });
      expect(search.body.toString()).toContain('TOPIC_AUTHORIZATION_FAILED');
      expect(search.body.toString()).not.toContain(`${SECRET}-value`);
      expect((await searched(admin, { topic: 'open' })).records).toEqual([]);
      for (const change of [
        ...SAMPLES['POST /api/preview'],
        { action: 'alter-topic', topic: SECRET_TOPIC, partitions: 2 },
      ]) {
        const { status, body } = await looker.send('POST /api/preview', change);
        const answer = JSON.parse(body.toString());
        const problem =
          status === 200
            ? await looker.problem('POST /api/apply', { preview: answer.preview })
            : answer.error;
        expect(problem, change.action).toMatchObject({ code: 'denied' });
      }
    });

    test('begin with a login that the cluster accepts', async () => {
      const api = new ConsoleClient(target().url);
      for (const user of ['admin', 'unknown']) {
        expect(await api.problem('POST /api/login', { user, password: 'wrong' })).toMatchObject({
          status: 401,
          message: 'The cluster has refused this user and password.',
        });
      }
      expect(api.cookie).toBeUndefined();
      expect(await api.problem('POST /api/login', { token: 'any' })).toMatchObject({ status: 400 });
      expect(await api.problem('POST /api/new-link', {})).toMatchObject({ status: 400 });
    });
  });
}
