import {
  SaslHandshakeRequest,
  SaslHandshakeResponse,
} from '../../../../src/common/protocol/messages/17-sasl-handshake.ts';
import {
  DescribeAclsRequest,
  DescribeAclsResponse,
} from '../../../../src/common/protocol/messages/29-describe-acls.ts';
import {
  CreateAclsRequest,
  CreateAclsResponse,
} from '../../../../src/common/protocol/messages/30-create-acls.ts';
import {
  DeleteAclsRequest,
  DeleteAclsResponse,
} from '../../../../src/common/protocol/messages/31-delete-acls.ts';
import {
  SaslAuthenticateRequest,
  SaslAuthenticateResponse,
} from '../../../../src/common/protocol/messages/36-sasl-authenticate.ts';
import {
  CreateDelegationTokenRequest,
  CreateDelegationTokenResponse,
} from '../../../../src/common/protocol/messages/38-create-delegation-token.ts';
import {
  RenewDelegationTokenRequest,
  RenewDelegationTokenResponse,
} from '../../../../src/common/protocol/messages/39-renew-delegation-token.ts';
import {
  ExpireDelegationTokenRequest,
  ExpireDelegationTokenResponse,
} from '../../../../src/common/protocol/messages/40-expire-delegation-token.ts';
import {
  DescribeDelegationTokenRequest,
  DescribeDelegationTokenResponse,
} from '../../../../src/common/protocol/messages/41-describe-delegation-token.ts';
import type { Input, Message } from '../../../../src/common/protocol/schema.ts';
import type { DifferentialCase } from '../session.ts';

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

function refused<Q extends Message, R extends Message>(
  request: Q,
  response: R,
  body: Input<Q>,
): DifferentialCase {
  return {
    api: request,
    name: 'without authentication and authorizer',
    async run(session) {
      await session.send('refused', request, response, body);
      await session.send('refused again', request, response, body);
    },
  };
}

export const refusalCases: readonly DifferentialCase[] = [
  refused(DescribeAclsRequest, DescribeAclsResponse, aclFilter),
  refused(CreateAclsRequest, CreateAclsResponse, { creations: [acl, { ...acl, operation: 4 }] }),
  refused(DeleteAclsRequest, DeleteAclsResponse, { filters: [aclFilter, aclFilter] }),
  refused(SaslHandshakeRequest, SaslHandshakeResponse, { mechanism: 'PLAIN' }),
  refused(SaslAuthenticateRequest, SaslAuthenticateResponse, { authBytes: Buffer.from('\0a\0b') }),
  refused(CreateDelegationTokenRequest, CreateDelegationTokenResponse, { renewers: [], maxLifetimeMs: -1 }),
  refused(RenewDelegationTokenRequest, RenewDelegationTokenResponse, {
    hmac: Buffer.from('a'),
    renewPeriodMs: -1,
  }),
  refused(ExpireDelegationTokenRequest, ExpireDelegationTokenResponse, {
    hmac: Buffer.from('a'),
    expiryTimePeriodMs: -1,
  }),
  refused(DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, { owners: null }),
];
