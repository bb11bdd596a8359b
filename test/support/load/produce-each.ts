import { Channel } from './channel.ts';
import { checkProduced } from './prebuilt-requests.ts';

/** Sends `count` Produce requests over one connection, `window` of them in flight, and waits for their answers. */
export function produceEach(
  port: number,
  count: number,
  window: number,
  requestOf: (index: number) => Buffer,
): Promise<void> {
  return new Promise((resolve, reject) => {
    let sent = 0;
    let answered = 0;
    const onAnswer = (answer: Buffer, start: number): void => {
      checkProduced(answer, start);
      if (sent < count) channel.write(requestOf(sent++));
      if (++answered < count) return;
      channel.end();
      resolve();
    };
    const channel = new Channel({ port }, { onAnswer, onFailure: reject });
    while (sent < Math.min(window, count)) channel.write(requestOf(sent++));
  });
}
