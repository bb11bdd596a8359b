import type { ChildProcess } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, type TestContext } from 'vitest';
import { temporaryFolder } from '../support/broker-target.ts';
import { fetchKcat } from '../support/client-tools.ts';
import { type CommandOptions, type CommandResult, runCommand, startCommand } from '../support/run-command.ts';

import { type Image, kernelMounts, quoted } from './image.ts';

/** A service of a compose file, with the keys that matter here. */
export interface Service {
  readonly hostname?: string;
  readonly environment?: Readonly<Record<string, string | number | boolean>> | readonly string[];
  /** `published:port`. */
  readonly ports?: readonly string[];
  /** `source:path[:ro]`. The source is the name of a volume, or a path in {@link Machine.folder}. */
  readonly volumes?: readonly string[];
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly user?: string;
  readonly read_only?: boolean;
  readonly healthcheck?: { readonly test: string | readonly string[] };
}

/** Parses all documents of a YAML text. */
export async function parseYaml<T>(text: string): Promise<T[]> {
  const program =
    'import json, sys, yaml; print(json.dumps([each for each in yaml.safe_load_all(sys.stdin) if each]))';
  return JSON.parse((await runCommand('/usr/bin/python3', ['-c', program], { input: text })).stdout);
}

const SUBNET = '10.28.0';
const WAIT_MS = 200_000;

/** Starts a process in a new network namespace, which lasts until that process is ended or this one ends. */
async function holdNetwork(): Promise<ChildProcess> {
  return await new Promise((resolve, reject) => {
    const { child, result } = startCommand(
      'unshare',
      ['--net', 'sh', '-c', 'ip link set lo up && echo up && exec cat'],
      {
        keepInputOpen: true,
        timeoutMs: 600_000,
        onLine: () => resolve(child),
      },
    );
    result.catch(reject);
  });
}

/** One run of a service: the image's entry as process 1, in namespaces for mounts, processes, network and host name. */
export class Container {
  /** Both outputs so far. */
  log = '';
  /** Set when process 1 has ended. */
  exitCode: number | undefined;
  readonly service: Service;
  private readonly image: Image;
  private readonly child: ChildProcess;
  /** The words that run a program with the container's variables, in its working directory. */
  private readonly env: readonly string[];
  private readonly user: string;

  constructor(image: Image, service: Service, network: number, mounts: readonly string[], root: string) {
    this.image = image;
    this.service = service;
    const user = { root: '0:0' }[service.user ?? ''] ?? service.user ?? image.user;
    this.user = user.includes(':') ? user : `${user}:0`;
    const { environment = {} } = service;
    const pairs = (values: object): string[] =>
      Object.entries(values).map(([name, value]) => `${name}=${value}`);
    const variables = [
      ...pairs(image.environment),
      ...(Array.isArray(environment) ? environment : pairs(environment)),
    ];
    this.env = ['/usr/bin/env', '-i', '-C', image.workingDirectory, ...variables];
    const command = service.command ?? (service.entrypoint === undefined ? image.command : []);
    const words = [...this.env, ...(service.entrypoint ?? image.entrypoint), ...command];
    const [uid, gid] = this.user.split(':');
    // Without --pdeathsig, the change of the user would undo --kill-child.
    const asUser = `setpriv --reuid ${uid} --regid ${gid} --clear-groups --pdeathsig keep`;
    const script = [...mounts, `exec chroot ${root} ${asUser} ${words.map(quoted).join(' ')}`];
    const namespaces = ['unshare', '--mount', '--uts', '--pid', '--fork', '--kill-child'];
    const args = ['-t', `${network}`, '-n', ...namespaces, 'bash', '-ec', script.join('\n')];
    this.child = startCommand('nsenter', args, { timeoutMs: 280_000 }).child;
    for (const stream of [this.child.stdout!, this.child.stderr!]) {
      stream.on('data', (chunk: Buffer) => {
        this.log += chunk.toString();
      });
    }
    this.child.on('close', code => {
      this.exitCode = code ?? 137;
    });
  }

  /** The id of process 1, outside of the container. */
  private get pid(): number {
    const pid = Number(readFileSync(`/proc/${this.child.pid}/task/${this.child.pid}/children`, 'utf8'));
    if (!(pid > 0)) throw new Error(`the container does not run:\n${this.log}`);
    return pid;
  }

  /** The variables that the log names as having no effect. */
  get namedVariables(): string[] {
    return [...new Set(this.log.match(/(?<="msg":")[\w-]+(?=:( [\w.-]+:)? has no effect)/g))].sort();
  }

  async logs(pattern: RegExp): Promise<this> {
    await this.until(() => pattern.test(this.log) || this.exitCode !== undefined);
    expect(this.log).toMatch(pattern);
    return this;
  }

  ready(): Promise<this> {
    return this.logs(/"msg":"ready"/);
  }

  async ended(): Promise<number> {
    await this.until(() => this.exitCode !== undefined);
    return this.exitCode!;
  }

  /** Sends SIGTERM to process 1, as `docker stop` does, and returns the exit code. */
  stop(): Promise<number> {
    process.kill(this.pid, 'SIGTERM');
    return this.ended();
  }

  async kill(): Promise<void> {
    this.child.kill('SIGKILL');
    await this.ended();
  }

  /** As `docker exec`. */
  exec(words: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    const [uid, gid] = this.user.split(':');
    const enter = ['-t', `${this.pid}`, '-m', '-u', '-n', '-p', '-r', '-S', uid!, '-G', gid!];
    return runCommand('nsenter', [...enter, ...this.env, ...words], options);
  }

  /** Runs the health check of the service, or else that of the image, until it passes. */
  async healthy(): Promise<void> {
    const { test = ['CMD', ...this.image.healthCheck] } = this.service.healthcheck ?? {};
    const [kind, ...words] = typeof test === 'string' ? ['CMD-SHELL', test] : test;
    const check = kind === 'CMD' ? words : ['/bin/sh', '-c', ...words];
    await this.until(async () => (await this.exec(check, { allowedExitCodes: [1] })).exitCode === 0);
  }

  /** As `docker cp`: the file belongs to root. */
  async copy(path: string, content: string | Buffer, mode: number): Promise<void> {
    await this.until(() => this.hasStarted());
    const target = `/proc/${this.pid}/root${path}`;
    writeFileSync(`${target}.part`, content);
    chmodSync(`${target}.part`, mode);
    renameSync(`${target}.part`, target);
  }

  /** Whether process 1 has entered the container's root directory. */
  private hasStarted(): boolean {
    const pid = readFileSync(`/proc/${this.child.pid}/task/${this.child.pid}/children`, 'utf8').trim();
    return pid !== '' && readlinkSync(`/proc/${pid}/root`) !== '/';
  }

  private async until(condition: () => boolean | Promise<boolean>): Promise<void> {
    const deadlineMs = Date.now() + WAIT_MS;
    while (!(await condition())) {
      if (Date.now() > deadlineMs) throw new Error(`the container took too long:\n${this.log}`);
      await sleep(50);
    }
  }
}

/**
 * Stands in for a machine with a container engine. It is a network namespace with a bridge, and has no way to the real
 * machine's network. Containers find each other by their names, and a published port is at its `localhost`.
 */
export class Machine {
  /** Holds the volumes, the files that containers have written, and the sources of mounts. */
  readonly folder: string;
  readonly containers: Container[] = [];
  private readonly image: Image;
  private readonly networks: ChildProcess[];
  /** The network namespace and the address of each service. */
  private readonly places = new Map<string, { network: number; address: string }>();
  private hosts = '127.0.0.1 localhost\n';

  private constructor(image: Image, folder: string, network: ChildProcess) {
    this.image = image;
    this.folder = folder;
    this.networks = [network];
  }

  /** All that runs on the machine ends with the test. */
  static async create(
    image: Image,
    { onTestFinished }: Pick<TestContext, 'onTestFinished'>,
  ): Promise<Machine> {
    const folder = temporaryFolder('machine');
    const machine = new Machine(image, folder.path, await holdNetwork());
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail')
        console.log(machine.containers.map(({ log }) => log.slice(-2500)).join('\n---\n'));
      await Promise.all(machine.containers.map(each => each.kill()));
      for (const network of machine.networks) network.kill('SIGKILL');
      folder.remove();
    });
    await machine.shell([
      `ip link add hub type bridge; ip address add ${SUBNET}.254/24 dev hub; ip link set hub up`,
      'echo 1 > /proc/sys/net/ipv4/conf/hub/route_localnet',
      "nft 'table ip ports { chain out { type nat hook output priority -100; }; }'",
      "nft 'table ip ports { chain back { type nat hook postrouting priority 100; ip saddr 127.0.0.1 oifname hub masquerade; }; }'",
    ]);
    return machine;
  }

  /** The words that run a program on this machine, outside of the containers. */
  command(file: string, args: readonly string[]): [string, string[]] {
    return ['nsenter', ['-t', `${this.networks[0]!.pid}`, '-n', file, ...args]];
  }

  /** Gives services their addresses, names and published ports, and starts none. */
  async connect(services: Readonly<Record<string, Service>>): Promise<void> {
    for (const [name, { hostname, ports = [] }] of Object.entries(services)) {
      if (this.places.has(name)) continue;
      const network = await holdNetwork();
      const number = this.networks.push(network);
      const address = `${SUBNET}.${number}`;
      this.places.set(name, { network: network.pid!, address });
      this.hosts += `${address} ${hostname ?? `c0ffee${number}`} ${name}\n`;
      await this.shell([
        `ip link add port-${number} type veth peer name eth0 netns ${network.pid}`,
        `ip link set port-${number} master hub up`,
        `nsenter -t ${network.pid} -n sh -ec 'ip address add ${address}/24 dev eth0; ip link set eth0 up'`,
        ...ports
          .map(each => each.split(':'))
          .map(
            ([from, to]) =>
              `nft add rule ip ports out ip daddr 127.0.0.1 tcp dport ${from} dnat to ${address}:${to}`,
          ),
      ]);
    }
  }

  /** Starts a new container for each service. It has the volumes of an earlier one, but not its other files. */
  async up<Name extends string>(services: Readonly<Record<Name, Service>>): Promise<Record<Name, Container>> {
    await this.connect(services);
    const started = Object.entries<Service>(services).map(([name, service]) => [
      name,
      this.start(name, service),
    ]);
    return Object.fromEntries(started);
  }

  /** The folder of a named volume. */
  volume(name: string): string {
    return join(this.folder, 'volumes', name);
  }

  /** Writes files for mounts, which every user can read. */
  write(files: Readonly<Record<string, string | Buffer>>): void {
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.folder, path)), { recursive: true });
      writeFileSync(join(this.folder, path), content);
    }
  }

  /** Runs kcat on this machine. `client` is an address, followed by properties. */
  async kcat(client: string, args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    const [address, ...properties] = client.split(' ');
    const flags = [
      '-b',
      address!,
      ...['broker.address.family=v4', ...properties].flatMap(each => ['-X', each]),
    ];
    return await runCommand(...this.command(await fetchKcat(), [...flags, ...args]), {
      cwd: this.folder,
      ...options,
    });
  }

  async produce(client: string, value: string): Promise<void> {
    await this.kcat(client, ['-P', '-t', 'orders', '-X', 'acks=all'], { input: `${value}\n` });
  }

  async consume(client: string): Promise<string> {
    return (await this.kcat(client, ['-C', '-t', 'orders', '-e', '-q', '-X', 'fetch.wait.max.ms=10'])).stdout;
  }

  /** Fails if a secret is in a log, or in a file that a container has written and that every user can read. */
  async expectHidden(secret: string): Promise<void> {
    for (const { log } of this.containers) expect(log).not.toContain(secret);
    const find = ['containers', 'volumes', '-type', 'f', '-perm', '-o=r', '-size', '-2M'];
    const args = [...find, '-exec', 'grep', '-lF', secret, '{}', '+'];
    mkdirSync(this.volume(''), { recursive: true });
    expect(await runCommand('find', args, { cwd: this.folder, allowedExitCodes: [1] })).toMatchObject({
      stdout: '',
      stderr: '',
    });
  }

  private start(name: string, service: Service): Container {
    const { image } = this;
    const { network, address } = this.places.get(name)!;
    const folder = join(this.folder, 'containers', `${this.containers.length}`);
    const root = join(folder, 'root');
    for (const each of ['root', 'files/etc', 'work', 'usr', 'usr-work'])
      mkdirSync(join(folder, each), { recursive: true });
    writeFileSync(join(folder, 'files/etc/hosts'), this.hosts);
    const volumes = (service.volumes ?? []).map(each => each.split(':'));
    const anonymous = image.volumes.filter(path => !volumes.some(([, target]) => target === path));
    const mounts = [
      `mount -t overlay overlay -o lowerdir=${image.root},upperdir=${folder}/files,workdir=${folder}/work ${root}`,
      `mount -t overlay overlay -o lowerdir=${image.root}/usr:/usr,upperdir=${folder}/usr,workdir=${folder}/usr-work ${root}/usr`,
      ...kernelMounts(root),
      `hostname ${new RegExp(`^${address} (\\S+)`, 'm').exec(this.hosts)![1]}`,
      ...[
        ...anonymous.map((path, index) => [`anonymous-${this.containers.length}-${index}`, path]),
        ...volumes,
      ].flatMap(([source, path, mode]) => this.mountLines(source!, path!, root, mode)),
      ...(service.read_only ? [root, `${root}/usr`].map(path => `mount -o remount,bind,ro ${path}`) : []),
    ];
    const container = new Container(image, service, network, mounts, root);
    this.containers.push(container);
    return container;
  }

  private mountLines(source: string, path: string, root: string, mode = 'rw'): string[] {
    const isNamed = !/^[./]/.test(source);
    const from = isNamed ? this.volume(source) : resolve(this.folder, source);
    if (isNamed && !existsSync(from)) {
      // A new volume gets the owner and the mode that its path has in the image.
      const model = statSync(join(this.image.root, path), { throwIfNoEntry: false });
      mkdirSync(from, { recursive: true });
      chownSync(from, model?.uid ?? 0, model?.gid ?? 0);
      chmodSync(from, model?.mode ?? 0o755);
    }
    const target = root + path;
    const create = statSync(from).isDirectory()
      ? `mkdir -p ${target}`
      : `mkdir -p ${dirname(target)}; touch ${target}`;
    return [create, `mount --bind -o ${mode} ${from} ${target}`];
  }

  private async shell(lines: readonly string[]): Promise<void> {
    await runCommand(...this.command('sh', ['-ec', lines.join('\n')]));
  }
}
