import { hasReference } from '../../../common/config/properties/config-references.ts';
import {
  DRAIN_KEYS,
  KEPT_BY_LEGACY_ALTER,
  LISTENER_SET_KEYS,
  MIRROR_STATE_KEY,
  pausesRetention,
  RESTORE_MARK_KEY,
  RESTORED_FROM_KEY,
  RETENTION_PAUSED_KEY,
  TAKE_OVER_VALUE,
} from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import { MIRRORED_KEYS } from '../../../common/config/topic/mirrored-keys.ts';
import { isTieredTopic, logConfigOf, topicDefaultText } from '../../../common/config/topic/topic-config.ts';
import { TOPIC_KEYS, topicText } from '../../../common/config/keys/topic-keys.ts';
import {
  type ConfigResource,
  configResourceKey,
  ConfigResourceType,
} from '../../metadata/config-resource.ts';
import type { ConfigurationsImage } from '../../metadata/image/configurations-image.ts';
import { FeatureName, OWN_NODE_FEATURE } from '../../metadata/features.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { readOnlyText } from '../../metadata/mirrors.ts';
import { type MetadataRecord, metadataRecord } from '../../metadata/records/metadata-record.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { AlterConfigsRequest } from '../../../common/protocol/messages/33-alter-configs.ts';
import type { IncrementalAlterConfigsRequest } from '../../../common/protocol/messages/44-incremental-alter-configs.ts';
import {
  checkDelay,
  checkResource,
  keysOf,
  validateBrokerConfigs,
  validateConfigs,
} from './config-validation.ts';
import { atomicResult, attempt, type ControllerResult, errorFields } from '../controller-result.ts';
import type { TopicElectionConfigs } from '../partitions/partition-changes.ts';
import type { PolicyChecks } from '../policies.ts';
import { firstMinIsr, MIN_ISR } from './default-min-isr.ts';

/** In bytes. The string limit of the old record formats. */
const CONFIG_VALUE_MAX_BYTES = 32767;

export const ConfigOperation = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const;

export interface ConfigAlteration {
  readonly name: string;
  /** One of {@link ConfigOperation}. */
  readonly operation: number;
  readonly value: string | null;
  /** A removal that legacy AlterConfigs implies by omitting the key. As in Kafka, policies do not see it. */
  readonly implied?: boolean;
}

export interface ResourceResult {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

interface AlterOptions {
  /** The resource is a topic that is created by the same operation. */
  readonly isNewTopic?: boolean;
  /** A broker has received the request, and has checked the values for brokers against its own file. */
  readonly isForwarded?: boolean;
  /** The values come from the source of the topic's mirror. */
  readonly isOfMirror?: boolean;
}

/** Dynamic configurations: of topics, brokers, client metrics and groups. */
export class ConfigurationControlManager implements TopicElectionConfigs {
  private readonly staticConfig: KafkaConfig;
  private readonly nodeId: number;
  private readonly policies: Pick<PolicyChecks, 'checkAlterConfig'>;
  private cached:
    | { readonly image: ConfigurationsImage; readonly config: KafkaConfig; ofTopics: LogConfig | undefined }
    | undefined;

  constructor(staticConfig: KafkaConfig, policies: Pick<PolicyChecks, 'checkAlterConfig'>) {
    this.staticConfig = staticConfig;
    this.policies = policies;
    this.nodeId = staticConfig.nodeId;
  }

  /** This node's configuration with its dynamic values. */
  brokerConfig(image: MetadataImage): KafkaConfig {
    // Cached by identity: a new configurations image is created only when a value changes.
    if (this.cached?.image !== image.configs) {
      const config = this.staticConfig.withDynamic(
        image.configs.defaultBroker(),
        image.configs.broker(this.nodeId),
      );
      this.cached = { image: image.configs, config, ofTopics: undefined };
    }
    return this.cached.config;
  }

  /** The log configuration of topics without overrides. Every partition change reads it. */
  private defaultsOfTopics(image: MetadataImage): LogConfig {
    const config = this.brokerConfig(image);
    const cached = this.cached!;
    cached.ofTopics ??= logConfigOf(config, NO_VALUES);
    return cached.ofTopics;
  }

  minInsyncReplicas(image: MetadataImage, topic: string): number {
    const own = Number(topicText(image.configs.topic(topic), 'min.insync.replicas') ?? Number.NaN);
    return Number.isInteger(own) ? own : this.defaultsOfTopics(image).minInsyncReplicas;
  }

  uncleanLeaderElection(image: MetadataImage, topic: string): boolean {
    const own = topicText(image.configs.topic(topic), 'unclean.leader.election.enable');
    return own === undefined
      ? this.defaultsOfTopics(image).uncleanLeaderElection
      : own.toLowerCase() === 'true';
  }

  /**
   * Returns the records that apply the alterations to `resource`. An unchanged value gets no record, unless the
   * resource is a broker. Throws the errors of {@link checkResource} and {@link validateConfigs}, INVALID_REQUEST for
   * contradictory alterations, INVALID_CONFIG for a list operation on a non-list key, and POLICY_VIOLATION.
   */
  alter(
    image: MetadataImage,
    resource: ConfigResource,
    alterations: readonly ConfigAlteration[],
    { isNewTopic = false, isForwarded = false, isOfMirror = false }: AlterOptions = {},
  ): MetadataRecord[] {
    checkResource(image, resource, isNewTopic, this.nodeId);
    checkAlterations(alterations);
    const old = image.configs.values(resource.type, resource.name);
    const values = new Map(old);
    for (const alteration of alterations) {
      const value = this.newValue(image, resource, alteration, values);
      if (value === null) values.delete(alteration.name);
      else values.set(alteration.name, value);
    }
    const changed = new Set(alterations.map(alteration => alteration.name));
    if (resource.type === ConfigResourceType.BROKER) {
      if (resource.name === '' && old.has(RESTORED_FROM_KEY)) checkTakeOver(alterations, isForwarded);
      checkDrainMark(old, values);
      if (this.concernsOwnNode(image, resource.name)) {
        // AlterConfigs resends all values, even ones that Apache Kafka 3 stored. A reference may resolve differently
        // now.
        const isNew = (name: string) =>
          values.get(name) !== old.get(name) || hasReference(values.get(name) ?? '');
        this.validateBroker(image, resource.name, values, new Set([...changed].filter(isNew)), isForwarded);
      }
      this.checkMinInsyncReplicas(image, resource, values, changed);
    } else {
      validateConfigs(resource, values, this.brokerConfig(image), old);
      if (resource.type === ConfigResourceType.TOPIC) {
        checkDelay(image, resource.name, values);
        if (!isNewTopic || values.get(RESTORE_MARK_KEY)?.trim() === '')
          checkRestoreMark(alterations, old, values);
        checkRetentionPause(old, values);
        if (!isOfMirror) checkMirrored(changed, old, values);
      }
    }
    // As in Kafka, creating a topic without configs does not invoke the alter-config policy.
    if (alterations.length > 0 || !isNewTopic) {
      this.policies.checkAlterConfig(resource, askedOf(resource, alterations, values, old));
    }
    const records: MetadataRecord[] = [];
    for (const name of changed) {
      const value = values.get(name) ?? null;
      const isSame = value === (old.get(name) ?? null);
      // An unchanged broker value still gets a record: setting a keystore path again reloads the keystore.
      if (isSame && (value === null || resource.type !== ConfigResourceType.BROKER)) continue;
      records.push(
        metadataRecord('ConfigRecord', {
          resourceType: resource.type,
          resourceName: resource.name,
          name,
          value,
        }),
      );
    }
    return records;
  }

  /**
   * Whether a change for `brokerName` ('' for all brokers) affects an Odradek node. An Apache Kafka broker validates
   * its own changes before it forwards the request, and Kafka's controllers do not check them again.
   */
  private concernsOwnNode({ cluster }: MetadataImage, brokerName: string): boolean {
    if (this.isLocal(brokerName)) return true;
    const id = Number(brokerName);
    const targets =
      brokerName === '' ? cluster.brokers.values() : [cluster.broker(id) ?? cluster.controllers.get(id)];
    return [...targets].some(node => node?.supportedFeatures.has(OWN_NODE_FEATURE) === true);
  }

  /** Whether a change for `brokerName` is one for this node, or one for all brokers while this node is a broker. */
  private isLocal(brokerName: string): boolean {
    return brokerName === ''
      ? this.staticConfig.processRoles.has('broker')
      : Number(brokerName) === this.nodeId;
  }

  private validateBroker(
    { configs }: MetadataImage,
    brokerName: string,
    values: ReadonlyMap<string, string>,
    changed: ReadonlySet<string>,
    isForwarded: boolean,
  ): void {
    const { staticConfig, nodeId } = this;
    const isForAll = brokerName === '';
    const ofThis = configs.broker(isForAll ? nodeId : Number(brokerName));
    const isLocalBroker = this.isLocal(brokerName);
    // The listeners of another broker make sense only with its own file. That broker checks them.
    const configWith = (forAll: ReadonlyMap<string, string>, forThis: ReadonlyMap<string, string>) =>
      staticConfig.withDynamic(
        forAll,
        isLocalBroker ? forThis : new Map([...forThis].filter(([name]) => !LISTENER_SET_KEYS.includes(name))),
      );
    validateBrokerConfigs({
      brokerName,
      values,
      changed,
      before: configWith(configs.defaultBroker(), ofThis),
      after: isForAll ? configWith(values, ofThis) : configWith(configs.defaultBroker(), values),
      isLocalBroker,
      isForwarded,
    });
    if (!isLocalBroker && !isForwarded) checkNothingCordoned(brokerName, ofThis, values);
  }

  incrementalAlterConfigs(
    image: MetadataImage,
    request: IncrementalAlterConfigsRequest,
    isForwarded = false,
  ): ControllerResult<ResourceResult[]> {
    return this.alterAll(image, request, isForwarded, resource =>
      resource.configs.map(({ name, configOperation: operation, value }) => {
        const isOfCluster =
          resource.resourceType === ConfigResourceType.BROKER && resource.resourceName === '';
        const needsValue = image.features.level(FeatureName.ELIGIBLE_LEADER_REPLICAS_VERSION) > 0;
        // The cluster must have a value. Apache Kafka refuses this deletion, which here brings the default back.
        return name === MIN_ISR && operation === ConfigOperation.DELETE && isOfCluster && needsValue
          ? { name, operation: ConfigOperation.SET, value: firstMinIsr(this.staticConfig) }
          : { name, operation, value };
      }),
    );
  }

  /** Legacy AlterConfigs: keys that the request omits are removed, except {@link KEPT_BY_LEGACY_ALTER}. */
  legacyAlterConfigs(
    image: MetadataImage,
    request: AlterConfigsRequest,
    isForwarded = false,
  ): ControllerResult<ResourceResult[]> {
    return this.alterAll(image, request, isForwarded, resource => {
      const named = new Set(resource.configs.map(config => config.name));
      const sets = resource.configs.map(({ name, value }) => ({
        name,
        operation: ConfigOperation.SET,
        value,
      }));
      const present = image.configs.values(resource.resourceType, resource.resourceName).keys();
      const deletes = [...present]
        .filter(name => !named.has(name) && !KEPT_BY_LEGACY_ALTER.has(name))
        .map(name => ({ name, operation: ConfigOperation.DELETE, value: null, implied: true }));
      return [...sets, ...deletes];
    });
  }

  /** Each resource succeeds or fails by itself. */
  private alterAll<R extends { readonly resourceType: number; readonly resourceName: string }>(
    image: MetadataImage,
    { validateOnly, resources }: { readonly validateOnly: boolean; readonly resources: readonly R[] },
    isForwarded: boolean,
    alterationsOf: (resource: R) => ConfigAlteration[],
  ): ControllerResult<ResourceResult[]> {
    const byKey = Map.groupBy(resources, each => configResourceKey(each.resourceType, each.resourceName));
    const records: MetadataRecord[] = [];
    const results = resources.map(resource => {
      const { resourceType, resourceName } = resource;
      const outcome = attempt(() => {
        if (byKey.get(configResourceKey(resourceType, resourceName))!.length > 1) {
          throw new KafkaError(Errors.INVALID_REQUEST, 'a resource may be in a request only once');
        }
        const altered = { type: resourceType, name: resourceName };
        records.push(...this.alter(image, altered, alterationsOf(resource), { isForwarded }));
      });
      return { resourceType, resourceName, ...errorFields(outcome) };
    });
    return atomicResult(validateOnly ? [] : records, results);
  }

  private newValue(
    image: MetadataImage,
    resource: ConfigResource,
    alteration: ConfigAlteration,
    values: ReadonlyMap<string, string>,
  ): string | null {
    const { name, operation, value } = alteration;
    if (operation === ConfigOperation.DELETE) return null;
    if (value === null) {
      throw new KafkaError(Errors.INVALID_REQUEST, `${name} cannot be set to null: delete it instead`);
    }
    let next = value;
    if (operation === ConfigOperation.APPEND || operation === ConfigOperation.SUBTRACT) {
      const definition = keysOf(resource.type)?.get(name);
      if (definition?.type !== 'LIST') {
        throw new KafkaError(Errors.INVALID_CONFIG, `${name} is not a list: set it as a whole`);
      }
      const present = elements(values.get(name) ?? this.defaultText(image, resource, name));
      const given = elements(value);
      next =
        operation === ConfigOperation.APPEND
          ? [...present, ...given.filter(each => !present.includes(each))].join(',')
          : present.filter(each => !given.includes(each)).join(',');
    }
    if (Buffer.byteLength(next) > CONFIG_VALUE_MAX_BYTES) {
      throw new KafkaError(
        Errors.INVALID_CONFIG,
        `the value of ${name} is longer than ${CONFIG_VALUE_MAX_BYTES} bytes`,
      );
    }
    return next;
  }

  /** The value that a list has before it is first set. */
  private defaultText(image: MetadataImage, resource: ConfigResource, name: string): string | null {
    if (resource.type === ConfigResourceType.TOPIC) {
      const key = TOPIC_KEYS.get(name);
      return key === undefined ? null : topicDefaultText(this.brokerConfig(image), key);
    }
    if (resource.type === ConfigResourceType.BROKER) return this.staticConfig.unchecked.text(name);
    return keysOf(resource.type)?.get(name)?.defaultText ?? null;
  }

  /** With eligible leader replicas the controller must know min.insync.replicas, the same for all brokers. */
  private checkMinInsyncReplicas(
    image: MetadataImage,
    resource: ConfigResource,
    values: ReadonlyMap<string, string>,
    changed: ReadonlySet<string>,
  ): void {
    if (resource.type !== ConfigResourceType.BROKER || !changed.has('min.insync.replicas')) return;
    if (image.features.level(FeatureName.ELIGIBLE_LEADER_REPLICAS_VERSION) === 0) return;
    const invalid = (text: string): KafkaError => new KafkaError(Errors.INVALID_CONFIG, text);
    if (resource.name !== '') {
      throw invalid(
        'min.insync.replicas is the same for all brokers while eligible leader replicas are in use',
      );
    }
    if (!values.has('min.insync.replicas')) {
      throw invalid('min.insync.replicas of the cluster must stay while eligible leader replicas are in use');
    }
  }
}

const NO_VALUES: ReadonlyMap<string, string> = new Map();

/** The configs passed to the policy, as in Kafka: the changed keys, and for a broker all keys in the request. */
function askedOf(
  resource: ConfigResource,
  alterations: readonly ConfigAlteration[],
  values: ReadonlyMap<string, string>,
  old: ReadonlyMap<string, string>,
): Map<string, string | null> {
  const asked = new Map<string, string | null>();
  for (const { name, implied } of alterations) {
    if (implied === true) continue;
    const value = values.get(name) ?? null;
    const changes = value !== (old.get(name) ?? null);
    if (changes || resource.type === ConfigResourceType.BROKER) asked.set(name, value);
  }
  return asked;
}

/**
 * Throws INVALID_CONFIG if `values` cordon a further directory of another broker: only that broker knows its
 * directories. Any node takes a request that frees directories, so that it works while the broker is down.
 */
function checkNothingCordoned(
  brokerName: string,
  old: ReadonlyMap<string, string>,
  values: ReadonlyMap<string, string>,
): void {
  const key = 'cordoned.log.dirs';
  if (brokerName === '') return;
  const cordoned = elements(old.get(key) ?? null);
  if (elements(values.get(key) ?? null).every(directory => cordoned.includes(directory))) return;
  const text = `${key}: only broker ${brokerName} knows its log directories: send the request to that broker`;
  throw new KafkaError(Errors.INVALID_CONFIG, text);
}

/** Whether an alteration is the last step of a take-over. */
export function isTakeOver({ name, value }: Pick<ConfigAlteration, 'name' | 'value'>): boolean {
  return name === RESTORED_FROM_KEY && value === TAKE_OVER_VALUE;
}

/** Only a take-over ends the read-only state. The broker that forwards it has found the cluster's claim in the store. */
function checkTakeOver(alterations: readonly ConfigAlteration[], isForwarded: boolean): void {
  const alteration = alterations.find(({ name }) => name === RESTORED_FROM_KEY);
  if (alteration?.operation !== ConfigOperation.DELETE || (isForwarded && isTakeOver(alteration))) return;
  throw new KafkaError(
    Errors.INVALID_CONFIG,
    `${RESTORED_FROM_KEY} keeps this restored cluster from deleting records of the original. Only 'odradek cluster ` +
      "take-over', with the configuration file of a broker that has the store, removes it",
  );
}

/** Only the stop rule grants a drain. */
function checkDrainMark(old: ReadonlyMap<string, string>, values: ReadonlyMap<string, string>): void {
  const name = DRAIN_KEYS.find(each => values.has(each) && values.get(each) !== old.get(each));
  if (name === undefined) return;
  throw new KafkaError(
    Errors.INVALID_CONFIG,
    `only 'odradek node drain' sets ${name}, and 'odradek node undrain' removes it`,
  );
}

function checkAlterations(alterations: readonly ConfigAlteration[]): void {
  const seen = new Set<string>();
  for (const { name, operation } of alterations) {
    if (seen.has(name)) throw new KafkaError(Errors.INVALID_REQUEST, `${name} is in the request twice`);
    seen.add(name);
    if (operation < ConfigOperation.SET || operation > ConfigOperation.SUBTRACT) {
      throw new KafkaError(Errors.INVALID_REQUEST, `there is no configuration operation ${operation}`);
    }
  }
}

function elements(text: string | null): string[] {
  return text === null
    ? []
    : text
        .split(',')
        .map(each => each.trim())
        .filter(each => each !== '');
}

/** Maps each key that `records` change to the affected topics. '' means all topics: a broker default has changed. */
export function changedConfigs(records: readonly MetadataRecord[]): ReadonlyMap<string, ReadonlySet<string>> {
  const changed = new Map<string, Set<string>>();
  for (const record of records) {
    if (record.type !== 'ConfigRecord') continue;
    const { resourceType, resourceName, name } = record.data;
    let topics = changed.get(name);
    if (topics === undefined) {
      topics = new Set();
      changed.set(name, topics);
    }
    topics.add(resourceType === ConfigResourceType.TOPIC ? resourceName : '');
  }
  return changed;
}

/** A topic gets the mark when it is created, and loses it only to the restore that has set it. */
function checkRestoreMark(
  alterations: readonly ConfigAlteration[],
  old: ReadonlyMap<string, string>,
  values: ReadonlyMap<string, string>,
): void {
  const mark = old.get(RESTORE_MARK_KEY);
  if (values.get(RESTORE_MARK_KEY) === mark) return;
  if (alterations.some(({ name, value }) => name === RESTORE_MARK_KEY && value === mark)) return;
  throw new KafkaError(
    Errors.INVALID_CONFIG,
    `only 'odradek topic restore' changes ${RESTORE_MARK_KEY}, which keeps clients away from an incomplete topic. To ` +
      'finish a restore, run that command again. To give it up, delete the topic',
  );
}

/** A copy keeps its records, and the mirror would silently undo a change to a key that follows the source. */
function checkMirrored(
  named: ReadonlySet<string>,
  old: ReadonlyMap<string, string>,
  values: ReadonlyMap<string, string>,
): void {
  const state = old.get(MIRROR_STATE_KEY);
  if (values.get(MIRROR_STATE_KEY) !== state)
    throw new KafkaError(Errors.INVALID_CONFIG, `only 'odradek mirror' changes ${MIRROR_STATE_KEY}`);
  if (state === undefined) return;
  if (isTieredTopic(old) && !isTieredTopic(values)) {
    throw new KafkaError(
      Errors.POLICY_VIOLATION,
      "without its tier, this copy would lack records that its source has. Change the mirror's --config with " +
        "'odradek mirror create --update', and run 'odradek mirror recopy'",
    );
  }
  const key = [...named].find(name => MIRRORED_KEYS.has(name) && values.get(name) !== old.get(name));
  if (key !== undefined) throw new KafkaError(Errors.POLICY_VIOLATION, `${key}: ${readOnlyText(state)}`);
}

function checkRetentionPause(old: ReadonlyMap<string, string>, values: ReadonlyMap<string, string>): void {
  const [was, is] = [old, values].map(each => pausesRetention(each.get(RETENTION_PAUSED_KEY)));
  if (was || !is || old.has(RESTORE_MARK_KEY)) return;
  throw new KafkaError(
    Errors.INVALID_CONFIG,
    `only 'odradek topic restore' sets ${RETENTION_PAUSED_KEY} on a topic. To keep records longer, raise retention.ms`,
  );
}
