import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { DESCRIBE_ACLS } from '../../../../../src/common/protocol/messages/29-describe-acls.ts';
import { CREATE_ACLS } from '../../../../../src/common/protocol/messages/30-create-acls.ts';
import { DELETE_ACLS } from '../../../../../src/common/protocol/messages/31-delete-acls.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { sendOnce } from '../../../../support/wire/wire-client.ts';
import { errorCodes } from '../../../../support/wire/sample-request.ts';

const VERSIONS = [0, 1, 2, 3];

const acl = {
  resourceType: 2,
  resourceName: 'orders',
  resourcePatternType: 3,
  principal: 'User:app',
  host: '*',
  operation: 3,
  permissionType: 3,
};
const all = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};

describe('without an authorizer', () => {
  let broker: TestBroker;

  beforeAll(async () => {
    broker = await TestBroker.start();
  });
  afterAll(async () => {
    await broker?.close();
  });

  test.each(VERSIONS)('ACLs are refused with SECURITY_DISABLED at version %i', async version => {
    for (const port of [broker.port, broker.controllerPort]) {
      const described = await sendOnce(port, DESCRIBE_ACLS, version, all);
      const created = await sendOnce(port, CREATE_ACLS, version, { creations: [acl, acl] });
      const deleted = await sendOnce(port, DELETE_ACLS, version, { filters: [all] });
      const codes = [described, created, deleted].flatMap(errorCodes);
      expect(codes).toEqual([1, 2, 3, 4].map(() => Errors.SECURITY_DISABLED));
    }
  });
});

describe('with an authorizer', () => {
  const logger = new MemoryLogger();
  let broker: TestBroker;

  beforeAll(async () => {
    const properties = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    };
    broker = await TestBroker.start({ properties, logger });
  });
  afterAll(async () => {
    await broker?.close();
  });

  test.each(VERSIONS)('ACLs are created, listed and deleted at version %i', async version => {
    const created = await sendOnce(broker.port, CREATE_ACLS, version, { creations: [acl, acl] });
    expect(errorCodes(created)).toEqual([0, 0]);
    const { resources } = await sendOnce(broker.port, DESCRIBE_ACLS, version, all);
    const { principal, host, operation, permissionType } = acl;
    expect(resources).toMatchObject([
      { resourceType: 2, resourceName: 'orders', acls: [{ principal, host, operation, permissionType }] },
    ]);
    const { filterResults } = await sendOnce(broker.port, DELETE_ACLS, version, { filters: [all, all] });
    expect(filterResults.map(({ matchingAcls }) => matchingAcls.length)).toEqual([1, 1]);
    expect((await sendOnce(broker.port, DESCRIBE_ACLS, version, all)).resources).toEqual([]);
  });

  test('their changes are in the audit log, with who made them', () => {
    const lines = logger.entries.filter(
      ({ name, message }) => name === 'authorizer' && message.includes('ACL was'),
    );
    expect(lines[0]).toMatchObject({
      level: 'info',
      message: 'an ACL was created',
      fields: {
        principal: 'User:ANONYMOUS',
        clientAddress: '127.0.0.1',
        acl: 'ALLOW User:app READ on TOPIC LITERAL orders from *',
      },
    });
    expect(lines[1]?.message).toBe('an ACL was deleted');
  });

  test('ACLs are there after a restart', async () => {
    await sendOnce(broker.port, CREATE_ACLS, 3, { creations: [acl] });
    await broker.restart();
    const { resources } = await sendOnce(broker.port, DESCRIBE_ACLS, 3, all);
    expect(resources.map(({ resourceName }) => resourceName)).toEqual(['orders']);
  });
});
