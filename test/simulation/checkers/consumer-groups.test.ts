import { describe, expect, it } from 'vitest';
import { checkConsumerGroups, GROUP_WRITER } from './consumer-groups.ts';
import { EMPTY, P, STRICT } from './history-builder.ts';
import { History } from './history.ts';

function group() {
  const history = new History(() => 0);
  return {
    history,
    assign(member: string, epoch: number) {
      history.record(member, { kind: 'groupAssigned', protocol: 'consumer', epoch, partitions: [P] });
    },
    commit(member: string, epoch: number, offset: number, error = 'NONE') {
      const op = history.newOp();
      history.record(member, { kind: 'groupCommit', op, partition: P, epoch, offset });
      history.record(member, { kind: 'groupCommitted', op, error });
      return op;
    },
    tell(op: number | undefined, offset: number) {
      history.record('b', { kind: 'groupOffset', partition: P, op, offset, asked: history.events.length });
    },
    found: () => checkConsumerGroups(history, EMPTY, STRICT).map(({ invariant }) => invariant),
  };
}

describe('the checker of consumer groups', () => {
  it('finds two owners in one epoch', () => {
    const { assign, found } = group();
    assign('a', 2);
    assign('b', 3);
    expect(found()).toEqual([]);
    assign('a', 3);
    expect(found()).toEqual(['G2']);
  });

  it('finds a commit of a former owner that was taken', () => {
    const { assign, commit, found } = group();
    assign('a', 2);
    commit('a', 2, 1);
    assign('b', 3);
    commit('a', 2, 2, 'STALE_MEMBER_EPOCH');
    expect(found()).toEqual([]);
    commit('a', 2, 2);
    expect(found()).toEqual(['G2']);
  });

  it('lets a commit without a clear answer take effect late, but finds lost, refused and changed ones', () => {
    const { commit, tell, found } = group();
    const unclear = commit('a', 2, 1, 'NOT_COORDINATOR');
    const replaced = commit('a', 2, 2);
    const last = commit('a', 2, 3);
    const refused = commit('a', 2, 4, 'UNKNOWN_MEMBER_ID');
    tell(last, 3);
    tell(unclear, 1);
    expect(found()).toEqual([]);
    tell(undefined, -1);
    tell(replaced, 2);
    tell(refused, 4);
    tell(last, 5);
    expect(found()).toEqual(['G4', 'G4', 'G4', 'G4']);
  });

  it('finds a record that nobody has read', () => {
    const { history, found } = group();
    history.record(GROUP_WRITER, {
      kind: 'keyedSend',
      op: 1,
      partition: P,
      records: [{ key: 'k', value: 'v' }],
    });
    history.record(GROUP_WRITER, { kind: 'keyedSent', op: 1, offset: 0 });
    expect(found()).toEqual(['skipped']);
    history.record('a', { kind: 'groupRead', partition: P, offsets: [0] });
    expect(found()).toEqual([]);
  });
});
