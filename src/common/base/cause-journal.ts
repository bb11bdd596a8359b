import {
  HEALING_ACTS,
  type HealingAct,
  type HealingLevel,
  type HealingRecorder,
  type OpenHealing,
  type OpenHealingSource,
} from './healing.ts';
import type { LogFields, Subject, SubjectJournal, SubjectType } from './logger.ts';

/** A decision of this node, and why it was taken. */
export interface Cause {
  /** Wall clock, ms. */
  readonly atMs: number;
  /** A short sentence without values that change from decision to decision. */
  readonly message: string;
  readonly details: ReadonlyMap<string, string>;
}

/** How many of the newest causes are kept per subject, and per subject type. */
const OF_SUBJECT_MAX = 50;
const OF_TYPE_MAX = 2_000;
/** How many of the newest acts are kept per kind of healing. */
const OF_ACT_MAX = 200;
/** An occasional act is a fault when its subject has had this many episodes of it within {@link EPISODES_MS}. */
const EPISODES_MIN = 3;
const EPISODES_MS = 3_600_000;
/** Acts that follow the first one within this time belong to its episode: a large handover takes several steps. */
const EPISODE_MS = 5_000;
/** Longer values are cut: clients choose some of them. */
const VALUE_MAX_LENGTH = 200;

/**
 * This node's recent decisions by subject: why a member left its group, which replica was too slow for an ISR, who
 * created a topic. The journal is in memory only and serves `odradek why`. When it is full, it drops the causes of the
 * subject that has been quiet longest.
 */
export class CauseJournal implements SubjectJournal {
  /** When the journal begins, wall clock, ms. */
  readonly sinceMs: number;
  readonly healing: HealingJournal;
  private readonly wallMs: () => number;
  private readonly sections = new Map<SubjectType, Section>();

  constructor(wallMs: () => number) {
    this.wallMs = wallMs;
    this.sinceMs = wallMs();
    this.healing = new HealingJournal(wallMs);
  }

  note(subject: Subject, message: string, fields: LogFields = {}): void {
    const { type, name } = subject;
    let section = this.sections.get(type);
    if (section === undefined) this.sections.set(type, (section = new Section()));
    section.add(name, { atMs: this.wallMs(), message, details: detailsOf(subject, fields) });
  }

  /** The causes of a subject, the oldest first. */
  of({ type, name }: Subject): readonly Cause[] {
    return this.sections.get(type)?.byName.get(name) ?? [];
  }

  /** The names of the subjects of `type` that have causes. */
  names(type: SubjectType): Iterable<string> {
    return this.sections.get(type)?.byName.keys() ?? [];
  }
}

/** A healing act of this node. */
export interface HealingCause extends Cause {
  readonly act: HealingAct;
  readonly subject: Subject;
}

/** This node's recent and open healing. Each kind has its own limit, so that a frequent kind does not displace a rare one. */
export class HealingJournal implements HealingRecorder {
  private readonly wallMs: () => number;
  private readonly kinds = new Map(
    HEALING_ACTS.map(act => [act, { routine: 0, faults: 0, newest: [] as HealingCause[] }]),
  );
  /** When the recent episodes of occasional acts began, the oldest first. Wall clock, ms. */
  private episodes: { readonly key: string; readonly atMs: number }[] = [];
  private readonly sources: OpenHealingSource[] = [];

  constructor(wallMs: () => number) {
    this.wallMs = wallMs;
  }

  note(act: HealingAct, subject: Subject, message: string, evidence: LogFields, level: HealingLevel): void {
    const kind = this.kinds.get(act)!;
    const isRepeated = level === 'occasional' && this.countEpisode(act, subject) >= EPISODES_MIN;
    if (isRepeated || level === 'warn' || level === 'error') kind.faults++;
    else kind.routine++;
    kind.newest.push({ atMs: this.wallMs(), act, subject, message, details: detailsOf(subject, evidence) });
    if (kind.newest.length > OF_ACT_MAX) kind.newest.shift();
  }

  /** Notes an occasional act. Returns the number of its subject's recent episodes, with this one. */
  private countEpisode(act: HealingAct, { type, name }: Subject): number {
    const [key, atMs] = [`${act} ${type} ${name}`, this.wallMs()];
    this.episodes = this.episodes.filter(each => atMs - each.atMs < EPISODES_MS).slice(-OF_TYPE_MAX);
    const earlier = this.episodes.filter(each => each.key === key);
    if (earlier.some(each => atMs - each.atMs < EPISODE_MS)) return earlier.length;
    this.episodes.push({ key, atMs });
    return earlier.length + 1;
  }

  addSource(source: OpenHealingSource): void {
    this.sources.push(source);
  }

  /** The number of acts of each kind since the node started. Only `faults` raise an alert: see {@link HealingLevel}. */
  get counts(): ReadonlyMap<HealingAct, { readonly routine: number; readonly faults: number }> {
    return new Map(Array.from(this.kinds, ([act, { routine, faults }]) => [act, { routine, faults }]));
  }

  /** The recent acts, the oldest first. */
  acts(): HealingCause[] {
    return [...this.kinds.values()].flatMap(({ newest }) => newest).sort((a, b) => a.atMs - b.atMs);
  }

  open(): OpenHealing[] {
    return this.sources.flatMap(source => [...source()]);
  }
}

/** The causes of all subjects of one type. */
class Section {
  /** Least recently updated subject first. */
  readonly byName = new Map<string, Cause[]>();
  private count = 0;

  add(name: string, cause: Cause): void {
    const causes = this.byName.get(name) ?? [];
    this.byName.delete(name);
    this.byName.set(name, causes);
    causes.push(cause);
    if (causes.length > OF_SUBJECT_MAX) causes.shift();
    else this.count++;
    if (this.count > OF_TYPE_MAX) this.forgetQuietest();
  }

  private forgetQuietest(): void {
    for (const [name, { length }] of this.byName) {
      this.byName.delete(name);
      this.count -= length;
      return;
    }
  }
}

/** The fields as text, without the one that names the subject: `groupId`, `topic`. */
export function detailsOf(subject: Subject, fields: LogFields): Map<string, string> {
  const details = new Map<string, string>();
  for (const [name, value] of Object.entries(fields)) {
    const namesSubject = (name === subject.type || name === `${subject.type}Id`) && value === subject.name;
    if (value === undefined || value === null || value === '' || namesSubject) continue;
    const text = Array.isArray(value) ? value.join(', ') : String(value);
    details.set(name, text.length > VALUE_MAX_LENGTH ? `${text.slice(0, VALUE_MAX_LENGTH)}...` : text);
  }
  return details;
}
