import { ZERO_UUID } from '../../../common/base/uuid.ts';
import { listAcls } from '../../../common/client/admin/acls.ts';
import { MIRRORED_KEYS } from '../../../common/config/topic/mirrored-keys.ts';
import { logConfigOf } from '../../../common/config/topic/topic-config.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { UpdateMirrorRequest } from '../../../common/protocol/messages/30010-update-mirror.ts';
import type { MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import type { Acl } from '../../../common/security/acl/acl.ts';
import { PARTITIONS_PER_STEP } from '../../controller/controller-result.ts';
import { isPromoting, type Mirror } from '../../metadata/mirrors.ts';
import { type MirrorBroker, updateMirror } from '../shared/mirror-broker.ts';
import { note, reasonOf } from '../shared/notes.ts';
import { OMISSION_TEXTS, omissionOf } from '../shared/selection.ts';
import { promotedTopics } from '../shared/wanted-acls.ts';
import {
  isOriginalOf,
  type SourceCluster,
  type SourceTopic,
  type SourceView,
} from '../source/source-cluster.ts';
import { aclsToCopy } from '../source/source-rights.ts';
import { copiedSettings, nameIsTaken, NO_SETTINGS, newCopy, READ_KEYS } from '../source/source-settings.ts';

/** The controller's work for a topic and its settings, counted in partitions. */
const TOPIC_WEIGHT = 10;

type WantedCopy = UpdateMirrorRequest['topics'][number];

/** Has the controller create copies, and lets their partition counts, their settings and the ACLs follow the source. */
export class TopicSync {
  private readonly broker: MirrorBroker;
  private readonly source: SourceCluster;
  /** The findings of each topic's last look. Those of the ACLs are under the empty name. */
  private readonly findings = new Map<string, MirrorNote[]>();
  private haveAclsFailed = false;

  constructor(broker: MirrorBroker, source: SourceCluster) {
    this.broker = broker;
    this.source = source;
  }

  get notes(): MirrorNote[] {
    return [...this.findings.values()].flat();
  }

  /**
   * Looks at new and grown topics; with `isThorough` at all topics and the ACLs. Returns the topics that are being
   * copied now. Rejects with `KafkaError`.
   */
  async run(mirror: Mirror, view: SourceView, isThorough: boolean): Promise<Set<string>> {
    const { findings } = this;
    const image = this.broker.metadata();
    const copied = new Set(
      [...mirror.copies].flatMap(([name, copy]) => (isPromoting(mirror, copy) ? [] : [name])),
    );
    for (const name of findings.keys()) if (name !== '' && !copied.has(name)) findings.delete(name);
    const due: SourceTopic[] = [];
    const unread: string[] = [];
    for (const topic of view.topics.values()) {
      const { name, errorCode } = topic;
      const local = image.topics.topic(name);
      if (copied.has(name)) {
        const hasGrown = topic.leaders.length > (local?.partitions.length ?? 0);
        const isThere = errorCode === Errors.NONE && isOriginalOf(topic, mirror.copies.get(name)!);
        if (isThere && (isThorough || hasGrown)) due.push(topic);
        if (errorCode !== Errors.NONE && errorCode !== Errors.UNKNOWN_TOPIC_OR_PARTITION) unread.push(name);
      } else if (!mirror.copies.has(name) && !mirror.promotions.has(name)) {
        const omission = omissionOf(mirror.selection, name);
        if (omission === 'vendor' || omission === 'outdated') {
          const level = omission === 'vendor' ? 'info' : 'warning';
          findings.set(name, [note(level, OMISSION_TEXTS[omission], { topic: name })]);
        } else if (omission !== undefined) continue;
        else if (errorCode === Errors.TOPIC_AUTHORIZATION_FAILED)
          this.refuse(name, "the mirror's user needs Read on this topic");
        else if (errorCode !== Errors.NONE) continue;
        else if (local !== undefined) this.refuse(name, nameIsTaken(name));
        else due.push(topic);
      }
    }
    // The controller orders the readings by this time, and the clock of an earlier coordinator may have been ahead.
    const timeMs = Math.max(this.broker.runtime.clock.wallMs(), mirror.settingsMs + 1);
    let wanted = await this.wantedCopies(mirror, due);
    // A topic gets its ACLs first. Otherwise a wildcard, or the lack of any ACL, would open its copy.
    const needsAcls = isThorough || this.haveAclsFailed || wanted.some(isNew);
    const acls = needsAcls ? await this.copyAcls(mirror, timeMs) : null;
    if (this.haveAclsFailed) {
      for (const { name } of wanted.filter(isNew)) this.refuse(name, 'its copy waits for the ACLs');
      wanted = wanted.filter(each => !isNew(each));
    }
    // After a promotion, a new copy may need ACLs of its own: see `AclHandOver`.
    const hasPromoted = promotedTopics(mirror).length > 0;
    for (const topics of inSteps(wanted)) {
      const changes = { topics, timeMs, acls: hasPromoted && topics.some(isNew) ? acls : null };
      const refusals = await updateMirror(this.broker, mirror, changes);
      for (const refusal of refusals) if (refusal.topic !== '') findings.get(refusal.topic)?.push(refusal);
      for (const { name } of topics) if (!refusals.some(({ topic }) => topic === name)) copied.add(name);
    }
    if (!isThorough) return copied;
    for (const { level, topic } of this.notes)
      if (level === 'problem' && mirror.copies.has(topic)) unread.push(topic);
    // This lets compaction go on: see `CompactionHold`.
    if (!unread.some(topic => this.isCompacted(topic)))
      await updateMirror(this.broker, mirror, { hasAllSettings: true, timeMs });
    return copied;
  }

  private isCompacted(topic: string): boolean {
    const { config, metadata } = this.broker;
    return logConfigOf(config(), metadata().configs.topic(topic)).cleanupPolicy.has('compact');
  }

  private refuse(topic: string, text: string): void {
    this.findings.set(topic, [note('problem', text, { topic })]);
  }

  /** The topics to create, and the copies that differ from their source. */
  private async wantedCopies(mirror: Mirror, topics: readonly SourceTopic[]): Promise<WantedCopy[]> {
    const { broker } = this;
    const described = await this.source.settings(
      topics.map(({ name }) => name),
      READ_KEYS,
    );
    const wanted: WantedCopy[] = [];
    await broker.runtime.turns.background.each(topics, ({ name, id: sourceTopicId, leaders }) => {
      const entries = described.get(name);
      if (entries === undefined) return this.refuse(name, NO_SETTINGS);
      const { settings, notes } = copiedSettings(broker.config(), name, entries);
      this.findings.set(
        name,
        notes.filter(({ level }) => level !== 'info'),
      );
      const topic = { name, sourceTopicId, partitionCount: leaders.length };
      const image = broker.metadata();
      const local = mirror.copies.has(name) ? image.topics.topic(name) : undefined;
      if (local === undefined) {
        wanted.push({ ...topic, topicId: ZERO_UUID, ...newCopy(broker, mirror.selection, settings) });
        return;
      }
      const own = image.configs.topic(name);
      const isSame =
        settings.every(each => own.get(each.name) === each.value) &&
        settings.length === [...own.keys()].filter(key => MIRRORED_KEYS.has(key)).length;
      if (!isSame || leaders.length > local.partitions.length)
        wanted.push({ ...topic, topicId: local.id, replicationFactor: -1, settings });
    });
    return wanted;
  }

  /** Returns the ACLs if it has copied them. A source that does not list them leaves the copied ones as they are. */
  private async copyAcls(mirror: Mirror, timeMs: number): Promise<Acl[] | null> {
    const { broker, findings } = this;
    const { selection } = mirror;
    try {
      const acls = selection.copiesAcls
        ? aclsToCopy(broker, selection, mirror, await listAcls(this.source.client))
        : null;
      findings.set('', acls === null ? [] : [...(await updateMirror(broker, mirror, { acls, timeMs }))]);
      this.haveAclsFailed = false;
      return acls;
    } catch (error) {
      findings.set('', [note('problem', `ACLs are not copied: ${reasonOf(error, broker.logger)}`)]);
      this.haveAclsFailed = true;
      return null;
    }
  }
}

function isNew({ topicId }: WantedCopy): boolean {
  return topicId === ZERO_UUID;
}

/** Divides the topics into requests that each take the controller about one turn. */
function* inSteps(topics: readonly WantedCopy[]): Generator<WantedCopy[]> {
  let step: WantedCopy[] = [];
  let weight = 0;
  for (const topic of topics) {
    step.push(topic);
    weight += TOPIC_WEIGHT + topic.partitionCount;
    if (weight < PARTITIONS_PER_STEP) continue;
    yield step;
    step = [];
    weight = 0;
  }
  if (step.length > 0) yield step;
}
