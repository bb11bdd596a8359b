import { machineOf } from '../../../common/client/admin/broker-machines.ts';
import { durationText } from '../../../common/base/text/time-text.ts';
import type { ClockOffset } from '../../../common/client/admin/describe-broker.ts';
import { restOf, someOf } from '../some-of.ts';
import { type Problem, problem } from './problem.ts';
import type { Survey } from './survey.ts';

/** A restore keeps transactions whole only if the brokers' clocks differ by less than this. */
const AMONG_BROKERS_MS = 2_000;
/** A larger difference from a client's clock upsets the validity of tokens and certificates. */
const FROM_CLIENT_MS = 5_000;

export const CLOCK_ADVICE =
  'Let all machines take their time from a server (NTP): retention, tokens and certificates depend on it.';

/**
 * Says how a clock differs from this machine's, as in `10 min ahead of that of this machine`. Returns `undefined` if
 * it may be right.
 */
export function differenceFromHere(clock: ClockOffset): string | undefined {
  const words = differenceOf(clock, 0, FROM_CLIENT_MS);
  return words && `${words} that of this machine`;
}

/**
 * Brokers whose clocks differ from those of the others. If all agree, they are compared with this machine, whose own
 * clock may be the wrong one.
 */
export function* clockProblems({ reports }: Survey): Iterable<Problem> {
  const clocks = reports.flatMap(({ broker, clock }) =>
    clock === undefined ? [] : [{ ...broker, ...clock }],
  );
  const gapMs = Math.max(...clocks.map(({ minMs }) => minMs)) - Math.min(...clocks.map(({ maxMs }) => maxMs));
  const areApart = gapMs > AMONG_BROKERS_MS;
  // The median stands for the right time. This machine decides between two halves of the brokers.
  const offsets = [...clocks.map(({ minMs }) => minMs), ...(clocks.length % 2 === 0 ? [0] : [])];
  const medianMs = offsets.sort((a, b) => a - b)[offsets.length >> 1]!;
  const wrong = clocks.flatMap(clock => {
    const words = areApart ? differenceOf(clock, medianMs, AMONG_BROKERS_MS / 2) : differenceFromHere(clock);
    return words === undefined ? [] : [{ host: machineOf(clock), text: `broker ${clock.id} is ${words}` }];
  });
  if (wrong.length === 0) return;
  const hosts = [...new Set(wrong.map(({ host }) => host)), ...(areApart ? [] : ['this machine'])];
  const names = wrong.map(({ text }) => `that of ${text}${areApart ? ' the others' : ''}`);
  yield problem(
    'clock-wrong',
    `Clocks differ: ${someOf(names)}`,
    'Records may be refused or deleted early, logins may fail, and a restore may split transactions.',
    `${CLOCK_ADVICE} To see whether they do, run on ${someOf(hosts)}: timedatectl`,
    restOf(names),
  );
}

/** A slow answer is no evidence: the whole range of the offset must be more than `limitMs` from `rightMs`. */
function differenceOf({ minMs, maxMs }: ClockOffset, rightMs: number, limitMs: number): string | undefined {
  if (minMs - rightMs > limitMs) return `${durationText(minMs - rightMs)} ahead of`;
  return rightMs - maxMs > limitMs ? `${durationText(rightMs - maxMs)} behind` : undefined;
}
