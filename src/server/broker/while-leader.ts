import { Errors, KafkaError } from '../../protocol/errors.ts';
import type { Timers } from '../../runtime/runtime.ts';

/** How often an unanswered request is compared with the metadata, in ms. */
const LEADER_CHECK_MS = 500;

/**
 * Waits for `answer` as long as its broker leads what it was asked about; then rejects with `errorCode`. A broker that
 * is frozen or cut off never answers, and the caller would wait for the whole request timeout although another
 * broker leads by then. The request may still take effect, at any time: use `sendToLeader` if that would do harm.
 */
export function whileLeader<T>(
  timers: Timers,
  answer: Promise<T>,
  isLeader: () => boolean,
  errorCode: number = Errors.NOT_LEADER_OR_FOLLOWER,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const check = (): void => {
      if (isLeader()) timer = timers.after(LEADER_CHECK_MS, check);
      else reject(new KafkaError(errorCode));
    };
    let timer = timers.after(LEADER_CHECK_MS, check);
    answer.then(resolve, reject).finally(() => timer.cancel());
  });
}
