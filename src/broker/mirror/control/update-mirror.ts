import { groupBy } from '../../../common/base/collections/lists.ts';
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
import { attempt, type ControllerDecision } from '../../controller/controller-result.ts';
import type { ControlManagers } from '../../controller/quorum-controller.ts';
import { NO_PARTITION_CHANGE_QUOTA } from '../../controller/topics/partition-change-quota.ts';
import { MAX_PARTITIONS_PER_REQUEST } from '../../controller/topics/topic-control-manager.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import {
  checkpointOf,
  copyRecord,
  isPromoting,
  type Mirror,
  mirrorRecord,
  OTHER_PARTITIONS,
  promotionRecords,
} from '../../metadata/mirrors.ts';
import type { MetadataRecord } from '../../metadata/records/metadata-record.ts';
import { note } from '../shared/notes.ts';
import { ACLS_PER_STEP, aclChanges } from './acl-changes.ts';
import { mirrorOf } from './alter-mirror.ts';

/** A topic's record has room for this many reasons. One more stops all of its partitions. */
const STOPS_MAX = 50;
const REASON_MAX = 400;

type WantedCopy = UpdateMirrorRequest['topics'][number];

/** Decides one request of a broker about a mirror. The request may be late, so each part checks the present state. */
export class MirrorUpdate {
  private readonly image: MetadataImage;
  private readonly managers: ControlManagers;
  private readonly request: UpdateMirrorRequest;
  private readonly mirror: Mirror;
  private readonly records: MetadataRecord[] = [];
  private readonly notes: MirrorNote[] = [];

  /** Throws RESOURCE_NOT_FOUND. */
  constructor(image: MetadataImage, managers: ControlManagers, request: UpdateMirrorRequest) {
    this.image = image;
    this.managers = managers;
    this.request = request;
    this.mirror = mirrorOf(image, request);
  }

  /**
   * The response has the topics and ACLs that were refused. Many changes of ACLs take several steps, each of which must
   * leave fewer than `aclsLeft`. Throws INVALID_UPDATE_VERSION for an outdated reading.
   */
  decide(random: Random, aclsLeft = Number.POSITIVE_INFINITY): ControllerDecision<MirrorNote[]> {
    const { image, managers, mirror, request, records } = this;
    const isReading = request.topics.length > 0 || request.acls !== null || request.hasAllSettings;
    if (isReading && request.timeMs < mirror.settingsMs)
      throw new KafkaError(Errors.INVALID_UPDATE_VERSION, 'the controller has newer settings of the source');
    if (mirror.state === 'copying') {
      if (request.acls !== null) {
        const acls = aclChanges(image, managers.acls, mirror.name, request.acls);
        const { count, refusal } = acls;
        if (count >= aclsLeft)
          throw new KafkaError(Errors.INVALID_UPDATE_VERSION, 'another request changes the same ACLs');
        records.push(...acls.records);
        if (count > ACLS_PER_STEP)
          return { records, rest: next => new MirrorUpdate(next, managers, request).decide(random, count) };
        if (refusal !== undefined)
          this.notes.push(note('problem', `an ACL cannot be copied: ${refusal.message}`));
      }
      for (const wanted of request.topics) {
        const outcome = attempt(() =>
          wanted.topicId === ZERO_UUID ? this.create(wanted, random) : this.follow(wanted),
        );
        if (outcome instanceof KafkaError)
          this.notes.push(note('problem', outcome.message, { topic: wanted.name }));
      }
      if (request.hasAllSettings) records.push(mirrorRecord(mirror.name, 'settings', String(request.timeMs)));
    }
    if (request.isCheckpoint && mirror.state !== 'promoting' && request.timeMs > mirror.checkpointMs)
      records.push(mirrorRecord(mirror.name, 'checkpoint', String(request.timeMs)));
    this.stop();
    this.promote();
    return { records, response: this.notes, atomic: request.halted.length === 0 };
  }

  private copyWithId(topicId: Uuid) {
    const topic = this.image.topics.topicById(topicId);
    const copy = topic && this.mirror.copies.get(topic.name);
    return copy && { name: topic.name, partitionCount: topic.partitions.length, copy };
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
    const sinceMs = Math.max(Number(this.request.timeMs), mirror.checkpointMs) + 1;
    this.records.push(
      ...created.records,
      copyRecord(name, { mirror: mirror.name, sourceTopicId, mask, sinceMs }),
    );
  }

  private follow({ topicId, partitionCount: count, settings }: WantedCopy): void {
    const { image, managers } = this;
    const found = this.copyWithId(topicId);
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
      const advice = `To copy it with those settings, run: odradek mirror recopy ${this.mirror.name} --topic ${name}`;
      throw new KafkaError(
        altered.code,
        `the copy cannot take the source's settings: ${altered.message}. ${advice}`,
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

  private stop(): void {
    for (const [topicId, stopped] of groupBy(this.request.stops, each => each.topicId)) {
      const found = this.copyWithId(topicId);
      if (found === undefined) continue;
      const stops = { ...found.copy.stops };
      for (const { partition, reason } of stopped) {
        if (partition in stops || Object.keys(stops).length < STOPS_MAX)
          stops[partition] ??= reason.slice(0, REASON_MAX);
        else stops[OTHER_PARTITIONS] = `more than ${STOPS_MAX} partitions of the topic have stopped`;
      }
      this.records.push(copyRecord(found.name, { ...found.copy, stops }));
    }
  }

  /** The ends are stored before the leaders abort open transactions, because the markers move those ends. */
  private promote(): void {
    const { mirror, records } = this;
    for (const { topicId, isSealed, ends } of this.request.halted) {
      const found = this.copyWithId(topicId);
      if (found === undefined || !isPromoting(mirror, found.copy) || ends.length !== found.partitionCount)
        continue;
      const promotion = { checkpointMs: checkpointOf(mirror, found.copy), ends };
      if (!mirror.promotions.has(found.name))
        records.push(...promotionRecords(mirror.name, found.name, promotion));
      if (isSealed) records.push(copyRecord(found.name, undefined));
    }
  }
}
