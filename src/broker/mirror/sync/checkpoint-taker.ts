import { Backoff } from '../../../common/base/backoff.ts';
import { Errors, errorName } from '../../../common/protocol/errors.ts';
import type { CopyProgress, MirrorNote } from '../../../common/protocol/mirror-structs.ts';
import { updateMirror } from '../shared/mirror-broker.ts';
import { note, reasonOf } from '../shared/notes.ts';
import { readGroups } from '../source/source-groups.ts';
import { type AwaitedPartition, Checkpoint, holdUpNote, type TopicReading } from './checkpoint.ts';
import type { CoordinatorTerm } from './coordinator-term.ts';
import { Stragglers } from './stragglers.ts';

/** The pauses between two looks at the progress of a checkpoint. */
const LOOKS = new Backoff(50, 1_000);
/** The longest wait for a checkpoint in one round. */
const WAIT_MS = 5_000;
/**
 * A checkpoint goes on without the missing partitions after this many waits. Only rounds that reach the source count,
 * so the loss of the whole source leaves the last complete checkpoint as it is.
 */
const WAITS_MAX = 3;

type Progress = ReadonlyMap<string, CopyProgress>;

/** Takes the checkpoints of a mirror, one after the other. Methods reject with `KafkaError`. */
export class CheckpointTaker {
  private readonly term: CoordinatorTerm;
  private readonly stragglers: Stragglers;
  /** Each step replaces its own findings. */
  private readonly findings = new Map<'groups' | 'waits' | 'commits', readonly MirrorNote[]>();
  private knownGroups: readonly string[];
  private pending: { readonly checkpoint: Checkpoint; waits: number } | undefined;

  constructor(term: CoordinatorTerm) {
    this.term = term;
    this.stragglers = new Stragglers(term.mirror);
    this.knownGroups = term.mirror.partial?.groups?.names.filter(name => name !== '') ?? [];
  }

  get notes(): MirrorNote[] {
    return [...this.findings.values()].flat();
  }

  /** Whether a checkpoint has begun, and waits for its marks. */
  get isPending(): boolean {
    return this.pending !== undefined;
  }

  /** Begins a checkpoint unless one is pending. It never rejects, so that topics are copied even without the groups. */
  async begin(): Promise<void> {
    const { broker, source } = this.term;
    try {
      this.pending ??= { checkpoint: await this.read(), waits: 0 };
    } catch (error) {
      this.findings.set('waits', [
        note('warning', `the groups cannot be read: ${reasonOf(error, broker.logger)}`),
      ]);
      source.disconnect();
    }
  }

  abandon(): void {
    this.pending = undefined;
  }

  /** Takes the pending checkpoint one round further, and returns it if it has ended. */
  async advance(topics: TopicReading): Promise<Checkpoint | undefined> {
    const { pending, stragglers, term } = this;
    if (pending === undefined) return undefined;
    const { checkpoint } = pending;
    await checkpoint.mark(term, topics);
    const holdsUp = (each: AwaitedPartition): boolean =>
      pending.waits < WAITS_MAX && !stragglers.excuses(each);
    const progress = await this.awaitMarks(checkpoint, holdsUp);
    if (term.mirror.state !== 'copying') return undefined;
    const awaited = checkpoint.awaited(progress).filter(holdsUp);
    if (awaited.length > 0) {
      pending.waits++;
      this.findings.set('waits', awaited.map(holdUpNote));
      return undefined;
    }
    await this.commit(checkpoint, progress);
    return checkpoint;
  }

  /** Reads the offsets of a new checkpoint. */
  async read(): Promise<Checkpoint> {
    const { broker, source, mirror } = this.term;
    const timeMs = broker.runtime.clock.wallMs();
    const reading = await readGroups(source, mirror.selection, this.knownGroups);
    const unread = reading.notes.map(({ group }) => group).filter(group => group !== '');
    this.knownGroups = [...reading.groups.map(({ id }) => id), ...unread];
    this.findings.set('groups', reading.notes);
    return new Checkpoint(timeMs, reading);
  }

  /** Waits up to {@link WAIT_MS} until no partition holds the checkpoint up, and returns the last progress. */
  async awaitMarks(
    checkpoint: Checkpoint,
    holdsUp: (awaited: AwaitedPartition) => boolean,
  ): Promise<Progress> {
    const { term } = this;
    const { clock } = term.broker.runtime;
    const untilMs = clock.monotonicMs() + WAIT_MS;
    for (let looks = 0; ; looks++) {
      const progress = await term.peers.progress(term.mirror);
      const isOver = clock.monotonicMs() >= untilMs || term.mirror.state !== 'copying';
      if (isOver || !checkpoint.awaited(progress).some(holdsUp)) return progress;
      await term.pause(LOOKS.delayMs(looks));
    }
  }

  /**
   * Commits the offsets without the partitions that are still awaited, and has the controller store the checkpoint.
   * Returns the notes on the groups that have not taken their offsets.
   */
  async commit(checkpoint: Checkpoint, progress: Progress): Promise<MirrorNote[]> {
    const { term, findings } = this;
    const { broker } = term;
    const { timeMs, reading } = checkpoint;
    // If it is another checkpoint, its offsets are older.
    this.pending = undefined;
    const awaited = checkpoint.awaited(progress);
    const leftOutTopics = this.stragglers.leaveOut(awaited, timeMs);
    findings.set('waits', awaited.flatMap(leftOutNotes));
    if (leftOutTopics.length > 0) await updateMirror(broker, term.mirror, { timeMs, leftOutTopics });
    const groups = await checkpoint.offsets(progress, broker.runtime.turns.background);
    const results = [...(await term.peers.commit(term.mirror, groups))];
    const notes = results.flatMap(([group, { errorCode, behindIn }]) => {
      if (errorCode !== Errors.NONE)
        return [note('warning', `its offsets were refused: ${errorName(errorCode)}`, { group })];
      const text = `the group was used in this cluster, so its offsets are no longer copied. They are behind the source's. To copy them again, delete the group in this cluster`;
      return behindIn.map(topic => note('warning', text, { group, topic }));
    });
    findings.set('commits', notes);
    const refused = results.flatMap(([group, { errorCode }]) => (errorCode === Errors.NONE ? [] : [group]));
    const leftOutGroups = [...reading.away, ...refused];
    await updateMirror(broker, term.mirror, { isCheckpoint: true, timeMs, leftOutTopics, leftOutGroups });
    return notes;
  }
}

/** A stopped partition tells its reason itself. */
function leftOutNotes({ topic, partition, copy, cause }: AwaitedPartition): MirrorNote[] {
  if (copy?.state === 'stopped') return [];
  return [note('warning', `checkpoints skip partition ${partition}: ${cause}`, { topic })];
}
