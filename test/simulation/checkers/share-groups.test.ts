import { describe, expect, it } from 'vitest';
import { EMPTY, P, STRICT } from './history-builder.ts';
import { History } from './history.ts';
import { checkShareGroups, SHARE_WRITER, unfinishedRecords } from './share-groups.ts';

/** A share group whose members do what a test says, one step each ms. */
class ShareHistory {
  private nowMs = 0;
  readonly history = new History(() => this.nowMs++);

  constructor(ordersKeys = true) {
    this.history.record('admin', { kind: 'shareGroup', ordersKeys });
  }

  /** Acknowledged records with these keys, from offset 0 on. */
  write(...keys: string[]): this {
    const op = this.history.newOp();
    const records = keys.map((key, index) => ({ key, value: `${index}` }));
    this.history.record(SHARE_WRITER, { kind: 'keyedSend', op, partition: P, records });
    this.history.record(SHARE_WRITER, { kind: 'keyedSent', op, offset: 0 });
    return this;
  }

  get(process: string, offset: number, key: string, { deliveryCount = 1, askedBefore = 0 } = {}): this {
    const asked = this.history.events.length - askedBefore;
    this.history.record(process, { kind: 'shareAcquired', partition: P, offset, key, deliveryCount, asked });
    return this;
  }

  begin(process: string, offset: number, isFinal = true): number {
    const op = this.history.newOp();
    this.history.record(process, { kind: 'shareEnding', op, partition: P, offset, isFinal });
    return op;
  }

  end(process: string, op: number, error = 'NONE', isLocked = false): this {
    this.history.record(process, { kind: 'shareEnded', op, error, isLocked });
    return this;
  }

  accept(process: string, offset: number): this {
    return this.end(process, this.begin(process, offset));
  }

  get found(): string[] {
    return checkShareGroups(this.history, EMPTY, STRICT).map(
      ({ invariant, message }) => `${invariant}: ${message}`,
    );
  }
}

describe('the checker of share groups', () => {
  it('is content with members that divide records, give some back and lose their locks', () => {
    const run = new ShareHistory().write('a', 'b', 'a').get('m', 0, 'a').get('n', 1, 'b');
    run
      .end('m', run.begin('m', 0, false))
      .get('n', 0, 'a', { deliveryCount: 2 })
      .accept('n', 0);
    run.get('m', 2, 'a').get('n', 2, 'a', { deliveryCount: 2 }).accept('n', 2).accept('n', 1);
    // The record is finished: what its former holder says is passed over.
    run.accept('m', 2);
    expect(run.found).toEqual([]);
    expect(unfinishedRecords(run.history)).toEqual([]);
  });

  it('finds a record that comes back after its acceptance was answered', () => {
    const run = new ShareHistory().write('a').get('m', 0, 'a').accept('m', 0).get('n', 0, 'a');
    expect(run.found).toEqual([`G8: n got ${P}@0 again after it was accepted`]);
    const early = new ShareHistory().write('a').get('m', 0, 'a').accept('m', 0);
    expect(early.get('n', 0, 'a', { askedBefore: 2 }).found).toEqual([]);
  });

  it('finds a record that two members had at a time', () => {
    const run = new ShareHistory().write('a').get('m', 0, 'a').get('n', 0, 'a');
    run.end('m', run.begin('m', 0, false)).accept('n', 0);
    expect(run.found).toEqual([`G8: m and n had ${P}@0 at the same time`]);
    const taken = new ShareHistory().write('a').get('m', 0, 'a').get('n', 0, 'a').accept('n', 0);
    taken.end('m', taken.begin('m', 0), 'INVALID_RECORD_STATE', true);
    expect(taken.found).toEqual([`G8: ${P}@0 was taken from m before its lock was over`]);
  });

  it('finds records that nobody has accepted', () => {
    const run = new ShareHistory().write('a', 'b').get('m', 0, 'a').accept('m', 0).get('m', 1, 'b');
    run.end('m', run.begin('m', 1), 'INVALID_RECORD_STATE');
    expect(run.found).toEqual([`G8: 1 records were never accepted by any member, the first is ${P}@1`]);
  });

  it('finds a key that is out of order, if the group keeps the order', () => {
    const of = (ordersKeys: boolean): string[] => {
      const run = new ShareHistory(ordersKeys).write('a', 'b', 'a').get('m', 0, 'a').get('n', 2, 'a');
      return run.accept('m', 0).accept('n', 2).get('m', 1, 'b').accept('m', 1).found;
    };
    expect(of(true)).toEqual([`key-order: n got ${P}@2 of key a before 0 was accepted`]);
    expect(of(false)).toEqual([]);
  });
});
