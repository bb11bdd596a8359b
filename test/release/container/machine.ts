import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, type TestContext } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { type CommandOptions, type CommandResult, runCommand } from '../../support/processes/run-command.ts';
import { until, untilPasses } from '../../support/runner/until.ts';
import { CLIENT_IMAGE, type Engine, IMAGE } from './engine.ts';

/** A service of a compose file. Without `image` it has Odradek's. */
export interface Service {
  readonly environment?: object;
  readonly ports?: readonly string[];
  /** `source:path[:ro]`. The source is the name of a volume, or a path in {@link Machine.folder}. */
  readonly volumes?: readonly string[];
  readonly [key: string]: unknown;
}

/** Parses all documents of a YAML text. */
export async function parseYaml<T>(text: string): Promise<T[]> {
  const program =
    'import json, sys, yaml; print(json.dumps([each for each in yaml.safe_load_all(sys.stdin) if each]))';
  return JSON.parse((await runCommand('/usr/bin/python3', ['-c', program], { input: text })).stdout);
}

const PROJECT = 'check';
const PATIENCE = { timeout: 200_000, interval: 250 };
/** Each frame of a log begins with four bytes for its stream and four for its length. */
const FRAME_HEADER_BYTES = 8;

interface Inspection {
  readonly State: { Running: boolean };
  readonly GraphDriver: { Data: { UpperDir: string } };
  readonly Mounts: readonly { Name?: string; Source: string }[];
}

export class Container {
  /** Both outputs, as of the last wait. */
  log = '';
  readonly id: string;
  private readonly engine: Engine;

  constructor(engine: Engine, id: string) {
    this.engine = engine;
    this.id = id;
  }

  /** The variables that the log names as having no effect. */
  get namedVariables(): string[] {
    return [...new Set(this.log.match(/(?<="msg":")[\w-]+(?=:( [\w.-]+:)? has no effect)/g))].sort();
  }

  /** Waits until the log matches. Fails if the container ends before. */
  async logs(pattern: RegExp): Promise<this> {
    await until(
      `${pattern} in the log, or the end of the container`,
      async () => {
        const isRunning = (await this.inspect()).State.Running;
        return pattern.test(await this.readLog()) || !isRunning;
      },
      PATIENCE,
    );
    expect(this.log).toMatch(pattern);
    return this;
  }

  ready(): Promise<this> {
    return this.logs(/"msg":"ready"/);
  }

  /** Waits for the exit code. */
  async ended(): Promise<number> {
    const { stdout } = await this.engine.podman(['wait', this.id]);
    await this.readLog();
    return Number(stdout);
  }

  async stop(): Promise<number> {
    await this.engine.podman(['stop', '--time', '100', this.id]);
    return await this.ended();
  }

  async kill(): Promise<void> {
    await this.engine.podman(['kill', this.id]);
    await this.ended();
  }

  exec(words: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    return this.engine.podman(['exec', this.id, ...words], options);
  }

  /** Runs the health check of the service, or else that of the image, until it passes. */
  async healthy(): Promise<void> {
    await untilPasses(() => this.engine.podman(['healthcheck', 'run', this.id]), PATIENCE);
  }

  /** Fails if a secret is in the log, or in a file that the container has written and that every user can read. */
  async expectHidden(secret: string): Promise<void> {
    expect(await this.readLog()).not.toContain(secret);
    const { GraphDriver, Mounts } = await this.inspect();
    const volumes = Mounts.filter(each => each.Name).map(each => each.Source);
    const readable = [GraphDriver.Data.UpperDir, ...volumes, '-type', 'f', '-perm', '-o=r', '-size', '-2M'];
    const args = [...readable, '-exec', 'grep', '-lF', secret, '{}', '+'];
    expect(await runCommand('find', args, { allowedExitCodes: [1] })).toMatchObject({
      stdout: '',
      stderr: '',
    });
  }

  async readLog(): Promise<string> {
    let rest = await this.engine.read(`/containers/${this.id}/logs?stdout=true&stderr=true`);
    this.log = '';
    while (rest.length > 0) {
      const end = FRAME_HEADER_BYTES + rest.readUInt32BE(4);
      this.log += rest.subarray(FRAME_HEADER_BYTES, end);
      rest = rest.subarray(end);
    }
    return this.log;
  }

  private async inspect(): Promise<Inspection> {
    return JSON.parse(String(await this.engine.read(`/containers/${this.id}/json`)));
  }
}

/** A user's machine during one test: a compose project, its files, and kcat. All containers and volumes end with the test. */
export class Machine {
  /** Holds the sources of mounts. */
  readonly folder: string;
  private readonly engine: Engine;

  constructor(engine: Engine, { onTestFinished }: Pick<TestContext, 'onTestFinished'>) {
    const folder = temporaryFolder('machine');
    this.engine = engine;
    this.folder = folder.path;
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') {
        const logs = 'podman ps -aq | xargs -rn1 podman logs --names --tail 15 2>&1 || true';
        console.log((await engine.spawn(['sh', '-c', logs]).result).stdout);
      }
      await engine.podman(['rm', '--all', '--force', '--time', '0']);
      await engine.podman(['volume', 'prune', '--force']);
      folder.remove();
    });
  }

  /** Lets compose create a new container for each of these services. Other services keep running. */
  async up<Name extends string>(
    given: Readonly<Record<Name, Service>>,
    ...flags: string[]
  ): Promise<Record<Name, Container>> {
    const entries = Object.entries<Service>(given);
    const volumes = entries
      .flatMap(([, each]) => each.volumes ?? [])
      .flatMap(each => /^\w[^:]*/.exec(each) ?? []);
    const input = JSON.stringify({
      name: PROJECT,
      services: Object.fromEntries(entries.map(([name, each]) => [name, { image: IMAGE, ...each }])),
      volumes: Object.fromEntries(volumes.map(name => [name, { name }])),
    });
    const args = ['-f', '-', 'up', '--detach', '--force-recreate', '--pull', 'never', ...flags];
    await this.engine.compose(args, { cwd: this.folder, input });
    const containers = entries.map(([name]) => [name, new Container(this.engine, `${PROJECT}-${name}-1`)]);
    return Object.fromEntries(containers);
  }

  /** The folder of a named volume. */
  volume(name: string): string {
    return join(this.engine.storage, 'volumes', name, '_data');
  }

  emptyVolume(name: string): void {
    for (const each of readdirSync(this.volume(name)))
      rmSync(join(this.volume(name), each), { recursive: true });
  }

  /** Writes files for mounts, which every user can read. */
  write(files: Readonly<Record<string, string | Buffer>>): void {
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.folder, path)), { recursive: true });
      writeFileSync(join(this.folder, path), content);
    }
  }

  /** Runs kcat on this machine. `client` is an address, followed by properties. */
  kcat(client: string, args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    const [address, ...properties] = client.split(' ');
    const flags = [
      '-b',
      address!,
      ...['broker.address.family=v4', ...properties].flatMap(each => ['-X', each]),
    ];
    return this.engine.spawn(['kcat', ...flags, ...args], { cwd: this.folder, ...options }).result;
  }

  /** Runs kcat in a container of the project's network. */
  kcatInside(address: string, args: readonly string[], input = ''): Promise<CommandResult> {
    const run = ['run', '--rm', '--interactive', '--network', `${PROJECT}_default`, CLIENT_IMAGE];
    return this.engine.podman([...run, 'kcat', '-b', address, ...args], { input });
  }

  async produce(client: string, value: string): Promise<void> {
    await this.kcat(client, ['-P', '-t', 'orders', '-X', 'acks=all'], { input: `${value}\n` });
  }

  async consume(client: string): Promise<string> {
    return (await this.kcat(client, ['-C', '-t', 'orders', '-e', '-q', '-X', 'fetch.wait.max.ms=10'])).stdout;
  }
}
