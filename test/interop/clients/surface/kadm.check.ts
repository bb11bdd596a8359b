import { afterAll, beforeAll, test } from 'vitest';
import { buildKadmWalk } from '../../../support/clients/client-tools.ts';
import { type ShippedBrokers, startShipped } from './shipped-broker.ts';
import { expectOutcomes, runWalk } from './walk.ts';

const FAILURES = {
  'Client.CreateTopics (again)': 'TOPIC_ALREADY_EXISTS',
  'Client.UpdatePartitions (fewer)': 'INVALID_PARTITIONS',
  'Client.ListTopics (unknown topic)': 'UNKNOWN_TOPIC_OR_PARTITION',
  'Client.DeleteRecords (beyond the end)': 'OFFSET_OUT_OF_RANGE',
  'Client.CommitOffsets (with a member)': 'UNKNOWN_MEMBER_ID',
  'Client.ElectLeaders': 'ELECTION_NOT_NEEDED',
  'Client.ListPartitionReassignments': 'empty',
  'Client.DescribeTransactions (unknown id)': 'TRANSACTIONAL_ID_NOT_FOUND',
  'Client.CreateACLs': 'SECURITY_DISABLED',
  'Client.DescribeACLs': 'SECURITY_DISABLED',
  'Client.DeleteACLs': 'SECURITY_DISABLED',
  'Client.CreateDelegationToken': 'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED',
  'Client.RenewDelegationToken': 'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED',
  'Client.ExpireDelegationToken': 'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED',
  'Client.DescribeDelegationTokens': 'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED',
  'Client.DescribeUserSCRAMs (unknown user)': 'RESOURCE_NOT_FOUND',
};
const EXPECTED = {
  newest: {
    ...FAILURES,
    'Client.DeleteGroup (with a member)': 'NON_EMPTY_GROUP',
    'Client.DeleteGroup (again)': 'GROUP_ID_NOT_FOUND',
    'Client.UpdateFeatures': 'INVALID_UPDATE_VERSION',
    'Client.ListTransactionsByTxPattern': 'empty',
    // The group is a classic one.
    'Client.DescribeConsumerGroups': 'GROUP_ID_NOT_FOUND',
    // The client asks with a key that share coordinators do not have.
    'Client.FindShareCoordinators': 'INVALID_REQUEST',
    'Client.DescribeShareGroups (unknown group)': 'GROUP_ID_NOT_FOUND',
  },
  older: {
    ...FAILURES,
    'Client.DeleteTopics (unknown topic)': 'UNKNOWN_TOPIC_OR_PARTITION',
  },
};

let brokers: ShippedBrokers;

beforeAll(async () => {
  brokers = await startShipped('server.properties');
});

afterAll(async () => {
  await brokers?.dispose();
});

test.each(['newest', 'older'] as const)(
  "every public method of the %s version of franz-go's kadm works on the shipped configuration",
  async age => {
    const program = await buildKadmWalk(age);
    expectOutcomes(await runWalk(program, [brokers.bootstrap, `${brokers.count}`]), EXPECTED[age]);
  },
);
