import type { UpdateMirrorRequest } from '../../../common/protocol/messages/30010-update-mirror.ts';
import type { MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import type { Random } from '../../../common/runtime/runtime.ts';
import type { ControllerDecision } from '../../controller/controller-result.ts';
import type { ControlManagers } from '../../controller/quorum-controller.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import {
  copyRecord,
  groupsAsOf,
  isPromoting,
  type Mirror,
  OTHER_PARTITIONS,
  promotionRecords,
} from '../../metadata/mirrors.ts';
import type { MetadataRecord } from '../../metadata/records/metadata-record.ts';
import { mirrorOf } from './alter-mirror.ts';
import { checkpointRecords } from './checkpoint-records.ts';
import { copyWithId, SourceReading } from './source-reading.ts';

/** A topic's record has room for this many reasons. One more stops all of its partitions. */
const STOPS_MAX = 50;
const REASON_MAX = 400;

/** Decides one request of a broker about a mirror. The request may be late, so each part checks the present state. */
export class MirrorUpdate {
  private readonly image: MetadataImage;
  private readonly managers: ControlManagers;
  private readonly request: UpdateMirrorRequest;
  private readonly mirror: Mirror;
  private readonly records: MetadataRecord[] = [];

  /** Throws RESOURCE_NOT_FOUND. */
  constructor(image: MetadataImage, managers: ControlManagers, request: UpdateMirrorRequest) {
    this.image = image;
    this.managers = managers;
    this.request = request;
    this.mirror = mirrorOf(image, request);
  }

  /**
   * The response has the topics and ACLs that were refused. Many changes of ACLs take several steps, and `aclsLeft`
   * comes from the step before. Throws INVALID_UPDATE_VERSION for an outdated reading.
   */
  decide(random: Random, aclsLeft = Number.POSITIVE_INFINITY): ControllerDecision<MirrorNote[]> {
    const { image, managers, mirror, request, records } = this;
    const reading = new SourceReading(image, managers, request, mirror).decide(random, aclsLeft);
    records.push(...reading.records);
    if (reading.aclsLeft !== undefined)
      return {
        records,
        rest: next => new MirrorUpdate(next, managers, request).decide(random, reading.aclsLeft),
      };
    const ofCheckpoint = checkpointRecords(mirror, request);
    for (const record of ofCheckpoint) records.push(record);
    this.stop();
    this.promote();
    return { records, response: reading.notes, atomic: request.halted.length + ofCheckpoint.length === 0 };
  }

  private stop(): void {
    for (const [topicId, stopped] of Map.groupBy(this.request.stops, each => each.topicId)) {
      const found = copyWithId(this.image, this.mirror, topicId);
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
      const found = copyWithId(this.image, this.mirror, topicId);
      if (found === undefined || !isPromoting(mirror, found.copy) || ends.length !== found.partitionCount)
        continue;
      const promotion = { checkpointMs: groupsAsOf(mirror, found.copy), ends, leftOut: found.copy.leftOut };
      if (!mirror.promotions.has(found.name))
        records.push(...promotionRecords(mirror.name, found.name, promotion));
      if (isSealed) records.push(copyRecord(found.name, undefined));
    }
  }
}
