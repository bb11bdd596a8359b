import type { HostAndPort } from '../../../common/client/connection/network-client.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { AnswerLimit } from './answer-limit.ts';

/** An address is asked this long after the one before it, unless that one fails sooner. */
const HEAD_START_MS = 500;

/**
 * Asks the addresses in their order without waiting for a silent one, and resolves to the first answer. If all fail, or
 * none answers within `limitMs`, it resolves to the failures, with `undefined` for an address that was silent. The
 * look-ups of their names do not count.
 */
export function firstAnswer<T>(
  runtime: Runtime,
  addresses: readonly HostAndPort[],
  limitMs: number,
  ask: (address: HostAndPort, isOver: () => boolean) => Promise<T | KafkaError>,
): Promise<{ from: HostAndPort; answer: T } | (KafkaError | undefined)[]> {
  const failures = addresses.map((): KafkaError | undefined => undefined);
  // Every address is asked in the first half of the time.
  const headStartMs = Math.min(HEAD_START_MS, limitMs / 2 / addresses.length);
  let headStart: Timer | undefined;
  let limit: AnswerLimit | undefined;
  let isOver = false;
  return new Promise<{ from: HostAndPort; answer: T } | typeof failures>((resolve, reject) => {
    let asked = 0;
    const askNext = (): void => {
      headStart?.cancel();
      if (failures.every(each => each !== undefined)) resolve(failures);
      if (isOver || asked === addresses.length) return;
      const index = asked++;
      const from = addresses[index]!;
      headStart = runtime.timers.after(headStartMs, askNext);
      limit!.exclude(from.host);
      ask(from, () => isOver).then(answer => {
        if (!(answer instanceof KafkaError)) return resolve({ from, answer });
        failures[index] = answer;
        askNext();
      }, reject);
    };
    limit = new AnswerLimit(runtime, limitMs, () => resolve([...failures]));
    askNext();
  }).finally(() => {
    isOver = true;
    headStart?.cancel();
    limit?.cancel();
  });
}
