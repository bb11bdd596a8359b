import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { type ServerCommand, ServerProcess } from './server-process.ts';

/** How one kind of broker is formatted and started from a properties file. */
export interface BrokerLaunch {
  /** For messages: `odradek`, `apache-kafka-4.4.0`. */
  readonly name: string;
  /** Makes an empty data directory ready. Called once for a new directory. `more`: further arguments of the tool. */
  format(configFile: string, clusterId: string, more: readonly string[]): Promise<void>;
  command(configFile: string, workDirectory: string): ServerCommand;
}

/** All that `ClusterProcess` has decided about a node. */
export interface NodePlan {
  /** Holds the config file and the output. Both are named after the launch that the node is created with. */
  readonly workDirectory: string;
  readonly dataDirectory: string;
  readonly host: string;
  readonly port: number;
  readonly controllerPort: number;
  readonly configText: string;
  readonly clusterId: string;
  readonly formatArguments: readonly string[];
  readonly ready: (node: BrokerProcess) => Promise<boolean>;
}

/** The process of one node: a broker, a controller or both. Only `ClusterProcess` creates it. */
export class BrokerProcess extends ServerProcess {
  readonly host: string;
  readonly port: number;
  readonly controllerPort: number;
  readonly dataDirectory: string;
  readonly configFile: string;
  private launch: BrokerLaunch;
  private readonly plan: NodePlan;

  private constructor(launch: BrokerLaunch, plan: NodePlan) {
    super(launch.name, join(plan.workDirectory, `${launch.name}.log`));
    this.launch = launch;
    this.plan = plan;
    this.host = plan.host;
    this.port = plan.port;
    this.controllerPort = plan.controllerPort;
    this.dataDirectory = plan.dataDirectory;
    this.configFile = join(plan.workDirectory, `${launch.name}.properties`);
  }

  /** Writes the config file and formats the directory when it is new; does not start the node. */
  static async create(launch: BrokerLaunch, plan: NodePlan): Promise<BrokerProcess> {
    const node = new BrokerProcess(launch, plan);
    for (const folder of [plan.workDirectory, plan.dataDirectory]) mkdirSync(folder, { recursive: true });
    writeFileSync(node.configFile, plan.configText);
    if (!readdirSync(plan.dataDirectory).includes('meta.properties'))
      await launch.format(node.configFile, plan.clusterId, plan.formatArguments);
    return node;
  }

  get bootstrap(): string {
    return `${this.host}:${this.port}`;
  }

  /** Selects the program for the next starts. The node keeps its config file, its data, its ports and its `logFile`. */
  switchTo(launch: BrokerLaunch): void {
    this.launch = launch;
    this.name = launch.name;
  }

  protected command(): ServerCommand {
    return this.launch.command(this.configFile, this.plan.workDirectory);
  }

  protected isReady(): Promise<boolean> {
    return this.plan.ready(this);
  }

  /**
   * Empties the data directory of an ended process and formats it anew, as after the loss of a disk. In a dynamic quorum
   * that takes `--no-initial-controllers`: the others have the voters.
   */
  async wipe(formatArguments: readonly string[] = []): Promise<void> {
    if (this.running) throw new Error(`${this.name} is running: its disk cannot be wiped`);
    rmSync(this.dataDirectory, { recursive: true, force: true });
    mkdirSync(this.dataDirectory, { recursive: true });
    await this.launch.format(this.configFile, this.plan.clusterId, formatArguments);
  }
}

// Metadata v1, correlation id 1, null client id, no topics: 4 bytes of size and 14 of request.
const METADATA_REQUEST = Buffer.from('0000000e0003000100000001ffff00000000', 'hex');

/** Whether the port answers Metadata with at least one broker. Never rejects. */
export function answersMetadata(port: number, timeoutMs: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(port, '127.0.0.1');
    let received = Buffer.alloc(0);
    const finish = (answer: boolean) => {
      socket.destroy();
      resolve(answer);
    };
    socket.setTimeout(timeoutMs, () => finish(false));
    socket.on('error', () => finish(false));
    socket.on('close', () => finish(false));
    socket.on('connect', () => socket.write(METADATA_REQUEST));
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      if (received.length < 12 || received.length < 4 + received.readInt32BE(0)) return;
      finish(received.readInt32BE(8) > 0);
    });
  });
}
