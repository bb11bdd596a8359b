// `npm run docs` prints this file from the folder messages/. Do not edit it.
import type { Api } from './api.ts';
import { PRODUCE } from './messages/00-produce.ts';
import { FETCH } from './messages/01-fetch.ts';
import { LIST_OFFSETS } from './messages/02-list-offsets.ts';
import { METADATA } from './messages/03-metadata.ts';
import { OFFSET_COMMIT } from './messages/08-offset-commit.ts';
import { OFFSET_FETCH } from './messages/09-offset-fetch.ts';
import { FIND_COORDINATOR } from './messages/10-find-coordinator.ts';
import { JOIN_GROUP } from './messages/11-join-group.ts';
import { HEARTBEAT } from './messages/12-heartbeat.ts';
import { LEAVE_GROUP } from './messages/13-leave-group.ts';
import { SYNC_GROUP } from './messages/14-sync-group.ts';
import { DESCRIBE_GROUPS } from './messages/15-describe-groups.ts';
import { LIST_GROUPS } from './messages/16-list-groups.ts';
import { SASL_HANDSHAKE } from './messages/17-sasl-handshake.ts';
import { API_VERSIONS } from './messages/18-api-versions.ts';
import { CREATE_TOPICS } from './messages/19-create-topics.ts';
import { DELETE_TOPICS } from './messages/20-delete-topics.ts';
import { DELETE_RECORDS } from './messages/21-delete-records.ts';
import { INIT_PRODUCER_ID } from './messages/22-init-producer-id.ts';
import { OFFSET_FOR_LEADER_EPOCH } from './messages/23-offset-for-leader-epoch.ts';
import { ADD_PARTITIONS_TO_TXN } from './messages/24-add-partitions-to-txn.ts';
import { ADD_OFFSETS_TO_TXN } from './messages/25-add-offsets-to-txn.ts';
import { END_TXN } from './messages/26-end-txn.ts';
import { WRITE_TXN_MARKERS } from './messages/27-write-txn-markers.ts';
import { TXN_OFFSET_COMMIT } from './messages/28-txn-offset-commit.ts';
import { DESCRIBE_ACLS } from './messages/29-describe-acls.ts';
import { CREATE_ACLS } from './messages/30-create-acls.ts';
import { DELETE_ACLS } from './messages/31-delete-acls.ts';
import { DESCRIBE_CONFIGS } from './messages/32-describe-configs.ts';
import { ALTER_CONFIGS } from './messages/33-alter-configs.ts';
import { ALTER_REPLICA_LOG_DIRS } from './messages/34-alter-replica-log-dirs.ts';
import { DESCRIBE_LOG_DIRS } from './messages/35-describe-log-dirs.ts';
import { SASL_AUTHENTICATE } from './messages/36-sasl-authenticate.ts';
import { CREATE_PARTITIONS } from './messages/37-create-partitions.ts';
import { CREATE_DELEGATION_TOKEN } from './messages/38-create-delegation-token.ts';
import { RENEW_DELEGATION_TOKEN } from './messages/39-renew-delegation-token.ts';
import { EXPIRE_DELEGATION_TOKEN } from './messages/40-expire-delegation-token.ts';
import { DESCRIBE_DELEGATION_TOKEN } from './messages/41-describe-delegation-token.ts';
import { DELETE_GROUPS } from './messages/42-delete-groups.ts';
import { ELECT_LEADERS } from './messages/43-elect-leaders.ts';
import { INCREMENTAL_ALTER_CONFIGS } from './messages/44-incremental-alter-configs.ts';
import { ALTER_PARTITION_REASSIGNMENTS } from './messages/45-alter-partition-reassignments.ts';
import { LIST_PARTITION_REASSIGNMENTS } from './messages/46-list-partition-reassignments.ts';
import { OFFSET_DELETE } from './messages/47-offset-delete.ts';
import { DESCRIBE_CLIENT_QUOTAS } from './messages/48-describe-client-quotas.ts';
import { ALTER_CLIENT_QUOTAS } from './messages/49-alter-client-quotas.ts';
import { DESCRIBE_USER_SCRAM_CREDENTIALS } from './messages/50-describe-user-scram-credentials.ts';
import { ALTER_USER_SCRAM_CREDENTIALS } from './messages/51-alter-user-scram-credentials.ts';
import { VOTE } from './messages/52-vote.ts';
import { BEGIN_QUORUM_EPOCH } from './messages/53-begin-quorum-epoch.ts';
import { END_QUORUM_EPOCH } from './messages/54-end-quorum-epoch.ts';
import { DESCRIBE_QUORUM } from './messages/55-describe-quorum.ts';
import { ALTER_PARTITION } from './messages/56-alter-partition.ts';
import { UPDATE_FEATURES } from './messages/57-update-features.ts';
import { ENVELOPE } from './messages/58-envelope.ts';
import { FETCH_SNAPSHOT } from './messages/59-fetch-snapshot.ts';
import { DESCRIBE_CLUSTER } from './messages/60-describe-cluster.ts';
import { DESCRIBE_PRODUCERS } from './messages/61-describe-producers.ts';
import { BROKER_REGISTRATION } from './messages/62-broker-registration.ts';
import { BROKER_HEARTBEAT } from './messages/63-broker-heartbeat.ts';
import { UNREGISTER_BROKER } from './messages/64-unregister-broker.ts';
import { DESCRIBE_TRANSACTIONS } from './messages/65-describe-transactions.ts';
import { LIST_TRANSACTIONS } from './messages/66-list-transactions.ts';
import { ALLOCATE_PRODUCER_IDS } from './messages/67-allocate-producer-ids.ts';
import { CONSUMER_GROUP_HEARTBEAT } from './messages/68-consumer-group-heartbeat.ts';
import { CONSUMER_GROUP_DESCRIBE } from './messages/69-consumer-group-describe.ts';
import { CONTROLLER_REGISTRATION } from './messages/70-controller-registration.ts';
import { GET_TELEMETRY_SUBSCRIPTIONS } from './messages/71-get-telemetry-subscriptions.ts';
import { PUSH_TELEMETRY } from './messages/72-push-telemetry.ts';
import { ASSIGN_REPLICAS_TO_DIRS } from './messages/73-assign-replicas-to-dirs.ts';
import { LIST_CONFIG_RESOURCES } from './messages/74-list-config-resources.ts';
import { DESCRIBE_TOPIC_PARTITIONS } from './messages/75-describe-topic-partitions.ts';
import { SHARE_GROUP_HEARTBEAT } from './messages/76-share-group-heartbeat.ts';
import { SHARE_GROUP_DESCRIBE } from './messages/77-share-group-describe.ts';
import { SHARE_FETCH } from './messages/78-share-fetch.ts';
import { SHARE_ACKNOWLEDGE } from './messages/79-share-acknowledge.ts';
import { ADD_RAFT_VOTER } from './messages/80-add-raft-voter.ts';
import { REMOVE_RAFT_VOTER } from './messages/81-remove-raft-voter.ts';
import { UPDATE_RAFT_VOTER } from './messages/82-update-raft-voter.ts';
import { INITIALIZE_SHARE_GROUP_STATE } from './messages/83-initialize-share-group-state.ts';
import { READ_SHARE_GROUP_STATE } from './messages/84-read-share-group-state.ts';
import { WRITE_SHARE_GROUP_STATE } from './messages/85-write-share-group-state.ts';
import { DELETE_SHARE_GROUP_STATE } from './messages/86-delete-share-group-state.ts';
import { READ_SHARE_GROUP_STATE_SUMMARY } from './messages/87-read-share-group-state-summary.ts';
import { STREAMS_GROUP_HEARTBEAT } from './messages/88-streams-group-heartbeat.ts';
import { STREAMS_GROUP_DESCRIBE } from './messages/89-streams-group-describe.ts';
import { DESCRIBE_SHARE_GROUP_OFFSETS } from './messages/90-describe-share-group-offsets.ts';
import { ALTER_SHARE_GROUP_OFFSETS } from './messages/91-alter-share-group-offsets.ts';
import { DELETE_SHARE_GROUP_OFFSETS } from './messages/92-delete-share-group-offsets.ts';
import { STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE } from './messages/93-streams-group-topology-description-update.ts';
import { UNREGISTER_CONTROLLER } from './messages/94-unregister-controller.ts';

/**
 * Every API that Apache Kafka defines, in the order of the API keys. This list loads all definitions, so code that
 * needs only some APIs imports their values instead.
 */
export const KAFKA_APIS: readonly Api[] = [
  PRODUCE,
  FETCH,
  LIST_OFFSETS,
  METADATA,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  FIND_COORDINATOR,
  JOIN_GROUP,
  HEARTBEAT,
  LEAVE_GROUP,
  SYNC_GROUP,
  DESCRIBE_GROUPS,
  LIST_GROUPS,
  SASL_HANDSHAKE,
  API_VERSIONS,
  CREATE_TOPICS,
  DELETE_TOPICS,
  DELETE_RECORDS,
  INIT_PRODUCER_ID,
  OFFSET_FOR_LEADER_EPOCH,
  ADD_PARTITIONS_TO_TXN,
  ADD_OFFSETS_TO_TXN,
  END_TXN,
  WRITE_TXN_MARKERS,
  TXN_OFFSET_COMMIT,
  DESCRIBE_ACLS,
  CREATE_ACLS,
  DELETE_ACLS,
  DESCRIBE_CONFIGS,
  ALTER_CONFIGS,
  ALTER_REPLICA_LOG_DIRS,
  DESCRIBE_LOG_DIRS,
  SASL_AUTHENTICATE,
  CREATE_PARTITIONS,
  CREATE_DELEGATION_TOKEN,
  RENEW_DELEGATION_TOKEN,
  EXPIRE_DELEGATION_TOKEN,
  DESCRIBE_DELEGATION_TOKEN,
  DELETE_GROUPS,
  ELECT_LEADERS,
  INCREMENTAL_ALTER_CONFIGS,
  ALTER_PARTITION_REASSIGNMENTS,
  LIST_PARTITION_REASSIGNMENTS,
  OFFSET_DELETE,
  DESCRIBE_CLIENT_QUOTAS,
  ALTER_CLIENT_QUOTAS,
  DESCRIBE_USER_SCRAM_CREDENTIALS,
  ALTER_USER_SCRAM_CREDENTIALS,
  VOTE,
  BEGIN_QUORUM_EPOCH,
  END_QUORUM_EPOCH,
  DESCRIBE_QUORUM,
  ALTER_PARTITION,
  UPDATE_FEATURES,
  ENVELOPE,
  FETCH_SNAPSHOT,
  DESCRIBE_CLUSTER,
  DESCRIBE_PRODUCERS,
  BROKER_REGISTRATION,
  BROKER_HEARTBEAT,
  UNREGISTER_BROKER,
  DESCRIBE_TRANSACTIONS,
  LIST_TRANSACTIONS,
  ALLOCATE_PRODUCER_IDS,
  CONSUMER_GROUP_HEARTBEAT,
  CONSUMER_GROUP_DESCRIBE,
  CONTROLLER_REGISTRATION,
  GET_TELEMETRY_SUBSCRIPTIONS,
  PUSH_TELEMETRY,
  ASSIGN_REPLICAS_TO_DIRS,
  LIST_CONFIG_RESOURCES,
  DESCRIBE_TOPIC_PARTITIONS,
  SHARE_GROUP_HEARTBEAT,
  SHARE_GROUP_DESCRIBE,
  SHARE_FETCH,
  SHARE_ACKNOWLEDGE,
  ADD_RAFT_VOTER,
  REMOVE_RAFT_VOTER,
  UPDATE_RAFT_VOTER,
  INITIALIZE_SHARE_GROUP_STATE,
  READ_SHARE_GROUP_STATE,
  WRITE_SHARE_GROUP_STATE,
  DELETE_SHARE_GROUP_STATE,
  READ_SHARE_GROUP_STATE_SUMMARY,
  STREAMS_GROUP_HEARTBEAT,
  STREAMS_GROUP_DESCRIBE,
  DESCRIBE_SHARE_GROUP_OFFSETS,
  ALTER_SHARE_GROUP_OFFSETS,
  DELETE_SHARE_GROUP_OFFSETS,
  STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE,
  UNREGISTER_CONTROLLER,
];
