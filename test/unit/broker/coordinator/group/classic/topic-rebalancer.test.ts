import { describe, expect, it } from 'vitest';
import { GroupHarness, type JoinOptions } from '../group-harness.ts';

const SECOND = 1_000;

/** Partitions of topics as the leader of a group writes them down: `assignment({ t: [0, 1] })`. */
function assignment(topics: Record<string, number[]>): string {
  const parts = [int(0, 2), int(Object.keys(topics).length, 4)];
  for (const [topic, partitions] of Object.entries(topics)) {
    parts.push(int(topic.length, 2), Buffer.from(topic), int(partitions.length, 4));
    for (const partition of partitions) parts.push(int(partition, 4));
  }
  return Buffer.concat([...parts, int(0, 4)]).toString();
}

function int(value: number, size: number): Buffer {
  const buffer = Buffer.alloc(size);
  buffer.writeIntBE(value, 0, size);
  return buffer;
}

/** A group of one member, with what its client does. */
class Client {
  readonly h: GroupHarness;
  readonly options: JoinOptions;
  memberId = '';
  generationId = 0;

  constructor(h: GroupHarness, options: JoinOptions = {}) {
    this.h = h;
    this.options = options;
  }

  static async joined(assigned: string, options: JoinOptions = {}): Promise<Client> {
    const client = new Client(await GroupHarness.started({ initialRebalanceDelayMs: 0 }), options);
    await client.join(assigned);
    return client;
  }

  async join(assigned: string): Promise<void> {
    const { h, options } = this;
    let answer = h.join({ ...options, memberId: this.memberId });
    await h.clock.pass(1);
    if (answer.get().error === 'MEMBER_ID_REQUIRED') {
      answer = h.join({ ...options, memberId: answer.get().memberId! });
      await h.clock.pass(1);
    }
    const { memberId, generationId } = answer.get();
    this.memberId = memberId!;
    this.generationId = generationId!;
    const synced = h.sync(this.memberId, this.generationId, { [this.memberId]: assigned });
    await h.clock.settle();
    expect(synced.get().error).toBe('NONE');
  }

  /** Sends heartbeats for so long; joins when it is told to. Returns how often that was. */
  async live(ms: number, assigned: string): Promise<number> {
    let rebalances = 0;
    for (let passed = 0; passed < ms; passed += SECOND) {
      await this.h.clock.pass(SECOND);
      const { instance = null } = this.options;
      if ((await this.h.heartbeat(this.memberId, this.generationId, instance)) === 'NONE') continue;
      rebalances++;
      await this.join(assigned);
    }
    return rebalances;
  }

  topicAppears(name: string, partitions = 1, isNew = true): void {
    this.h.coordinator.onTopicsGrown([{ name, partitions, isNew }], 1);
  }
}

const NOTHING = assignment({});

describe('a group of consumers', () => {
  it('that misses a topic which has appeared is rebalanced once, and not again if its leader leaves the topic out', async () => {
    const client = await Client.joined(NOTHING);
    client.topicAppears('t');
    expect(await client.live(4 * SECOND, NOTHING)).toBe(0);
    expect(await client.live(3 * SECOND, NOTHING)).toBe(1);
    expect(await client.live(900 * SECOND, NOTHING)).toBe(0);
  });

  it('that has found the topic by itself is left alone', async () => {
    const client = await Client.joined(NOTHING);
    client.topicAppears('t');
    await client.join(assignment({ t: [0] }));
    expect(await client.live(60 * SECOND, NOTHING)).toBe(0);
  });

  it('has the time to find new partitions by itself', async () => {
    const client = await Client.joined(assignment({ t: [0] }));
    client.topicAppears('t', 2, false);
    expect(await client.live(320 * SECOND, NOTHING)).toBe(0);
    expect(await client.live(20 * SECOND, assignment({ t: [0, 1] }))).toBe(1);
    expect(await client.live(400 * SECOND, NOTHING)).toBe(0);
  });

  it('is left alone where it has not subscribed to the topic, or its assignment is not known', async () => {
    const other = await Client.joined(NOTHING);
    other.topicAppears('other');
    expect(await other.live(60 * SECOND, NOTHING)).toBe(0);
    const unreadable = await Client.joined('a text');
    unreadable.topicAppears('t');
    expect(await unreadable.live(60 * SECOND, NOTHING)).toBe(0);
    const connect = await Client.joined(NOTHING, { type: 'connect' });
    connect.topicAppears('t');
    expect(await connect.live(60 * SECOND, NOTHING)).toBe(0);
  });

  it('whose pattern matches nothing yet looks again, ever more rarely, while topics appear', async () => {
    const client = await Client.joined(NOTHING, { topics: [] });
    let rebalances = 0;
    for (let i = 0; i < 1800; i++) {
      client.topicAppears(`topic-${i}`);
      rebalances += await client.live(SECOND, NOTHING);
    }
    expect(rebalances).toBeGreaterThan(5);
    expect(rebalances).toBeLessThan(12);
  });

  it('waits with such a rebalance for a static member that is being restarted', async () => {
    const client = await Client.joined(NOTHING, { instance: 'i', sessionTimeoutMs: 45_000 });
    await client.h.clock.pass(8 * SECOND);
    client.topicAppears('t');
    await client.h.clock.pass(20 * SECOND);
    expect(await client.h.heartbeat(client.memberId, client.generationId, 'i')).toBe('NONE');
    expect(await client.live(20 * SECOND, assignment({ t: [0] }))).toBe(1);
  });
});
