import type { BackupFolder, BackupSurvey } from '../format/backup-folder.ts';
import { areAdjacent, type Pin, type Point, type PointContent } from '../format/point-format.ts';
import { PointNeeds } from './point-needs.ts';

/** A point cannot be read, or one of its manifests. The point may need any object. */
export class CorruptPointError extends Error {
  readonly corruption: string;

  constructor(corruption: string) {
    super(`${corruption}. Put a good copy there, or remove that object and give its restore point up`);
    this.name = 'CorruptPointError';
    this.corruption = corruption;
  }
}

/** The points and the newest state of one backup, as they were when it was read. */
export class BackupHistory {
  readonly folder: BackupFolder;
  /** By sequence. */
  readonly points: readonly Point[];
  readonly doubles: readonly Point[];
  readonly pins: readonly Pin[];
  readonly survey: BackupSurvey;
  readonly pause: (() => Promise<void>) | undefined;
  private readonly contents: ReadonlyMap<string, PointContent | undefined>;
  private readonly manifestNames: ReadonlySet<string>;

  private constructor(
    parts: Pick<BackupHistory, 'folder' | 'points' | 'doubles' | 'pins' | 'survey'>,
    contents: ReadonlyMap<string, PointContent | undefined>,
    pause: (() => Promise<void>) | undefined,
  ) {
    this.folder = parts.folder;
    this.points = parts.points;
    this.doubles = parts.doubles;
    this.pins = parts.pins;
    this.survey = parts.survey;
    this.contents = contents;
    this.pause = pause;
    const manifests = parts.survey.objects.filter(({ capturedMs }) => capturedMs !== undefined);
    this.manifestNames = new Set(manifests.map(({ name }) => name));
  }

  /** With `untilMs`, the state of that time counts as the newest. Rejects as {@link BackupFolder.survey} does. */
  static async read(
    folder: BackupFolder,
    pause?: () => Promise<void>,
    untilMs?: number,
  ): Promise<BackupHistory> {
    // In this order, the survey has the manifests of all listed points.
    const { points, doubles } = await folder.listPoints();
    const pins = await folder.listPins();
    const contents = new Map<string, PointContent | undefined>();
    for (const each of [...points, ...pins]) contents.set(each.key, await folder.readPoint(each));
    const survey = await folder.survey(pause, untilMs);
    return new BackupHistory({ folder, points, doubles, pins, survey }, contents, pause);
  }

  /** The content of the last point that can be read. */
  get lastContent(): PointContent | undefined {
    return this.points.map(point => this.contentOf(point)).findLast(content => content !== undefined);
  }

  /** `undefined` for a corrupt point. */
  contentOf({ key }: Point | Pin): PointContent | undefined {
    return this.contents.get(key);
  }

  /** Throws {@link CorruptPointError}. */
  soundContentOf(point: Point | Pin): PointContent {
    const content = this.contentOf(point);
    if (content === undefined)
      throw new CorruptPointError(`${this.folder.placeOf(point.key)} cannot be read`);
    return content;
  }

  /** Whether the store lacks a manifest of the point. */
  isBroken(point: Point | Pin): boolean {
    return this.contentOf(point)?.manifests.some(({ name }) => !this.manifestNames.has(name)) ?? false;
  }

  /** How well a point can stand for its day. */
  gradeOf(point: Point): number {
    const { isComplete = true, isClose = true } = this.contentOf(point) ?? {};
    return this.isBroken(point) ? 0 : 1 + 2 * Number(isComplete) + Number(isClose);
  }

  /** Whether a broker has published a manifest since the last point. */
  get hasNews(): boolean {
    const last = this.points.at(-1);
    const known = (last && this.contentOf(last)?.manifests) ?? [];
    return this.survey.manifests.some(
      ({ object }) =>
        !known.some(({ brokerId, round }) => brokerId === object.brokerId && round >= object.round),
    );
  }

  get newestNeeds(): PointNeeds {
    return new PointNeeds(this.survey, this.lastContent);
  }

  /** A missing manifest needs nothing. Rejects with {@link CorruptPointError}. */
  async needsOf(point: Point | Pin): Promise<PointNeeds> {
    const content = this.soundContentOf(point);
    const names = new Set(content.manifests.map(({ name }) => name));
    const listed = this.survey.objects.filter(
      ({ name, capturedMs }) => capturedMs !== undefined && names.has(name),
    );
    const state = await this.folder.readState(listed, this.pause, content.ceilings);
    if (state.corrupt.length > 0) throw new CorruptPointError(state.corrupt[0]!);
    return new PointNeeds(state, content);
  }

  /** The needs of the newest state, of the pins and of `points`, one at a time. Rejects with {@link CorruptPointError}. */
  async *needs(points: readonly Point[]): AsyncIterable<PointNeeds> {
    if (this.survey.corrupt.length > 0) throw new CorruptPointError(this.survey.corrupt[0]!);
    yield this.newestNeeds;
    for (const each of [...this.pins, ...points]) yield await this.needsOf(each);
  }

  /**
   * Leaves out the points that follow two adjacent ones. A state inherits from the state before it, so it needs only
   * what the start of its run needs, and younger objects. The second point is for a new leader that has read an entry
   * before the first point, and has published its own after that.
   */
  startsOfRuns(points: readonly Point[]): Point[] {
    let wholeBefore = 0;
    return points.filter((point, slot) => {
      if (!areAdjacent(points[slot - 1], point)) wholeBefore = 0;
      if (wholeBefore >= 2) return false;
      if (!this.isBroken(point)) wholeBefore++;
      return true;
    });
  }
}
