import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '../support/broker-target.ts';
import { installSystemPackages } from '../support/client-tools.ts';
import { projectRoot } from '../support/project.ts';
import { runCommand } from '../support/run-command.ts';

export const quoted = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;

/** Shell lines that give the root directory at `root` its `/proc` and a few devices. */
export function kernelMounts(root: string): string[] {
  const devices = ['null', 'zero', 'random', 'urandom'].map(
    name => `mount --bind /dev/${name} ${root}/dev/${name}`,
  );
  return [`mount -t proc proc ${root}/proc`, ...devices];
}

/**
 * The files and settings of the image, made without a container engine from the last stage of the Dockerfile. Three
 * things have a stand-in:
 *
 * - the base image is this machine's `/usr`, with its Node, below a small `/etc`;
 * - `apt-get install` installs on this machine;
 * - the build stage is the checkout's `bin/` and `dist/`, with the packages that are not for development.
 */
export class Image {
  /** The image's files. Its `usr/` has only the additions to this machine's. */
  readonly root: string;
  readonly environment: Record<string, string> = {
    PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  };
  readonly volumes: string[] = [];
  user = '0:0';
  workingDirectory = '/';
  entrypoint: string[] = [];
  command: string[] = [];
  healthCheck: string[] = [];
  private readonly folder = temporaryFolder('image');

  private constructor() {
    this.root = join(this.folder.path, 'root');
  }

  static async build(): Promise<Image> {
    await installSystemPackages('iproute2', 'nftables', 'python3-yaml');
    const image = new Image();
    image.layBase();
    const lines = readFileSync(join(projectRoot, 'config/docker/Dockerfile'), 'utf8')
      .replaceAll('\\\n', '')
      .split('\n')
      .filter(line => /^[A-Z]/.test(line));
    for (const line of lines.slice(lines.findLastIndex(each => each.startsWith('FROM ')) + 1)) {
      const [, instruction, text] = /^(\w+) +(.*)$/.exec(line)!;
      await image.follow(instruction!, text!);
    }
    return image;
  }

  remove(): void {
    this.folder.remove();
  }

  private layBase(): void {
    const at = (path: string): string => join(this.root, path);
    for (const path of ['usr', 'etc', 'dev', 'proc', 'tmp', 'opt', 'mnt', 'var/lib', 'root', 'home/node'])
      mkdirSync(at(path), { recursive: true });
    chmodSync(at('tmp'), 0o1777);
    for (const name of ['bin', 'sbin', 'lib', 'lib64']) symlinkSync(`usr/${name}`, at(name));
    for (const name of ['null', 'zero', 'random', 'urandom']) writeFileSync(at(`dev/${name}`), '');
    cpSync('/etc/ld.so.cache', at('etc/ld.so.cache'));
    writeFileSync(
      at('etc/passwd'),
      `root:x:0:0::/root:/bin/bash\nnode:x:1000:1000::${join('/home', 'node')}:/bin/bash\n`,
    );
    writeFileSync(at('etc/group'), 'root:x:0:\nnode:x:1000:\n');
    writeFileSync(at('etc/hosts'), '127.0.0.1 localhost\n');
    writeFileSync(at('etc/nsswitch.conf'), 'hosts: files\n');
    chownSync(at('home/node'), 1000, 1000);
    if (!process.execPath.startsWith('/usr/bin/')) cpSync(process.execPath, at('usr/local/bin/node'));
  }

  private async follow(instruction: string, text: string): Promise<void> {
    const words = text.split(/ +/);
    if (instruction === 'RUN') await this.run(text);
    else if (instruction === 'COPY' && words[0] === '--from=build') this.copyBuild(words[2]!);
    else if (instruction === 'COPY')
      cpSync(join(projectRoot, words[0]!), join(this.root, words[1]!), { recursive: true });
    else if (instruction === 'ENV')
      Object.assign(this.environment, Object.fromEntries(words.map(each => each.split('='))));
    else if (instruction === 'USER') this.user = text;
    else if (instruction === 'WORKDIR') this.workingDirectory = text;
    else if (instruction === 'VOLUME') this.volumes.push(...words);
    else if (instruction === 'ENTRYPOINT') this.entrypoint = JSON.parse(text);
    else if (instruction === 'CMD') this.command = JSON.parse(text);
    else if (instruction === 'HEALTHCHECK') this.healthCheck = JSON.parse(text.slice(text.indexOf('[')));
    else if (instruction !== 'EXPOSE') throw new Error(`the check cannot follow ${instruction}`);
  }

  private copyBuild(target: string): void {
    const { packages } = JSON.parse(readFileSync(join(projectRoot, 'package-lock.json'), 'utf8'));
    const needed = Object.keys(packages).filter(path => path !== '' && !packages[path].dev);
    for (const path of ['package.json', 'bin', 'dist', ...needed]) {
      if (!existsSync(join(projectRoot, path))) continue;
      mkdirSync(dirname(join(this.root, target, path)), { recursive: true });
      const filter = (file: string): boolean => !/\.cache(\.\d+)?$/.test(file);
      cpSync(join(projectRoot, path), join(this.root, target, path), { recursive: true, filter });
    }
  }

  private async run(text: string): Promise<void> {
    const [, packages] = /^apt-get update && apt-get install (?:-\S+ )*([\w -]+?) &&/.exec(text) ?? [];
    if (packages !== undefined) {
      await installSystemPackages(...packages.split(' '));
      cpSync('/etc/alternatives', join(this.root, 'etc/alternatives'), {
        recursive: true,
        verbatimSymlinks: true,
      });
      return;
    }
    const { root } = this;
    const work = join(this.folder.path, 'work');
    mkdirSync(work, { recursive: true });
    const variables = Object.entries(this.environment).map(([name, value]) => quoted(`${name}=${value}`));
    const script = [
      `mount -t overlay overlay -o lowerdir=/usr,upperdir=${root}/usr,workdir=${work} ${root}/usr`,
      ...kernelMounts(root),
      'ip link set lo up',
      `exec chroot --userspec=${this.user} ${root} env -i -C ${this.workingDirectory} ${variables.join(' ')} sh -c ${quoted(text)}`,
    ];
    await runCommand('unshare', [
      '--mount',
      '--net',
      '--pid',
      '--fork',
      '--kill-child',
      'sh',
      '-ec',
      script.join('\n'),
    ]);
  }
}
