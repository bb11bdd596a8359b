import { ownCopy } from '../../../common/base/bytes/own-copy.ts';
import { unreachable } from '../../../common/base/assert.ts';
import type { AccessControlEntry } from './acls-image.ts';
import { ClientQuotasDelta } from './client-quotas-delta.ts';
import { ClusterDelta } from './cluster-delta.ts';
import { ConfigResourceType } from '../config-resource.ts';
import { ConfigurationsDelta } from './configurations-delta.ts';
import { type DelegationToken, DelegationTokenImage } from './delegation-token-image.ts';
import { FeaturesImage } from './features-image.ts';
import { MetadataImage, type MetadataProvenance } from './metadata-image.ts';
import type { MetadataRecord, MetadataRecordData } from '../records/metadata-record.ts';
import { ProducerIdsImage } from './producer-ids-image.ts';
import { type ScramCredential, ScramImage, scramKey } from './scram-image.ts';
import { TableDelta } from './table-delta.ts';
import { TopicsDelta } from './topics-delta.ts';
import { tableGrowthOf } from './row-bytes.ts';

/**
 * Changes on top of an image: records are replayed into it, {@link apply} makes the next image. A part is undefined
 * until it changes, so a publisher can skip unchanged parts.
 */
export class MetadataDelta {
  /** The base image of the changes. */
  readonly image: MetadataImage;
  /** Levels by name, 0 for a feature that is no longer in use. */
  features: TableDelta<string, number> | undefined;
  cluster: ClusterDelta | undefined;
  topics: TopicsDelta | undefined;
  configs: ConfigurationsDelta | undefined;
  clientQuotas: ClientQuotasDelta | undefined;
  producerIds: ProducerIdsImage | undefined;
  acls: TableDelta<string, AccessControlEntry> | undefined;
  scram: TableDelta<string, ScramCredential> | undefined;
  delegationTokens: TableDelta<string, DelegationToken> | undefined;

  constructor(image: MetadataImage) {
    this.image = image;
  }

  /**
   * Applies one record. Throws `MalformedError` if it does not fit the current state. The caller handles Begin, End and
   * AbortTransactionRecord, which decide which records are replayed.
   */
  replay(record: MetadataRecord): void {
    switch (record.type) {
      case 'TopicRecord':
        this.getOrCreateTopics().replayTopic(record.data);
        break;
      case 'PartitionRecord':
        this.getOrCreateTopics().replayPartition(record.data);
        break;
      case 'PartitionChangeRecord':
        this.getOrCreateTopics().replayPartitionChange(record.data);
        break;
      case 'RemoveTopicRecord':
        this.replayRemoveTopic(record.data);
        break;
      case 'ClearElrRecord':
        this.getOrCreateTopics().replayClearElr(record.data);
        break;
      case 'ConfigRecord':
        this.getOrCreateConfigs().replay(record.data);
        break;
      case 'FeatureLevelRecord':
        this.replayFeatureLevel(record.data);
        break;
      case 'ProducerIdsRecord':
        this.producerIds = new ProducerIdsImage(record.data.nextProducerId);
        break;
      case 'RegisterBrokerRecord':
        this.getOrCreateCluster().replayRegisterBroker(record.data);
        break;
      case 'UnregisterBrokerRecord':
        this.getOrCreateCluster().replayUnregisterBroker(record.data);
        break;
      case 'FenceBrokerRecord':
        this.getOrCreateCluster().replayFence(record.data.id, record.data.epoch, true);
        break;
      case 'UnfenceBrokerRecord':
        this.getOrCreateCluster().replayFence(record.data.id, record.data.epoch, false);
        break;
      case 'BrokerRegistrationChangeRecord':
        this.getOrCreateCluster().replayRegistrationChange(record.data);
        break;
      case 'RegisterControllerRecord':
        this.getOrCreateCluster().replayRegisterController(record.data);
        break;
      case 'UnregisterControllerRecord':
        this.getOrCreateCluster().replayUnregisterController(record.data);
        break;
      case 'ClientQuotaRecord':
        this.getOrCreateQuotas().replay(record.data);
        break;
      case 'AccessControlEntryRecord':
        this.getOrCreateAcls().set(record.data.id, record.data);
        break;
      case 'RemoveAccessControlEntryRecord':
        this.getOrCreateAcls().delete(record.data.id);
        break;
      case 'UserScramCredentialRecord':
        this.replayScram(record.data);
        break;
      case 'RemoveUserScramCredentialRecord':
        this.getOrCreateScram().delete(scramKey(record.data.mechanism, record.data.name));
        break;
      case 'DelegationTokenRecord':
        this.getOrCreateTokens().set(record.data.tokenId, record.data);
        break;
      case 'RemoveDelegationTokenRecord':
        this.getOrCreateTokens().delete(record.data.tokenId);
        break;
      // Leftover ZooKeeper migration records and no-ops do not change the image.
      case 'ZkMigrationStateRecord':
      case 'NoOpRecord':
      case 'BeginTransactionRecord':
      case 'EndTransactionRecord':
      case 'AbortTransactionRecord':
        return;
      default:
        unreachable(record);
    }
  }

  /** Call after replaying a snapshot on top of an older image: removes everything that it did not contain. */
  finishSnapshot(): void {
    const { image } = this;
    this.features ??= new TableDelta(image.features.finalizedVersions);
    this.features.finishSnapshot();
    this.getOrCreateCluster().finishSnapshot();
    this.getOrCreateTopics().finishSnapshot();
    this.getOrCreateConfigs().finishSnapshot();
    this.getOrCreateQuotas().finishSnapshot();
    this.producerIds ??= ProducerIdsImage.EMPTY;
    this.getOrCreateAcls().finishSnapshot();
    this.getOrCreateScram().finishSnapshot();
    this.getOrCreateTokens().finishSnapshot();
  }

  /** The image with the changes. */
  apply(provenance: MetadataProvenance): MetadataImage {
    const { image } = this;
    const parts = {
      features: this.features ? new FeaturesImage(this.features.apply()) : image.features,
      cluster: this.cluster?.apply() ?? image.cluster,
      topics: this.topics?.apply() ?? image.topics,
      configs: this.configs?.apply() ?? image.configs,
      clientQuotas: this.clientQuotas?.apply() ?? image.clientQuotas,
      producerIds: this.producerIds ?? image.producerIds,
      acls: this.acls ? image.acls.apply(this.acls) : image.acls,
      scram: this.scram ? new ScramImage(this.scram.apply()) : image.scram,
      delegationTokens: this.delegationTokens
        ? new DelegationTokenImage(this.delegationTokens.apply())
        : image.delegationTokens,
    };
    const rowBytes =
      image.rowBytes +
      tableGrowthOf(this.configs, image.configs.resources, parts.configs.resources) +
      tableGrowthOf(this.clientQuotas, image.clientQuotas.entities, parts.clientQuotas.entities) +
      tableGrowthOf(this.acls, image.acls.acls, parts.acls.acls) +
      tableGrowthOf(this.scram, image.scram.credentials, parts.scram.credentials) +
      tableGrowthOf(this.delegationTokens, image.delegationTokens.tokens, parts.delegationTokens.tokens);
    return new MetadataImage(provenance, parts, rowBytes);
  }

  getOrCreateTopics(): TopicsDelta {
    return (this.topics ??= new TopicsDelta(this.image.topics));
  }

  private getOrCreateCluster(): ClusterDelta {
    return (this.cluster ??= new ClusterDelta(this.image.cluster));
  }

  private getOrCreateConfigs(): ConfigurationsDelta {
    return (this.configs ??= new ConfigurationsDelta(this.image.configs));
  }

  private getOrCreateQuotas(): ClientQuotasDelta {
    return (this.clientQuotas ??= new ClientQuotasDelta(this.image.clientQuotas));
  }

  private getOrCreateAcls(): TableDelta<string, AccessControlEntry> {
    return (this.acls ??= new TableDelta<string, AccessControlEntry>(this.image.acls.acls));
  }

  private getOrCreateScram(): TableDelta<string, ScramCredential> {
    return (this.scram ??= new TableDelta(this.image.scram.credentials));
  }

  private getOrCreateTokens(): TableDelta<string, DelegationToken> {
    return (this.delegationTokens ??= new TableDelta(this.image.delegationTokens.tokens));
  }

  private replayRemoveTopic(data: MetadataRecordData<'RemoveTopicRecord'>): void {
    const topics = this.getOrCreateTopics();
    const name = topics.topic(data.topicId)?.name;
    topics.replayRemoveTopic(data);
    if (name !== undefined) this.getOrCreateConfigs().removeResource(ConfigResourceType.TOPIC, name);
  }

  private replayFeatureLevel({ name, featureLevel }: MetadataRecordData<'FeatureLevelRecord'>): void {
    this.features ??= new TableDelta(this.image.features.finalizedVersions);
    if (featureLevel === 0) this.features.delete(name);
    else this.features.set(name, featureLevel);
  }

  private replayScram(data: MetadataRecordData<'UserScramCredentialRecord'>): void {
    // The bytes are views of the log's buffer, which an image must not keep alive.
    this.getOrCreateScram().set(scramKey(data.mechanism, data.name), {
      ...data,
      salt: ownCopy(data.salt),
      storedKey: ownCopy(data.storedKey),
      serverKey: ownCopy(data.serverKey),
    });
  }
}
