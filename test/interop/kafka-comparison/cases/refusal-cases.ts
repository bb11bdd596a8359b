import { SASL_HANDSHAKE } from '../../../../src/common/protocol/messages/17-sasl-handshake.ts';
import { DESCRIBE_ACLS } from '../../../../src/common/protocol/messages/29-describe-acls.ts';
import { CREATE_ACLS } from '../../../../src/common/protocol/messages/30-create-acls.ts';
import { DELETE_ACLS } from '../../../../src/common/protocol/messages/31-delete-acls.ts';
import { SASL_AUTHENTICATE } from '../../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import { CREATE_DELEGATION_TOKEN } from '../../../../src/common/protocol/messages/38-create-delegation-token.ts';
import { RENEW_DELEGATION_TOKEN } from '../../../../src/common/protocol/messages/39-renew-delegation-token.ts';
import { EXPIRE_DELEGATION_TOKEN } from '../../../../src/common/protocol/messages/40-expire-delegation-token.ts';
import { DESCRIBE_DELEGATION_TOKEN } from '../../../../src/common/protocol/messages/41-describe-delegation-token.ts';
import type { Api } from '../../../../src/common/protocol/api.ts';
import type { Input, Message } from '../../../../src/common/protocol/schema.ts';
import type { DifferentialCase } from '../../../support/wire/session.ts';

/** The numbers of `ResourceType`, `AclOperation` and `AclPermissionType`. */
const TOPIC = 2;
const ANY = 1;
const READ = 3;
const ALLOW = 3;

const acl = {
  resourceType: TOPIC,
  resourceName: 'orders',
  principal: 'User:a',
  host: '*',
  operation: READ,
  permissionType: ALLOW,
};
const aclFilter = {
  resourceTypeFilter: ANY,
  resourceNameFilter: null,
  principalFilter: null,
  hostFilter: null,
  operation: ANY,
  permissionType: ANY,
};

function refused<Q extends Message, R extends Message>(api: Api<Q, R>, body: Input<Q>): DifferentialCase {
  return {
    api: api.request,
    name: 'without authentication and authorizer',
    async run(session) {
      await session.send('refused', api, body);
      await session.send('refused again', api, body);
    },
  };
}

export const refusalCases: readonly DifferentialCase[] = [
  refused(DESCRIBE_ACLS, aclFilter),
  refused(CREATE_ACLS, { creations: [acl, { ...acl, operation: 4 }] }),
  refused(DELETE_ACLS, { filters: [aclFilter, aclFilter] }),
  refused(SASL_HANDSHAKE, { mechanism: 'PLAIN' }),
  refused(SASL_AUTHENTICATE, { authBytes: Buffer.from('\0a\0b') }),
  refused(CREATE_DELEGATION_TOKEN, { renewers: [], maxLifetimeMs: -1 }),
  refused(RENEW_DELEGATION_TOKEN, {
    hmac: Buffer.from('a'),
    renewPeriodMs: -1,
  }),
  refused(EXPIRE_DELEGATION_TOKEN, {
    hmac: Buffer.from('a'),
    expiryTimePeriodMs: -1,
  }),
  refused(DESCRIBE_DELEGATION_TOKEN, { owners: null }),
];
