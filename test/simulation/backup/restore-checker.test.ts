import { describe, expect, it } from 'vitest';
import { INPUT_TOPIC, Ledger, type LedgerRecord, type Write } from './ledger.ts';
import { type Circumstances, checkRestore, type Report } from './restore-checker.ts';

const REPORTED_MS = 1_000;
const TABLE = 'table';
const timeOf = (ms: number): string => new Date(ms).toISOString();

/** A ledger with the partitions `plain-0` and `table-0`, of which the second is compacted. */
class Scene {
  private readonly ledger = new Ledger('A');

  constructor() {
    for (const name of [INPUT_TOPIC, TABLE]) this.ledger.topic(name, name, name === TABLE, 0);
  }

  /** A DeleteRecords for `plain-0`. */
  trim(offset: number, sentMs: number): this {
    this.ledger.topics.get(INPUT_TOPIC)!.trims.push({ partition: 0, offset, sentMs });
    return this;
  }

  /** A write that was sent and acknowledged at `ms`. With `Infinity` it is an aborted transaction. */
  write(
    ms: number,
    isTransaction: boolean,
    ...records: [topic: string, key?: string, value?: null][]
  ): Write {
    const { ledger } = this;
    const write = Object.assign(ledger.begin('writer', isTransaction), { sentMs: ms, toldMs: ms });
    for (const [topicId, key = 'key', value = 'value'] of records)
      write.records.push({
        id: ledger.newId(),
        topicId,
        partition: 0,
        key,
        value,
        offset: ledger.endOf(topicId, 0),
      });
    return write;
  }

  /** The broken rules if a client reads `records` and `commits`. */
  check(
    records: readonly LedgerRecord[],
    more: Partial<Report & Circumstances> = {},
    commits: Write['commit'][] = [],
  ): string[] {
    const partitions = [INPUT_TOPIC, TABLE].map(topic => ({
      topic,
      topicId: topic,
      partition: 0,
      endOffset: this.ledger.endOf(topic, 0),
      records: records
        .filter(({ topicId }) => topicId === topic)
        .map(each => ({ ...each, offset: each.offset! })),
    }));
    const names = { backup: 'A', clusterId: 'B', newest: timeOf(2_000), completeUntil: timeOf(REPORTED_MS) };
    const losses = {
      notCovered: [],
      stale: [],
      gaps: [],
      missingStarts: [],
      damaged: [],
      lost: [],
      overCompacted: [],
    };
    const report = {
      ...names,
      ...losses,
      doubtfulTransactions: [],
      undoesCommits: false,
      remoteSegments: 0,
      ...more,
    };
    const circumstances = { skewMs: 0, untilMs: 2_000, isHarmed: false, completeMs: undefined, ...more };
    const reading = { partitions, commits: commits.map(commit => commit!) };
    return [
      ...new Set(checkRestore(this.ledger, report, reading, circumstances).map(({ invariant }) => invariant)),
    ];
  }
}

describe('the checker of a restore', () => {
  it('wants the records from before the reported time, and allows later ones', () => {
    const scene = new Scene();
    const [early, late] = [500, 1_500].map(ms => scene.write(ms, false, [INPUT_TOPIC]).records[0]!);
    expect(scene.check([early!])).toEqual([]);
    expect(scene.check([early!, late!])).toEqual([]);
    expect(scene.check([])).toEqual(['restore-loss']);
    expect(scene.check([early!, late!], { untilMs: 1_200 })).toEqual(['restore-surplus']);
  });

  it('accepts a loss only at the offsets that the report names, and only with a cause', () => {
    const scene = new Scene();
    const [first, second] = scene.write(500, false, [INPUT_TOPIC], [INPUT_TOPIC]).records;
    const gaps = [{ partition: 'plain-0', firstOffset: 0, lastOffset: 0 }];
    const named = { gaps, lost: gaps, isHarmed: true };
    expect(scene.check([second!], named)).toEqual([]);
    expect(scene.check([], named)).toEqual(['restore-loss']);
    expect(scene.check([first!, second!], named)).toEqual(['false-alarm']);
    expect(scene.check([second!], { ...named, isHarmed: false })).toEqual(['false-alarm']);
  });

  it('demands the plain records from before the time of a listed point, whatever the report says', () => {
    const scene = new Scene();
    scene.write(REPORTED_MS + 100, false, [INPUT_TOPIC]);
    expect(scene.check([], { listedTime: timeOf(REPORTED_MS + 50) })).toEqual([]);
    expect(scene.check([], { listedTime: timeOf(REPORTED_MS + 200) })).toEqual(['restore-loss']);
  });

  it('refuses a report whose time is before the last undisturbed rounds', () => {
    expect(new Scene().check([], { completeMs: REPORTED_MS + 1 })).toEqual(['false-alarm']);
  });

  it('lets an undisturbed report name only the records of a recent DeleteRecords', () => {
    const lost = [{ partition: `${INPUT_TOPIC}-0`, firstOffset: 0, lastOffset: 4, reason: 'deleted' }];
    const check = (scene: Scene) => scene.check([], { lost, completeMs: 0 });
    expect(check(new Scene().trim(5, REPORTED_MS - 2_000))).toEqual([]);
    expect(check(new Scene().trim(4, REPORTED_MS - 2_000))).toEqual(['false-alarm']);
    expect(check(new Scene().trim(5, REPORTED_MS - 7_000))).toEqual(['false-alarm']);
    expect(check(new Scene())).toEqual(['false-alarm']);
  });

  it('lets a start be missing only if a client has deleted it during the round', () => {
    const lost = [{ partition: `${INPUT_TOPIC}-0`, firstOffset: 0, lastOffset: 4, reason: 'missing-start' }];
    const more = { lost, missingStarts: lost, roundsEndMs: REPORTED_MS + 9_000 };
    expect(new Scene().trim(5, REPORTED_MS + 7_000).check([], more)).toEqual([]);
    expect(new Scene().trim(5, REPORTED_MS + 10_000).check([], more)).toEqual(['false-alarm']);
    expect(new Scene().trim(4, REPORTED_MS + 7_000).check([], more)).toEqual(['false-alarm']);
    expect(new Scene().check([], more)).toEqual(['false-alarm']);
  });

  it('refuses a record of another cluster, and one of an aborted transaction', () => {
    const scene = new Scene();
    const [aborted] = scene.write(Infinity, true, [INPUT_TOPIC]).records;
    expect(scene.check([aborted!])).toEqual(['restore-surplus']);
    expect(scene.check([{ ...aborted!, id: 'B:1' }])).toEqual(['restore-surplus']);
  });

  it('wants a later transaction whole or not at all, and not without the one before it', () => {
    const scene = new Scene();
    const first = scene.write(1_500, true, [INPUT_TOPIC], [TABLE]).records;
    const second = scene.write(1_600, true, [INPUT_TOPIC]).records;
    expect(scene.check([])).toEqual([]);
    expect(scene.check(first)).toEqual([]);
    expect(scene.check(first.slice(1))).toEqual(['half-transaction']);
    expect(scene.check(second)).toEqual(['half-transaction']);
    expect(scene.check(first.slice(1), { doubtfulTransactions: ['plain-0'] })).toEqual([]);
  });

  it('wants each key of a compacted topic with its value of the reported time, or a later one', () => {
    const scene = new Scene();
    const [old, due, later] = [400, 500, 1_500].map(ms => scene.write(ms, true, [TABLE]).records[0]!);
    expect(scene.check([due!])).toEqual([]);
    expect(scene.check([later!])).toEqual([]);
    expect(scene.check([old!])).toEqual(['restore-loss']);
    expect(scene.check([])).toEqual(['restore-loss']);
  });

  it('lets a tombstone go only with the values before it', () => {
    const scene = new Scene();
    const [value] = scene.write(500, false, [TABLE], [TABLE, 'key', null]).records;
    expect(scene.check([])).toEqual([]);
    expect(scene.check([value!])).toEqual(['restore-loss']);
  });

  it("wants a group's last commit, and no offset beyond it", () => {
    const scene = new Scene();
    const write = scene.write(500, true, [INPUT_TOPIC], [INPUT_TOPIC]);
    write.commit = { id: 'commit', group: 'group', offset: 1 };
    expect(scene.check(write.records, {}, [write.commit])).toEqual([]);
    expect(scene.check(write.records)).toEqual(['restore-loss']);
    expect(scene.check(write.records, {}, [{ ...write.commit, offset: 2 }])).toEqual(['restore-offset']);
  });
});
