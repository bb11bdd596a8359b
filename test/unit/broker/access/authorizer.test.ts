import { describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { MetadataDelta } from '../../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../../../src/broker/metadata/image/metadata-image.ts';
import { metadataRecord } from '../../../../src/broker/metadata/records/metadata-record.ts';
import { Authorizer } from '../../../../src/broker/access/authorizer.ts';
import { rightsOf } from '../../../../src/broker/server/handlers/rights.ts';
import type { RequestContext } from '../../../../src/broker/server/network/request-context.ts';
import { brokerConfig } from '../../../support/config/broker-config.ts';

const READ = 3;
const ALTER = 7;
const ALLOW = 3;

function context(principal: string, clientAddress = '10.0.0.1'): RequestContext {
  return { principal, clientAddress, apiKey: 3 } as RequestContext;
}

function started(lines = 'super.users=User:root;User:CN=a,O=b') {
  const logger = new MemoryLogger();
  const authorizer = new Authorizer(logger, brokerConfig(lines));
  let image = MetadataImage.EMPTY;
  const allow = (principal: string, operation: number, host = '*'): void => {
    const delta = new MetadataDelta(image);
    const id = `${principal}${operation}${host}`;
    const acl = { resourceType: 2, resourceName: 'orders', patternType: 3, principal, host, operation };
    delta.replay(metadataRecord('AccessControlEntryRecord', { ...acl, id, permissionType: ALLOW }));
    image = delta.apply(image.provenance);
    authorizer.onMetadataUpdate(delta);
  };
  return { logger, authorizer, allow };
}

describe('before the ACLs have been read', () => {
  test('only super users are served', () => {
    const { authorizer, allow } = started();
    const may = (principal: string) =>
      rightsOf(context(principal), authorizer).allows('Read Topic', 'orders');
    expect(may('User:root')).toBe(true);
    expect(may('User:CN=a,O=b')).toBe(true);
    expect(() => may('User:app')).toThrow('the ACLs have not been read yet');
    allow('User:app', READ);
    expect(may('User:app')).toBe(true);
  });
});

describe('the audit log', () => {
  test('has each denial with who, from where, what and why', () => {
    const { logger, authorizer, allow } = started();
    allow('User:app', READ);
    const rights = rightsOf(context('User:app'), authorizer);
    expect(rights.allows('Read Topic', 'orders')).toBe(true);
    expect(rights.allowsQuietly('Write Topic', 'orders')).toBe(false);
    expect(logger.entries).toEqual([]);
    expect(rights.allows('Write Topic', 'orders')).toBe(false);
    expect(logger.entries).toEqual([
      {
        level: 'info',
        name: 'authorizer',
        message: 'an operation was denied',
        fields: {
          principal: 'User:app',
          clientAddress: '10.0.0.1',
          access: 'Write Topic',
          resource: 'orders',
          api: 'METADATA',
          rule: 'DefaultDeny',
        },
      },
    ]);
  });

  test('has each change that was allowed, with the ACL that allowed it', () => {
    const { logger, authorizer, allow } = started();
    allow('User:app', ALTER);
    rightsOf(context('User:app'), authorizer).require('Alter Topic', 'orders');
    rightsOf(context('User:root'), authorizer).require('Delete Topic', 'orders');
    expect(logger.messages()).toEqual(Array(2).fill('an administrative change was allowed'));
    expect(logger.entries.map(({ fields }) => fields['rule'])).toEqual([
      'ALLOW User:app ALTER on TOPIC LITERAL orders from *',
      'SuperUser',
    ]);
  });
});

test('an IPv6 client is known by the address as Java writes it, and by ranges', () => {
  const { authorizer, allow } = started();
  allow('User:whole', READ, 'fd00:0:0:0:0:0:0:1');
  allow('User:range', READ, 'fd00::/64');
  const may = (principal: string, address: string) =>
    rightsOf(context(principal, address), authorizer).allows('Read Topic', 'orders');
  expect(may('User:whole', 'fd00::1')).toBe(true);
  expect(may('User:whole', 'fd00::2')).toBe(false);
  expect(may('User:range', 'fd00::2')).toBe(true);
});

test('the operations that a client may do are told as bits', () => {
  const { authorizer, allow, logger } = started();
  allow('User:app', READ);
  const operationsOf = (principal: string) =>
    rightsOf(context(principal), authorizer).operationsOn('Topic', 'orders');
  const DESCRIBE = 8;
  expect(operationsOf('User:app')).toBe((1 << READ) | (1 << DESCRIBE));
  expect(operationsOf('User:other')).toBe(0);
  expect(operationsOf('User:root')).toBe(
    rightsOf(context('User:any'), undefined).operationsOn('Topic', 'orders'),
  );
  expect(logger.entries).toEqual([]);
});
