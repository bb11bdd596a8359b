import { Errors, invalidRequest, KafkaError } from '../../common/protocol/errors.ts';
import type { DescribedMirror } from '../../common/protocol/messages/30008-describe-mirrors.ts';
import type {
  CheckMirrorRequest,
  MirrorCheckKind,
} from '../../common/protocol/messages/30009-check-mirror.ts';
import type { CommitMirrorOffsetsRequest } from '../../common/protocol/messages/30011-commit-mirror-offsets.ts';
import type { Timer } from '../../common/runtime/runtime.ts';
import { ConfigResourceType } from '../metadata/config-resource.ts';
import type { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import type { MetadataPublisher } from '../metadata/loader/metadata-publisher.ts';
import { groupsAsOf, isPromoting, latestCheckpointOf, type Mirror, mirrorsOf } from '../metadata/mirrors.ts';
import { InternalTopic } from '../metadata/topic-name.ts';
import { olderNodeOf } from './control/alter-mirror.ts';
import { CompactionHold } from './copy/compaction-hold.ts';
import { FetchLimits } from './copy/fetch-limits.ts';
import { MirrorPuller } from './copy/mirror-puller.ts';
import type { MirrorBroker } from './shared/mirror-broker.ts';
import { note } from './shared/notes.ts';
import { checkName, checkSelection } from './shared/selection.ts';
import { type Survey, surveySource } from './source/source-survey.ts';
import { commitCopiedOffsets, type GroupResult } from './sync/copied-offsets.ts';
import { MirrorCoordinator } from './sync/mirror-coordinator.ts';
import { coordinatingPartition } from './sync/mirror-peers.ts';

const CREATION_RETRY_MS = 1_000;

interface RunningMirror {
  readonly id: Mirror['id'];
  readonly puller: MirrorPuller;
  coordinator: MirrorCoordinator | undefined;
  settingsMs: number;
}

/** The mirrors of the cluster on one broker. Without a mirror it has no timer and no connection. */
export class BrokerMirrors implements MetadataPublisher {
  readonly name = 'mirrors';
  readonly hold: CompactionHold;
  private readonly broker: MirrorBroker;
  private readonly limits: FetchLimits;
  private readonly running = new Map<string, RunningMirror>();
  private retry: Timer | undefined;
  private isServing = false;

  constructor(broker: MirrorBroker) {
    this.broker = broker;
    this.hold = new CompactionHold(broker);
    this.limits = new FetchLimits(broker);
  }

  start(): void {
    this.isServing = true;
    this.update();
  }

  stop(): void {
    this.isServing = false;
    this.update();
  }

  onMetadataUpdate({ configs, topics }: MetadataDelta): void {
    const isAffected =
      this.running.size > 0
        ? configs !== undefined || topics !== undefined
        : [...(configs?.changes.values() ?? [])].some(
            ({ resource }) => resource.type === ConfigResourceType.MIRROR,
          );
    if (isAffected) this.update();
  }

  /** The mirrors as this broker knows them; all of them for the empty name. */
  describe(name: string, isBrief: boolean): DescribedMirror[] {
    const mirrors = [...mirrorsOf(this.broker.metadata().configs).values()];
    return mirrors
      .filter(mirror => name === '' || mirror.name === name)
      .map(mirror => {
        const running = this.running.get(mirror.name);
        return {
          ...mirror,
          mirrorId: mirror.id,
          state: mirror.state === 'promoting' && mirror.copies.size === 0 ? 'promoted' : mirror.state,
          checkpointAgeMs: this.checkpointAgeOf(mirror),
          latestCheckpointMs: latestCheckpointOf(mirror),
          leftOutGroups: [...(mirror.partial?.groups?.names ?? [])],
          revision: mirror.revision ?? 0,
          coordinatorId: this.coordinatorOf(mirror),
          notes: running?.coordinator?.notes ?? [],
          hiddenTopics: 0,
          topics: isBrief ? [] : this.topicsOf(mirror),
          partitions: running?.puller.progress() ?? [],
        };
      });
  }

  /** The bytes that this process has fetched for a mirror. */
  fetchedBytes(name: string): number {
    return this.running.get(name)?.puller.fetchedBytes ?? 0;
  }

  /** Rejects with INVALID_REQUEST, and for a promotion with NOT_COORDINATOR. */
  async check({ name, kind, selection, topics }: CheckMirrorRequest): Promise<Survey> {
    checkName(name);
    switch (kind as MirrorCheckKind) {
      case 'access':
        return await surveySource(this.broker, name);
      case 'survey': {
        checkSelection(selection);
        const survey = await surveySource(this.broker, name, selection);
        const older = olderNodeOf(this.broker.metadata());
        return older === undefined ? survey : { ...survey, notes: [note('problem', older), ...survey.notes] };
      }
      case 'promotion': {
        const coordinator = this.running.get(name)?.coordinator;
        if (coordinator === undefined) throw new KafkaError(Errors.NOT_COORDINATOR);
        return await coordinator.checkPromotion(topics);
      }
      default:
        throw invalidRequest('there is no such check of a mirror');
    }
  }

  commitOffsets(request: CommitMirrorOffsetsRequest): Promise<GroupResult[]> {
    return commitCopiedOffsets(this.broker, request);
  }

  private update(): void {
    const { broker, running } = this;
    const image = broker.metadata();
    const mirrors = this.isServing ? mirrorsOf(image.configs) : new Map<string, Mirror>();
    for (const [name, { id, puller, coordinator }] of running) {
      if (mirrors.get(name)?.id === id) continue;
      puller.close();
      coordinator?.close();
      running.delete(name);
    }
    for (const mirror of mirrors.values()) {
      const own = running.get(mirror.name) ?? {
        id: mirror.id,
        puller: new MirrorPuller(broker, mirror, this.limits),
        coordinator: undefined,
        settingsMs: -1,
      };
      running.set(mirror.name, own);
      own.puller.update(mirror);
      if (own.settingsMs !== mirror.settingsMs) this.hold.onSettingsRead(mirror);
      own.settingsMs = mirror.settingsMs;
      if (this.coordinatorOf(mirror) === broker.nodeId)
        own.coordinator ??= new MirrorCoordinator(broker, mirror, () => own.puller.progress());
      else {
        own.coordinator?.close();
        own.coordinator = undefined;
      }
      own.coordinator?.onMetadata();
    }
    this.retry?.cancel();
    if (mirrors.size === 0 || image.topics.topic(InternalTopic.CONSUMER_OFFSETS) !== undefined) return;
    broker.createTopics([InternalTopic.CONSUMER_OFFSETS]);
    this.retry = broker.runtime.timers.after(CREATION_RETRY_MS, () => this.update());
  }

  private coordinatorOf({ name }: Mirror): number {
    const { topic, partition } = coordinatingPartition(this.broker, name);
    return this.broker.metadata().topics.partition(topic, partition)?.leader ?? -1;
  }

  private checkpointAgeOf(mirror: Mirror): number {
    const copies = [...mirror.copies.values()].filter(copy => !isPromoting(mirror, copy));
    if (copies.length === 0) return -1;
    const oldestMs = copies.reduce((oldest, { sinceMs }) => Math.min(oldest, sinceMs), copies[0]!.sinceMs);
    return this.ageOf(Math.max(mirror.checkpointMs, oldestMs));
  }

  private ageOf(timeMs: number): number {
    return Math.max(0, Math.round(this.broker.runtime.clock.wallMs() - timeMs));
  }

  private topicsOf(mirror: Mirror): DescribedMirror['topics'] {
    const { topics } = this.broker.metadata();
    return [...new Set([...mirror.copies.keys(), ...mirror.promotions.keys()])].flatMap(name => {
      const [topic, copy] = [topics.topic(name), mirror.copies.get(name)];
      if (topic === undefined) return [];
      const state = copy === undefined ? 'promoted' : isPromoting(mirror, copy) ? 'promoting' : 'copying';
      const promotion = mirror.promotions.get(name);
      const checkpointMs = promotion?.checkpointMs ?? groupsAsOf(mirror, copy!);
      const { leftOut } = promotion ?? copy!;
      return [
        {
          name,
          topicId: topic.id,
          state,
          partitionCount: topic.partitions.length,
          checkpointMs,
          ends: [...(promotion?.ends ?? [])],
          leftOut: leftOut === undefined ? [] : [...(leftOut.partitions ?? topic.partitions.keys())],
          checkpointAgeMs: state === 'copying' ? this.ageOf(Math.max(checkpointMs, copy!.sinceMs)) : -1,
        },
      ];
    });
  }
}
