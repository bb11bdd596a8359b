import { Channel, type Endpoint } from './channel.ts';
import { checkProduced, plainBatch, produceFrame } from './prebuilt-requests.ts';

const EVERY_MS = 5;
const RECORDS = 10;
const RECORD_BYTES = 1_000;

/**
 * Sends ten records of 1 KB to partition 0 every 5 ms, whether or not earlier ones are answered (an open loop), and
 * measures how long each answer takes.
 */
export class PacedProducer {
  private readonly channel: Channel;
  private readonly timer: NodeJS.Timeout;
  private readonly sentAt: number[] = [];
  private latencies: number[] = [];
  private failure: unknown;

  constructor(endpoint: Endpoint, topic: string) {
    const request = produceFrame(topic, [{ index: 0, records: plainBatch(RECORD_BYTES, RECORDS) }]);
    this.channel = new Channel(endpoint, {
      onAnswer: (answer, start) => {
        this.latencies.push(performance.now() - this.sentAt.shift()!);
        checkProduced(answer, start);
      },
      onFailure: error => {
        this.failure = error;
      },
    });
    this.timer = setInterval(() => {
      this.sentAt.push(performance.now());
      this.channel.write(request);
    }, EVERY_MS);
  }

  /** Latencies in ms since the last call, sorted; those of requests not answered yet count as they are so far. */
  takeLatencies(): number[] {
    if (this.failure !== undefined) throw this.failure;
    const now = performance.now();
    const all = [...this.latencies, ...this.sentAt.map(sent => now - sent)].sort((a, b) => a - b);
    this.latencies = [];
    return all;
  }

  end(): void {
    clearInterval(this.timer);
    this.channel.end();
  }
}
