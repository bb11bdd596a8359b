import { expect, test } from 'vitest';
import { CORRUPTION_HOLDS } from '../../../../../src/broker/healing/corruption/corruption-watch.ts';
import { OWN_HOLDS } from '../../../../../src/broker/log/state/holds.ts';
import { uncopiedHold } from '../../../../../src/broker/tiered/local/local-retention.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { explainHolds } from '../../../../../src/programs/diagnosis/why/why-disk.ts';
import { WHY_COMMANDS } from '../../../../../src/programs/tools/odradek/why/why-commands.ts';

type Holds = { deletion: string; reasonIndex: number; bytes: number }[] | null;
const HOLD = { deletion: 'retention', reasonIndex: 0, bytes: 1_000 };

/** Each entry of `ofTopics` is a topic with one partition. */
function explained(holdReasons: string[] | null, ofTopics: Holds[], errorCode = 0) {
  const partition = { partitionIndex: 0, partitionSize: 1_000, offsetLag: 0, isFutureKey: false };
  const topics = ofTopics.map((holds, at) => ({ name: `t${at}`, partitions: [{ ...partition, holds }] }));
  const results = [
    {
      errorCode,
      logDir: '/a',
      topics,
      totalBytes: 1,
      usableBytes: 1,
      isCordoned: false,
      device: -1,
      kept: null,
    },
  ];
  const answer = {
    throttleTimeMs: 0,
    errorCode: 0,
    results,
    holdReasons,
    directories: null,
    unusedDirectories: null,
  };
  return explainHolds([[1, answer]], (command, operands) => [command, ...operands].join(' '));
}

test.each([
  ['Apache Kafka', () => explained(null, [null])],
  ['offline', () => explained([], [], Errors.KAFKA_STORAGE_ERROR)],
  ['since the last check', () => explained([], [null])],
])('unknown holds are not called absent: %s', (words, explain) => {
  const { answers, figures } = explain();
  expect(answers[0]).toMatch(new RegExp(`^The holds of broker 1 are unknown.*${words}`));
  expect(answers.join()).not.toMatch(/Nothing is held|No hold/);
  expect(figures.isComplete).toBe(false);
});

test('100,000 held topics get 20 rows, and every reason gets its total', () => {
  const tombstones = { deletion: 'tombstones', reasonIndex: 1, bytes: -1 };
  const { answers, held, figures } = explained(['A.', 'B.'], [[tombstones], ...Array(100_000).fill([HOLD])]);
  expect(answers).toEqual([
    expect.stringMatching(/^Hold 1 stops retention for up to 100(\.0)? MB in 100000 replicas\. A\.$/),
    'Hold 2 stops removal of any tombstones in 1 replica. B.',
  ]);
  expect([held.rows.length, figures.holds.length, figures.omittedHolds]).toEqual([20, 20, 99_981]);
});

test.each([...OWN_HOLDS, ...CORRUPTION_HOLDS, uncopiedHold(() => undefined)])(
  'the command exists in: $reason',
  ({ reason }) => {
    const [, name, subject] = /run: odradek why (\w+) (.*)$/.exec(explained([reason], [[HOLD]]).advice[0]!)!;
    expect(WHY_COMMANDS.map(({ usage }) => usage)).toContain(
      `${name} ${subject === 't0/0' ? '<partition>' : '[topic]'}`,
    );
  },
);
