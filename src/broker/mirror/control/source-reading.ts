import { type Uuid, ZERO_UUID } from '../../../common/base/uuid.ts';
import { TOPIC_KEYS } from '../../../common/config/keys/topic-keys.ts';
import { MIRRORED_KEYS } from '../../../common/config/topic/mirrored-keys.ts';
import { topicDefaultText } from '../../../common/config/topic/topic-config.ts';
import { Errors, invalidRequest, KafkaError } from '../../../common/protocol/errors.ts';
import type { UpdateMirrorRequest } from '../../../common/protocol/messages/30010-update-mirror.ts';
import type { MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import { PRODUCER_MASK_MAX } from '../../../common/record/foreign-producer.ts';
import type { Random } from '../../../common/runtime/runtime.ts';
import { ConfigOperation } from '../../controller/configs/configuration-control-manager.ts';
import { attempt } from '../../controller/controller-result.ts';
import type { ControlManagers } from '../../controller/quorum-controller.ts';
import { NO_PARTITION_CHANGE_QUOTA } from '../../controller/topics/partition-change-quota.ts';
import { MAX_PARTITIONS_PER_REQUEST } from '../../controller/topics/topic-control-manager.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import {
  copyRecord,
  isPromoting,
  latestCheckpointOf,
  type Mirror,
  mirrorRecord,
} from '../../metadata/mirrors.ts';
import type { MetadataRecord } from '../../metadata/records/metadata-record.ts';
import { note } from '../shared/notes.ts';
import { AclChanges } from './acl-changes.ts';

type WantedCopy = UpdateMirrorRequest['topics'][number];

export interface ReadingResult {
  readonly records: readonly MetadataRecord[];
  /** The topics and ACLs that were refused. */
  readonly notes: MirrorNote[];
  /** Set if the ACLs need further steps, which come before the rest of the request. */
  readonly aclsLeft?: number;
}

/** The topic with this id, if it is a copy of the mirror. */
export function copyWithId(image: MetadataImage, mirror: Mirror, topicId: Uuid) {
  const topic = image.topics.topicById(topicId);
  const copy = topic && mirror.copies.get(topic.name);
  return copy && { name: topic.name, partitionCount: topic.partitions.length, copy };
}

/** Lets topics, settings and ACLs follow what the coordinator of a mirror has read at the source. */
export class SourceReading {
  private readonly image: MetadataImage;
  private readonly managers: ControlManagers;
  private readonly request: UpdateMirrorRequest;
  private readonly mirror: Mirror;
  private readonly records: MetadataRecord[] = [];

  constructor(image: MetadataImage, managers: ControlManagers, request: UpdateMirrorRequest, mirror: Mirror) {
    this.image = image;
    this.managers = managers;
    this.request = request;
    this.mirror = mirror;
  }

  /** `aclsLeft` comes from the step before, and is infinite at first. Throws INVALID_UPDATE_VERSION for an outdated reading. */
  decide(random: Random, aclsLeft: number): ReadingResult {
    const { image, managers, mirror, request, records } = this;
    const notes: MirrorNote[] = [];
    const isReading = request.topics.length > 0 || request.acls !== null || request.hasAllSettings;
    if (isReading && request.timeMs < mirror.settingsMs)
      throw new KafkaError(Errors.INVALID_UPDATE_VERSION, 'the controller has newer settings of the source');
    // The sender must not take the ACLs for complete, and create copies after a resume.
    if (request.acls !== null && mirror.state !== 'copying')
      throw new KafkaError(Errors.INVALID_UPDATE_VERSION, `the mirror was ${mirror.state} meanwhile`);
    if (mirror.state === 'copying') {
      if (request.acls !== null) {
        const step = AclChanges.step(image, managers.acls, mirror, request, !Number.isFinite(aclsLeft));
        records.push(...step.records);
        if (step.left > 0) return { records, notes, aclsLeft: step.left };
        notes.push(...step.notes);
      }
      for (const wanted of request.topics) {
        const outcome = attempt(() =>
          wanted.topicId === ZERO_UUID ? this.create(wanted, random) : this.follow(wanted),
        );
        if (outcome instanceof KafkaError)
          notes.push(note('problem', outcome.message, { topic: wanted.name }));
      }
      if (request.hasAllSettings) records.push(mirrorRecord(mirror.name, 'settings', String(request.timeMs)));
    }
    return { records, notes };
  }

  private create(wanted: WantedCopy, random: Random): void {
    const { name, sourceTopicId, partitionCount: numPartitions, replicationFactor, settings } = wanted;
    const { image, mirror } = this;
    if (mirror.copies.has(name) || mirror.promotions.has(name)) return;
    const excess = this.excessRetention(new Map(settings.map(each => [each.name, each.value])));
    const configs = settings.filter(each => !excess.includes(each.name));
    const topic = { name, numPartitions, replicationFactor, assignments: [], configs };
    const created = this.managers.topics.createTopics(image, [topic], false, NO_PARTITION_CHANGE_QUOTA);
    const { errorCode, errorMessage } = created.response[0]!;
    if (errorMessage !== null) throw new KafkaError(errorCode, `the copy cannot be created: ${errorMessage}`);
    const mask = 1 + (random.bytes(4).readUInt32BE() % PRODUCER_MASK_MAX);
    const sinceMs = Math.max(Number(this.request.timeMs), latestCheckpointOf(mirror)) + 1;
    this.records.push(
      ...created.records,
      copyRecord(name, { mirror: mirror.name, sourceTopicId, mask, sinceMs }),
    );
  }

  private follow({ topicId, partitionCount: count, settings }: WantedCopy): void {
    const { image, managers } = this;
    const found = copyWithId(image, this.mirror, topicId);
    if (found === undefined || isPromoting(this.mirror, found.copy)) return;
    const { name } = found;
    if (count - found.partitionCount > MAX_PARTITIONS_PER_REQUEST)
      throw invalidRequest(`the source has added more than ${MAX_PARTITIONS_PER_REQUEST} partitions`);
    if (count > found.partitionCount) {
      const growth = { name, count, assignments: null };
      this.records.push(...managers.topics.addPartitions(image, growth, NO_PARTITION_CHANGE_QUOTA));
    }
    const wanted = new Map(settings.map(each => [each.name, each.value]));
    const own = image.configs.topic(name);
    const local = [...own].filter(([key]) => !MIRRORED_KEYS.has(key));
    const alterations = [...MIRRORED_KEYS, ...this.excessRetention(new Map([...local, ...wanted]))]
      .filter(key => wanted.get(key) !== own.get(key))
      .map(key => {
        const value = wanted.get(key) ?? null;
        return { name: key, value, operation: value === null ? ConfigOperation.DELETE : ConfigOperation.SET };
      });
    if (alterations.length === 0) return;
    const resource = { type: ConfigResourceType.TOPIC, name };
    const altered = attempt(() => managers.configs.alter(image, resource, alterations, { isOfMirror: true }));
    if (!(altered instanceof KafkaError)) this.records.push(...altered);
    else {
      const advice = `To copy it with those configs, run: odradek mirror recopy ${this.mirror.name} --topic ${name}`;
      throw new KafkaError(
        altered.code,
        `the source's topic configs cannot be applied to the copy: ${altered.message}. ${advice}`,
      );
    }
  }

  /** The keys `local.retention.*` of a copy that exceed the source's retention. Without them, that is their limit. */
  private excessRetention(values: ReadonlyMap<string, string>): string[] {
    const config = this.managers.configs.brokerConfig(this.image);
    return ['retention.ms', 'retention.bytes'].flatMap(key => {
      const total = Number(values.get(key) ?? topicDefaultText(config, TOPIC_KEYS.get(key)!));
      const local = Number(values.get(`local.${key}`));
      return total > -1 && (local === -1 || local > total) ? [`local.${key}`] : [];
    });
  }
}
