import { afterAll, beforeAll, expect, test } from 'vitest';
import { ZERO_UUID } from '../../../../../src/common/base/uuid.ts';
import { Errors, errorName } from '../../../../../src/common/protocol/errors.ts';
import { ENVELOPE } from '../../../../../src/common/protocol/messages/58-envelope.ts';
import { brokerHandlers } from '../../../../../src/broker/server/handlers/index.ts';
import { serializePrincipal } from '../../../../../src/broker/access/kafka-principal.ts';
import { decodeResponse } from '../../../../../src/broker/server/network/request-codec.ts';
import { TestCluster } from '../../../../support/in-process/test-cluster.ts';
import { until } from '../../../../support/runner/until.ts';
import { requestFrame } from '../../../../support/wire/frames.ts';
import { sendOnce } from '../../../../support/wire/wire-client.ts';
import { errorCodes, sampleRequest } from '../../../../support/wire/sample-request.ts';

/** Apache Kafka answers these inside the envelope, and its admin client retries them. */
const VOTER_CHANGES = ['AddRaftVoter', 'RemoveRaftVoter'];

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({
    roles: ['controller', 'controller'],
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS;User:admin',
      'delegation.token.secret.key': 'secret',
      'controller.quorum.fetch.timeout.ms': '60000',
    },
  });
  await until('a controller is active', () => cluster.activeController !== undefined);
});
afterAll(() => cluster.close());

test.each(brokerHandlers.filter(({ forwarded }) => forwarded))(
  'a controller that is not active sends a broker with $name to another controller',
  async handler => {
    const { request, maxVersion, name } = handler;
    const standby = cluster.nodes.find(node => !node.isActiveController)!;
    const sample = sampleRequest(request, maxVersion, ZERO_UUID) as object;
    const body = VOTER_CHANGES.includes(name) ? { ...sample, clusterId: cluster.clusterId } : sample;
    const { errorCode, responseData } = await sendOnce(standby.server.port('CONTROLLER')!, ENVELOPE, 0, {
      requestData: requestFrame(request, maxVersion, body, 7).subarray(4),
      requestPrincipal: serializePrincipal({ principal: 'User:admin', isTokenAuthenticated: false }),
      clientHostAddress: Buffer.from([127, 0, 0, 1]),
    });
    const inside = responseData && errorCodes(decodeResponse(handler, maxVersion, 7, responseData));
    expect([errorName(errorCode), inside]).toEqual(
      VOTER_CHANGES.includes(name) ? ['NONE', [Errors.NOT_LEADER_OR_FOLLOWER]] : ['NOT_CONTROLLER', null],
    );
  },
);
