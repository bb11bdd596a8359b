import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { installSystemPackages } from '../clients/client-tools.ts';
import { type ClusterOptions, ClusterProcess } from '../processes/cluster-process.ts';
import { ODRADEK } from '../commands/dev-process.ts';
import { odradek } from '../processes/odradek-process.ts';
import { projectRoot } from '../checkout/project.ts';
import { type CommandOptions, runCommand } from '../processes/run-command.ts';
import type { ServerCommand } from '../processes/server-process.ts';

/** The host of the sandbox's own process. */
export const HOME = 1;
export const BROKER_PORT = 9092;
/** The delay line numbers its bottlenecks. Each host's own link has two, and so has each shared link. */
const [OUT_OF_HOST, INTO_HOST, FIRST_SHARED] = [16, 32, 1];

export const addressOf = (host: number): string => `10.77.0.${host}`;

export interface Bottleneck {
  readonly mbitPerSecond: number;
  /** The packets that would wait longer are dropped. */
  readonly queueMs: number;
}

export interface Distance {
  readonly roundTripMs: number;
  /** The share of the packets that is lost, in each direction. */
  readonly loss?: number;
  /** All these pairs of hosts share it. */
  readonly bottleneck?: Bottleneck;
}

/** Installs what {@link FarHosts} needs. Call it before the sandbox starts. */
export function installDelayLine(): Promise<unknown> {
  return installSystemPackages('gcc', 'libc6-dev', 'iproute2');
}

/** The hosts of a sandbox, joined only by delay-line.c. They begin without any distance. */
export class FarHosts {
  readonly all: readonly number[];
  private readonly tell: (...words: (string | number)[]) => Promise<string>;
  private nextShared = FIRST_SHARED;
  private clusters = 0;

  private constructor(all: readonly number[], tell: FarHosts['tell']) {
    this.all = all;
    this.tell = tell;
  }

  /** Makes the hosts 1 to `count`, at most 15. */
  static async create(count: number): Promise<FarHosts> {
    const all = Array.from({ length: count }, (_, index) => index + 1);
    const program = join(tmpdir(), 'delay-line');
    await runCommand('gcc', ['-O2', '-o', program, join(projectRoot, 'test/support/distance/delay-line.c')]);
    const shell = (lines: string[]) => runCommand('sh', ['-ec', lines.join('\n')]);
    // `ip netns` keeps its names in /run: this mount hides them from the machine.
    await shell([
      'mount -t tmpfs none /run',
      ...all.map(host => (host === HOME ? `ip netns attach host-${host} 1` : `ip netns add host-${host}`)),
    ]);
    const line = spawn(
      program,
      all.map(host => `host-${host}`),
      { stdio: ['pipe', 'pipe', 'inherit'] },
    );
    await once(line, 'spawn');
    const answers = createInterface({ input: line.stdout })[Symbol.asyncIterator]();
    const answer = async (): Promise<string> => {
      const { value = 'nothing' } = await answers.next();
      if (!/^(ready|ok|\d+ \d+)$/.test(value)) throw new Error(`the delay line answers ${value}`);
      return value;
    };
    await answer();
    await shell(
      all.flatMap(host =>
        [
          'link set lo up',
          `address add ${addressOf(host)}/32 dev wan`,
          'link set wan txqueuelen 10000 up',
          `route add ${addressOf(0)}/24 dev wan congctl cubic`,
        ].map(words => `ip -n host-${host} ${words}`),
      ),
    );
    return new FarHosts(all, (...words) => {
      line.stdin.write(`${words.join(' ')}\n`);
      return answer();
    });
  }

  /** Sets the distance between each of `these` and each of `those`, in both directions. */
  async apart(these: readonly number[], those: readonly number[], distance: Distance): Promise<void> {
    const { roundTripMs, loss = 0, bottleneck } = distance;
    const [there, back] = bottleneck ? [this.nextShared++, this.nextShared++] : [0, 0];
    if (back >= OUT_OF_HOST) throw new Error('the delay line has no further shared link');
    if (bottleneck) await this.limit([there, back], bottleneck);
    const path = (from: number, to: number, via: number) =>
      this.tell('path', from, to, roundTripMs / 2, 0, loss, OUT_OF_HOST + from, via, INTO_HOST + to);
    for (const one of these) {
      for (const other of those.filter(each => each !== one)) {
        await path(one, other, there);
        await path(other, one, back);
      }
    }
  }

  /** Limits a host's own link, for the hosts to which {@link apart} has given it a distance. */
  limitHost(host: number, bottleneck: Bottleneck): Promise<void> {
    return this.limit([OUT_OF_HOST + host, INTO_HOST + host], bottleneck);
  }

  /** The bytes of the packets that have arrived so far. */
  async carriedBytes(from: readonly number[], to: readonly number[]): Promise<number> {
    let bytes = 0;
    for (const one of from)
      for (const other of to) bytes += Number.parseInt(await this.tell('count', one, other), 10);
    return bytes;
  }

  /** Starts a combined node on each of `hosts`, with the host's number as its id. */
  async startCluster(
    hosts: readonly number[],
    options: Partial<ClusterOptions> = {},
  ): Promise<ClusterProcess> {
    const launch = odradek();
    const workDirectory = join(tmpdir(), `cluster-${++this.clusters}`);
    mkdirSync(workDirectory);
    const cluster = await ClusterProcess.create({
      workDirectory,
      clusterId: Buffer.from(`far-cluster-${this.clusters}`.padEnd(16, '-')).toString('base64url'),
      nodes: hosts.map(id => ({
        id,
        roles: ['broker', 'controller'],
        launch: { ...launch, command: (...args) => onHost(id, launch.command(...args)) },
        host: addressOf(id),
        port: BROKER_PORT,
        controllerPort: BROKER_PORT + 1,
      })),
      ...options,
    });
    await cluster.start();
    return cluster;
  }

  /** Runs an `odradek` command against a cluster, and returns its output. */
  async command(
    host: number,
    cluster: ClusterProcess,
    line: string,
    options?: CommandOptions,
  ): Promise<string> {
    const words = [ODRADEK, ...line.split(' '), '-b', cluster.bootstrap];
    const { file, args } = onHost(host, { file: process.execPath, args: words });
    return (await runCommand(file, args, options)).stdout;
  }

  private async limit(pipes: readonly number[], { mbitPerSecond, queueMs }: Bottleneck): Promise<void> {
    for (const pipe of pipes) await this.tell('pipe', pipe, mbitPerSecond, queueMs);
  }
}

function onHost(host: number, command: ServerCommand): ServerCommand {
  return {
    ...command,
    file: 'nsenter',
    args: [`--net=/run/netns/host-${host}`, command.file, ...command.args],
  };
}
