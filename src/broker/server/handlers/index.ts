import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { ControllerServices } from '../services/controller-services.ts';
import { forKnownClients } from './delegation-token-logins.ts';
import { forwarded } from './handler.ts';
import type { Handler } from '../network/served-api.ts';
import { HandlerTable } from '../network/handler-table.ts';
import { refusedApis } from './refused-apis.ts';
import { produceHandler } from './00-produce.ts';
import { fetchHandler } from './01-fetch.ts';
import { fetchMetadataLog } from './01-fetch-metadata-log.ts';
import { listOffsetsHandler } from './02-list-offsets.ts';
import { metadata } from './03-metadata.ts';
import { offsetCommit } from './08-offset-commit.ts';
import { offsetFetch } from './09-offset-fetch.ts';
import { findCoordinator } from './10-find-coordinator.ts';
import { joinGroup } from './11-join-group.ts';
import { heartbeat } from './12-heartbeat.ts';
import { leaveGroup } from './13-leave-group.ts';
import { syncGroup } from './14-sync-group.ts';
import { describeGroups } from './15-describe-groups.ts';
import { listGroups } from './16-list-groups.ts';
import { saslHandshake } from './17-sasl-handshake.ts';
import { apiVersions } from './18-api-versions.ts';
import { createTopics } from './19-create-topics.ts';
import { deleteTopics } from './20-delete-topics.ts';
import { deleteRecords } from './21-delete-records.ts';
import { initProducerIdHandler } from './22-init-producer-id.ts';
import { offsetForLeaderEpochHandler } from './23-offset-for-leader-epoch.ts';
import { addPartitionsToTxn } from './24-add-partitions-to-txn.ts';
import { addOffsetsToTxn } from './25-add-offsets-to-txn.ts';
import { endTxn } from './26-end-txn.ts';
import { writeTxnMarkers } from './27-write-txn-markers.ts';
import { txnOffsetCommit } from './28-txn-offset-commit.ts';
import { describeAcls } from './29-describe-acls.ts';
import { createAcls } from './30-create-acls.ts';
import { deleteAcls } from './31-delete-acls.ts';
import { describeConfigs } from './32-describe-configs.ts';
import { alterConfigs } from './33-alter-configs.ts';
import { alterReplicaLogDirs } from './34-alter-replica-log-dirs.ts';
import { describeLogDirs } from './35-describe-log-dirs.ts';
import { saslAuthenticate } from './36-sasl-authenticate.ts';
import { createPartitions } from './37-create-partitions.ts';
import { createDelegationToken } from './38-create-delegation-token.ts';
import { renewDelegationToken } from './39-renew-delegation-token.ts';
import { expireDelegationToken } from './40-expire-delegation-token.ts';
import { describeDelegationToken } from './41-describe-delegation-token.ts';
import { deleteGroups } from './42-delete-groups.ts';
import { electLeaders } from './43-elect-leaders.ts';
import { incrementalAlterConfigs, incrementalAlterConfigsOfBroker } from './44-incremental-alter-configs.ts';
import { alterPartitionReassignments } from './45-alter-partition-reassignments.ts';
import { listPartitionReassignments } from './46-list-partition-reassignments.ts';
import { offsetDelete } from './47-offset-delete.ts';
import { describeClientQuotas } from './48-describe-client-quotas.ts';
import { alterClientQuotas } from './49-alter-client-quotas.ts';
import { describeUserScramCredentials } from './50-describe-user-scram-credentials.ts';
import { alterUserScramCredentials } from './51-alter-user-scram-credentials.ts';
import { vote } from './52-vote.ts';
import { beginQuorumEpoch } from './53-begin-quorum-epoch.ts';
import { endQuorumEpoch } from './54-end-quorum-epoch.ts';
import { describeQuorum } from './55-describe-quorum.ts';
import { alterPartition } from './56-alter-partition.ts';
import { updateFeatures } from './57-update-features.ts';
import { envelopeHandler } from './58-envelope.ts';
import { fetchSnapshot } from './59-fetch-snapshot.ts';
import { describeCluster } from './60-describe-cluster.ts';
import { describeProducers } from './61-describe-producers.ts';
import { brokerRegistration } from './62-broker-registration.ts';
import { brokerHeartbeat } from './63-broker-heartbeat.ts';
import { unregisterBroker } from './64-unregister-broker.ts';
import { describeTransactions } from './65-describe-transactions.ts';
import { listTransactions } from './66-list-transactions.ts';
import { allocateProducerIds } from './67-allocate-producer-ids.ts';
import { consumerGroupHeartbeat } from './68-consumer-group-heartbeat.ts';
import { consumerGroupDescribe } from './69-consumer-group-describe.ts';
import { controllerRegistration } from './70-controller-registration.ts';
import { getTelemetrySubscriptions } from './71-get-telemetry-subscriptions.ts';
import { pushTelemetry } from './72-push-telemetry.ts';
import { assignReplicasToDirs } from './73-assign-replicas-to-dirs.ts';
import { listConfigResources } from './74-list-config-resources.ts';
import { describeTopicPartitions } from './75-describe-topic-partitions.ts';
import { shareGroupHeartbeat } from './76-share-group-heartbeat.ts';
import { shareGroupDescribe } from './77-share-group-describe.ts';
import { shareFetch } from './78-share-fetch.ts';
import { shareAcknowledge } from './79-share-acknowledge.ts';
import { addRaftVoter } from './80-add-raft-voter.ts';
import { removeRaftVoter } from './81-remove-raft-voter.ts';
import { updateRaftVoter } from './82-update-raft-voter.ts';
import { initializeShareGroupState } from './83-initialize-share-group-state.ts';
import { readShareGroupState } from './84-read-share-group-state.ts';
import { writeShareGroupState } from './85-write-share-group-state.ts';
import { deleteShareGroupState } from './86-delete-share-group-state.ts';
import { readShareGroupStateSummary } from './87-read-share-group-state-summary.ts';
import { describeShareGroupOffsets } from './90-describe-share-group-offsets.ts';
import { alterShareGroupOffsets } from './91-alter-share-group-offsets.ts';
import { deleteShareGroupOffsets } from './92-delete-share-group-offsets.ts';
import { streamsGroupHeartbeat } from './88-streams-group-heartbeat.ts';
import { streamsGroupDescribe } from './89-streams-group-describe.ts';
import { streamsGroupTopologyDescriptionUpdate } from './93-streams-group-topology-description-update.ts';
import { unregisterController } from './94-unregister-controller.ts';
import { describeCauses } from './30000-describe-causes.ts';
import { describeTier } from './30001-describe-tier.ts';
import { describeHealing, describeHealingOfController } from './30002-describe-healing.ts';
import { removeKeptFiles } from './30004-remove-kept-files.ts';
import { describeHealth, describeHealthOfController } from './30005-describe-health.ts';
import { readReplica } from './30006-read-replica.ts';
import { alterMirror } from './30007-alter-mirror.ts';
import { describeMirrors } from './30008-describe-mirrors.ts';
import { checkMirror } from './30009-check-mirror.ts';
import { updateMirror } from './30010-update-mirror.ts';
import { commitMirrorOffsets } from './30011-commit-mirror-offsets.ts';
import { drainNodes } from './30012-drain-nodes.ts';
import { claimVoter } from './30013-claim-voter.ts';
import { findKey } from './30014-find-key.ts';
import { describeTraffic } from './30015-describe-traffic.ts';
import { describeTopicUsage } from './30016-describe-topic-usage.ts';
import { restorePartition } from './30003-restore-partition.ts';

/** APIs that the active controller serves. Clients may send them to any broker, which forwards them unchanged. */
const forwardable: readonly Handler<ControllerServices>[] = [
  createTopics,
  deleteTopics,
  createAcls,
  deleteAcls,
  alterConfigs,
  createPartitions,
  electLeaders,
  alterPartitionReassignments,
  listPartitionReassignments,
  alterClientQuotas,
  alterUserScramCredentials,
  describeQuorum,
  updateFeatures,
  unregisterBroker,
  addRaftVoter,
  removeRaftVoter,
  unregisterController,
];

/** APIs that are forwarded in the same way, but only for clients that have authenticated. */
const ofTokens: readonly Handler<ControllerServices>[] = [
  createDelegationToken,
  renewDelegationToken,
  expireDelegationToken,
];

/** The APIs that work on broker listeners. An API is advertised by being in this list. */
const servedByBrokers: readonly Handler<BrokerServices>[] = [
  produceHandler,
  fetchHandler,
  listOffsetsHandler,
  metadata,
  offsetCommit,
  offsetFetch,
  findCoordinator,
  joinGroup,
  heartbeat,
  leaveGroup,
  syncGroup,
  describeGroups,
  listGroups,
  saslHandshake,
  apiVersions,
  deleteRecords,
  initProducerIdHandler,
  offsetForLeaderEpochHandler,
  addPartitionsToTxn,
  addOffsetsToTxn,
  endTxn,
  writeTxnMarkers,
  txnOffsetCommit,
  describeAcls,
  describeConfigs,
  alterReplicaLogDirs,
  describeLogDirs,
  saslAuthenticate,
  describeDelegationToken,
  deleteGroups,
  offsetDelete,
  describeClientQuotas,
  describeUserScramCredentials,
  describeCluster,
  describeProducers,
  describeTransactions,
  listTransactions,
  consumerGroupHeartbeat,
  consumerGroupDescribe,
  getTelemetrySubscriptions,
  pushTelemetry,
  streamsGroupHeartbeat,
  streamsGroupDescribe,
  streamsGroupTopologyDescriptionUpdate,
  listConfigResources,
  describeTopicPartitions,
  shareFetch,
  shareAcknowledge,
  initializeShareGroupState,
  readShareGroupState,
  writeShareGroupState,
  deleteShareGroupState,
  readShareGroupStateSummary,
  shareGroupHeartbeat,
  shareGroupDescribe,
  describeShareGroupOffsets,
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
  incrementalAlterConfigsOfBroker,
  ...forwardable.map(forwarded),
  ...ofTokens.map(forwarded).map(forKnownClients),
];

/** All APIs of broker listeners, including the refused APIs. */
export const brokerHandlers: readonly Handler<BrokerServices>[] = [
  ...servedByBrokers,
  ...refusedApis('broker', servedByBrokers),
];

/** The APIs of broker listeners that Apache Kafka does not have. Only our own clients are told of them. */
export const ownHandlers: readonly Handler<BrokerServices>[] = [
  describeCauses,
  describeTier,
  describeHealing,
  restorePartition,
  removeKeptFiles,
  describeHealth,
  readReplica,
  findKey,
  describeTraffic,
  describeTopicUsage,
  forwarded(alterMirror),
  describeMirrors,
  checkMirror,
  commitMirrorOffsets,
  forwarded(drainNodes),
];

/** Likewise for controller listeners. */
export const ownControllerHandlers: readonly Handler<ControllerServices>[] = [
  describeHealingOfController,
  describeHealthOfController,
  alterMirror,
  updateMirror,
  drainNodes,
  claimVoter,
];

/** The APIs that work on controller listeners, except Envelope. */
const servedByControllers: readonly Handler<ControllerServices>[] = [
  fetchMetadataLog,
  saslHandshake,
  apiVersions,
  describeAcls,
  describeConfigs,
  saslAuthenticate,
  describeDelegationToken,
  vote,
  beginQuorumEpoch,
  endQuorumEpoch,
  alterPartition,
  fetchSnapshot,
  describeCluster,
  brokerRegistration,
  brokerHeartbeat,
  allocateProducerIds,
  controllerRegistration,
  assignReplicasToDirs,
  updateRaftVoter,
  incrementalAlterConfigs,
  ...forwardable,
  ...ofTokens.map(forKnownClients),
];
const refusedByControllers = refusedApis('controller', [
  ...servedByControllers,
  { apiKey: ApiKeys.ENVELOPE },
]);

/** All APIs of controller listeners. Brokers of Apache Kafka also forward the APIs that are refused here. */
export const controllerHandlers: readonly Handler<ControllerServices>[] = [
  ...servedByControllers,
  envelopeHandler(
    new HandlerTable([
      incrementalAlterConfigs,
      alterMirror,
      drainNodes,
      ...forwardable,
      ...ofTokens,
      ...refusedByControllers,
    ]),
  ),
  ...refusedByControllers,
];
