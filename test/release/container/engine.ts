import { cpSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { installSystemPackages } from '../../support/clients/client-tools.ts';
import { fetchCondaProgram } from '../../support/downloads/conda.ts';
import { preparedFolder } from '../../support/downloads/prepared-folder.ts';
import { projectRoot, toolsDirectory } from '../../support/checkout/project.ts';
import {
  type CommandOptions,
  type CommandResult,
  type RunningCommand,
  runCommand,
  startCommand,
} from '../../support/processes/run-command.ts';

export const IMAGE = 'odradek:0.4.0';
/** The commit that the image names in its version. */
export const COMMIT = 'c0ffee00';
/** Debian with kcat. */
export const CLIENT_IMAGE = 'client:1';

const DOCKERFILE = join(projectRoot, 'config/docker/Dockerfile');
const FOLDER = join(toolsDirectory, 'container');
const LONG = { timeoutMs: 1_800_000 };

/** `/run` is a private one of the engine's namespaces. */
const ENVIRONMENT = [
  'CONTAINERS_CONF=/run/containers.conf',
  'CONTAINERS_STORAGE_CONF=/run/storage.conf',
  'DOCKER_CONFIG=/run/docker',
  'DOCKER_HOST=unix:///run/engine.sock',
  // Ryuk and the startup checks would pull images.
  'TESTCONTAINERS_RYUK_DISABLED=true',
  'TESTCONTAINERS_CHECKS_DISABLE=true',
  'TESTCONTAINERS_HOST_OVERRIDE=localhost',
  'TESTCONTAINERS_CONNECTION_MODE=docker_host',
];

/**
 * Podman with Docker's API, in namespaces for the network, mounts and processes that have no route out. Published ports
 * are at the `localhost` of these namespaces. Images stay in `.tools/`, so only one engine can run at a time. It needs root.
 */
export class Engine {
  /** The folder with the images and volumes. */
  readonly storage: string;
  /** The image's Node, for libraries that need a newer one than this project. */
  readonly node: string;
  private readonly base: string;
  private readonly holder: RunningCommand;
  private readonly firstPid: string;

  private constructor(holder: RunningCommand, base: string) {
    this.storage = join(base, 'storage');
    this.node = join(base, 'root/usr/local/bin/node');
    const { pid } = holder.child;
    this.base = base;
    this.holder = holder;
    this.firstPid = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
  }

  /** Starts the engine, and builds the image from the Dockerfile. `BUILD=0` keeps the image of the last run. */
  static async start(): Promise<Engine> {
    await installSystemPackages(
      ...'podman runc netavark aardvark-dns iptables iproute2 kcat python3-yaml'.split(' '),
    );
    const base = await baseFolder();
    const engine = await new Promise<Engine>((resolve, reject) => {
      const unshare = 'unshare --net --mount --pid --fork --kill-child --mount-proc bash'.split(' ');
      const script = [join(projectRoot, 'test/release/container/engine.sh'), join(base, 'storage')];
      const holder = startCommand('env', [...ENVIRONMENT, ...unshare, ...script], {
        timeoutMs: 2 * LONG.timeoutMs,
        keepInputOpen: true,
        onLine: line => line === 'serving' && resolve(new Engine(holder, base)),
      });
      holder.result.catch(reject);
    });
    await engine.addHelperImages();
    if (process.env['BUILD'] !== '0') await engine.buildOdradek();
    return engine;
  }

  async stop(): Promise<void> {
    this.holder.child.stdin!.end();
    await this.holder.result;
  }

  /** Starts a program beside the containers, as a user of the engine would. */
  spawn(words: readonly string[], options: CommandOptions = {}): RunningCommand {
    const enter = ['-t', this.firstPid, '-n', '-m', '-p', 'env', '-C', options.cwd ?? projectRoot];
    return startCommand('nsenter', [...enter, ...ENVIRONMENT, ...words], options);
  }

  /** As {@link spawn}, but only in the engine's network. Signals reach the program itself. */
  spawnInNetwork(words: readonly string[], options: CommandOptions): RunningCommand {
    return startCommand('nsenter', ['-t', this.firstPid, '-n', ...words], options);
  }

  podman(args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    return this.spawn(['podman', ...args], options).result;
  }

  /** Reads a path of Docker's API. That is much cheaper than a `podman` command, so loops that wait use it. */
  async read(path: string): Promise<Buffer> {
    const socketPath = `/proc/${this.firstPid}/root/run/engine.sock`;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get({ socketPath, path, agent: false }, resolve).on('error', reject);
    });
    const body = await buffer(response);
    if (response.statusCode !== 200) throw new Error(`${path}: ${body}`);
    return body;
  }

  async compose(args: readonly string[], options: CommandOptions): Promise<CommandResult> {
    return await this.spawn([await fetchCondaProgram('docker-compose'), ...args], options).result;
  }

  /** Runs the health checks of all containers until `work` ends. Podman leaves that to systemd, which is not here. */
  async withHealthChecks<T>(work: Promise<T>): Promise<T> {
    const ended = Promise.allSettled([work]);
    while (!(await Promise.race([ended, sleep(2000)])))
      await this.spawn(['sh', '-c', 'podman ps -q | xargs -rn1 podman healthcheck run || true']).result;
    return await work;
  }

  /** Builds an image that copies no files from the text of its Dockerfile. */
  async buildFromText(tag: string, text: string): Promise<void> {
    const folder = temporaryFolder('image');
    writeFileSync(join(folder.path, 'Dockerfile'), text);
    await this.build('-t', tag, folder.path).finally(folder.remove);
  }

  private async addHelperImages(): Promise<void> {
    const path = 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
    const load = `podman image exists node:26-slim || tar -cC root . | podman import -c '${path}' - node:26-slim`;
    await this.spawn(['sh', '-c', load], { ...LONG, cwd: this.base }).result;
    await this.buildFromText(
      CLIENT_IMAGE,
      'FROM node:26-slim\nRUN apt-get update && apt-get install -y kcat netcat-openbsd\n',
    );
  }

  private async buildOdradek(): Promise<void> {
    // Newer images without a name are the cache of the build stages.
    await this.podman(['image', 'prune', '--force', '--filter', 'until=24h']);
    const cache = (await runCommand('npm', ['config', 'get', 'cache'])).stdout.trim();
    const args = ['-v', `${cache}:/offline/npm`, '-f', DOCKERFILE, '-t', IMAGE, '-t', 'odradek:8.0.0', '.'];
    args.unshift('--build-arg', `ODRADEK_COMMIT=${COMMIT}`);
    await this.build(...args).catch(async (error: Error) => {
      if (!error.message.includes('ENOTCACHED')) throw error;
      await fillNpmCache();
      await this.build(...args);
    });
  }

  private async build(...args: string[]): Promise<void> {
    // The OCI format has no HEALTHCHECK.
    const flags = 'build --format docker --pull-never --isolation chroot --network host'.split(' ');
    await this.podman([...flags, '-v', `${this.base}/debs:/offline/debs`, ...args], LONG);
  }
}

/** The folder with the results of base-image.sh. It has the Debian packages of the Dockerfile's last stage. */
async function baseFolder(): Promise<string> {
  const script = join(projectRoot, 'test/release/container/base-image.sh');
  const packages = readFileSync(DOCKERFILE, 'utf8')
    .match(/(?<=--no-install-recommends )[\w -]+\w/g)!
    .at(-1)!;
  const fill = async (cwd: string): Promise<void> => {
    await runCommand('bash', [script, ...packages.split(' '), 'kcat'], { ...LONG, cwd });
  };
  const edition = `-${crc32(packages + readFileSync(script, 'utf8'))}`;
  return realpathSync(await preparedFolder(join(FOLDER, 'base'), fill, edition));
}

/** The build takes its packages from npm's cache, which normally has them since the checkout was installed. */
async function fillNpmCache(): Promise<void> {
  const cwd = join(FOLDER, 'packages');
  for (const name of ['package.json', 'package-lock.json']) cpSync(join(projectRoot, name), join(cwd, name));
  await runCommand('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], { ...LONG, cwd });
}
