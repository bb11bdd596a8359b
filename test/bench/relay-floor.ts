import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { temporaryFolder } from '../support/processes/broker-target.ts';
import { freePort } from '../support/processes/free-ports.ts';
import { type ServerCommand, ServerProcess } from '../support/processes/server-process.ts';
import type { AtEnd } from './bench-case.ts';
import { Channel } from '../support/load/channel.ts';
import { eachMessage, HEADER_BYTES, Kind, messageOf, numberOf, RELAY_NODES } from './floor/relay-messages.ts';
import { recordsOf, type Schedule, type Services, VALUE_BYTES } from './service-load.ts';
import { tlsListener } from '../support/security/tls-listener.ts';

const PROGRAM = fileURLToPath(new URL('./floor/relay.ts', import.meta.url));
const VALUE = Buffer.alloc(VALUE_BYTES, 'x');
/** The defaults of franz-go. */
const HEARTBEAT_MS = 3_000;
const COMMIT_MS = 5_000;
const PATIENCE_MS = 30_000;

class RelayNode extends ServerProcess {
  readonly folder: string;
  readonly port: number;
  private readonly args: readonly string[];

  constructor(parent: string, pemFile: string, port: number, ports: readonly number[]) {
    super('floor', join(parent, `${port}.log`));
    this.folder = join(parent, `${port}`);
    this.port = port;
    this.args = [PROGRAM, this.folder, pemFile, port, ...ports.filter(other => other !== port)].map(String);
    mkdirSync(this.folder);
  }

  storedBytes(): number {
    return readdirSync(this.folder).reduce((sum, name) => sum + statSync(join(this.folder, name)).size, 0);
  }

  protected command(): ServerCommand {
    return { file: process.execPath, args: this.args };
  }

  protected async isReady(): Promise<boolean> {
    return this.logTail().includes('ready');
  }
}

/** Three processes of floor/relay.ts, and clients that use them as the real clients use three brokers. */
export class RelayFloor {
  private readonly nodes: readonly RelayNode[];
  private readonly topics: number;
  private readonly partitionsPerTopic: number;
  /** The bytes of all records so far, which the files of each node must have. */
  private producedBytes = 0;
  /** Acknowledgements and deliveries that have not come yet. */
  private readonly awaited = new Set<string>();
  private readonly channels: Channel[] = [];
  private readonly timers: NodeJS.Timeout[] = [];
  private failure: unknown;

  private constructor(nodes: readonly RelayNode[], topics: number, partitionsPerTopic: number) {
    this.nodes = nodes;
    this.topics = topics;
    this.partitionsPerTopic = partitionsPerTopic;
  }

  static async start(topics: number, partitionsPerTopic: number, atEnd: AtEnd): Promise<RelayFloor> {
    const folder = temporaryFolder('bench-floor');
    const { ownFile } = (await tlsListener(folder.path)).access;
    const ports: number[] = [];
    while (ports.length < RELAY_NODES) ports.push(await freePort());
    const nodes = ports.map(port => new RelayNode(folder.path, ownFile, port, ports));
    atEnd(() => Promise.all(nodes.map(node => node.kill())).then(() => folder.remove()));
    await Promise.all(nodes.map(node => node.start()));
    return new RelayFloor(nodes, topics, partitionsPerTopic);
  }

  /** The mean over the nodes. */
  residentMb(): number {
    return this.nodes.reduce((sum, node) => sum + node.residentBytes(), 0) / RELAY_NODES / 1e6;
  }

  /**
   * Returns the CPU time of all nodes in each measured phase, in percent of a core. Throws unless every record is
   * acknowledged, reaches each of its groups once, and is in the files of all nodes.
   */
  async run(services: Services, schedule: Schedule): Promise<number[]> {
    try {
      for (const [index, group] of services.groups.entries())
        for (let member = 0; member < group.members; member++) this.consume(services, index, member);
      await this.settle();
      const cpus = await this.produce(services, schedule);
      for (const timer of this.timers.splice(0)) clearTimeout(timer);
      await this.settle();
      const stored = this.nodes.map(node => node.storedBytes());
      if (stored.some(bytes => bytes !== this.producedBytes))
        throw new Error(
          `the floor has acknowledged ${this.producedBytes} bytes, and its nodes have ${stored}`,
        );
      return cpus;
    } finally {
      for (const timer of this.timers.splice(0)) clearTimeout(timer);
      for (const channel of this.channels.splice(0)) channel.end();
    }
  }

  private async produce({ producers, lingerMs, groups }: Services, schedule: Schedule): Promise<number[]> {
    const senders = Array.from({ length: producers }, () => ({
      channels: this.nodes.map(node => this.connect(node, 'producer')),
      lingering: this.nodes.map((): Buffer[] => []),
    }));
    const samples: [cpuSeconds: number, atMs: number][] = [];
    const startMs = performance.now();
    for (const [number, [dueUs, producer, topic]] of recordsOf(schedule).entries()) {
      const waitMs = startMs + dueUs / 1000 - performance.now();
      if (waitMs > 0) await sleep(waitMs);
      if (schedule.marks.includes(number))
        samples.push([this.nodes.reduce((sum, node) => sum + node.cpuSeconds(), 0), performance.now()]);
      const partition = topic * this.partitionsPerTopic + (number % this.partitionsPerTopic);
      for (const [index, { topics }] of groups.entries())
        if (topics.includes(topic)) this.awaited.add(`group ${index}: ${number}`);
      const { channels, lingering } = senders[producer]!;
      const leader = partition % RELAY_NODES;
      // The records that a producer has for one leader within the linger share a write.
      if (lingering[leader]!.push(this.record('producer', partition, number)) === 1)
        setTimeout(() => channels[leader]!.write(Buffer.concat(lingering[leader]!.splice(0))), lingerMs);
    }
    return samples.slice(1).map(([cpuSeconds, atMs], phase) => {
      const [cpuBefore, beforeMs] = samples[phase]!;
      return (100 * (cpuSeconds - cpuBefore)) / ((atMs - beforeMs) / 1000);
    });
  }

  /** A member waits at each node for its share of the partitions. It also sends heartbeats and commits. */
  private consume({ groups }: Services, group: number, member: number): void {
    const { topics, members } = groups[group]!;
    const partitions = Array.from({ length: this.topics * this.partitionsPerTopic }, (_, at) => at).filter(
      at => topics.includes(Math.floor(at / this.partitionsPerTopic)) && at % members === member,
    );
    const fetch = messageOf(Kind.fetch);
    for (const [index, node] of this.nodes.entries()) {
      // The first answer, which has no records, shows that the node knows the subscriptions.
      const subscribed = `subscriptions of member ${member} of group ${group} at node ${index}`;
      this.awaited.add(subscribed);
      const channel = this.connect(node, `group ${group}`, () => {
        this.awaited.delete(subscribed);
        channel.write(fetch);
      });
      const led = partitions.filter(partition => partition % RELAY_NODES === index);
      channel.write(Buffer.concat([...led.map(partition => messageOf(Kind.subscribe, partition)), fetch]));
    }
    const name = `commits of member ${member} of group ${group}`;
    const offsetsPartition = this.topics * this.partitionsPerTopic + group;
    const coordinator = this.connect(this.nodes[offsetsPartition % RELAY_NODES]!, name);
    let commits = 0;
    this.timers.push(
      setInterval(() => coordinator.write(messageOf(Kind.heartbeat)), HEARTBEAT_MS),
      setInterval(() => coordinator.write(this.record(name, offsetsPartition, commits++)), COMMIT_MS),
    );
  }

  private record(sender: string, partition: number, number: number): Buffer {
    const message = messageOf(Kind.produce, partition, number, [VALUE]);
    this.producedBytes += message.length;
    this.awaited.add(`${sender}: ${number}`);
    return message;
  }

  /** The records in the answers count as received by `receiver`. */
  private connect({ port }: RelayNode, receiver: string, afterAnswer?: () => void): Channel {
    const onAnswer = (bytes: Buffer, start: number): void => {
      eachMessage(bytes.subarray(start, start + 4 + bytes.readInt32BE(start)), HEADER_BYTES, record => {
        const arrival = `${receiver}: ${numberOf(record)}`;
        if (!this.awaited.delete(arrival))
          throw new Error(`the floor has sent an unexpected record to ${arrival}`);
      });
      afterAnswer?.();
    };
    const channel = new Channel(
      { port, hasTls: true },
      { onAnswer, onFailure: error => (this.failure ??= error) },
    );
    this.channels.push(channel);
    return channel;
  }

  private async settle(): Promise<void> {
    const deadline = performance.now() + PATIENCE_MS;
    while (this.awaited.size > 0 && this.failure === undefined) {
      if (performance.now() > deadline) throw new Error(`the floor has not answered ${[...this.awaited][0]}`);
      await sleep(10);
    }
    if (this.failure !== undefined) throw this.failure;
  }
}
