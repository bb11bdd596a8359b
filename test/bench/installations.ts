import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import type { BrokerLaunch } from '../support/processes/broker-process.ts';
import { freshClone } from '../support/checkout/fresh-clone.ts';
import { odradek } from '../support/processes/odradek-process.ts';
import { preparedFolder } from '../support/downloads/prepared-folder.ts';
import { projectRoot } from '../support/checkout/project.ts';
import { releaseWithCodecs } from '../support/checkout/released-odradek.ts';
import { runCommand } from '../support/processes/run-command.ts';

/** The ways to get Odradek, as the tables name them. */
export const INSTALLATIONS = {
  tarball: 'the installed tarball',
  executable: 'the executable',
  clone: 'a fresh clone',
  checkout: 'a checkout with compiled codecs',
} as const;

export type Installation = keyof typeof INSTALLATIONS;

/** Outside the project, so that an installation cannot load the project's packages. */
const FOLDER = join(homedir(), '.cache', 'odradek-bench');
const SOURCES = ['src', 'bin', 'config', 'package.json', 'package-lock.json', 'tsconfig.json'];

const run = (cwd: string, file: string, ...args: string[]) =>
  runCommand(file, args, { cwd, timeoutMs: 900_000 });

const fileIn = (folder: string, pattern: RegExp): string =>
  join(folder, readdirSync(folder).find(name => pattern.test(name))!);

const INSTALLERS = {
  async tarball(folder: string) {
    await run(projectRoot, 'npm', 'pack', '--pack-destination', folder);
    await run(folder, 'npm', 'install', '--prefix', folder, '--no-audit', fileIn(folder, /\.tgz$/));
  },
  async executable(folder: string) {
    await run(projectRoot, process.execPath, 'bin/build/release.mjs', folder, '--host');
  },
  async clone(folder: string) {
    await freshClone(folder);
    await run(folder, process.execPath, 'bin/build/ensure-built.mjs');
  },
};

async function hashOfSources(): Promise<string> {
  const { stdout } = await run(projectRoot, 'git', 'ls-files', '-co', '--exclude-standard', ...SOURCES);
  const hash = createHash('sha256');
  for (const name of stdout.trim().split('\n').sort()) {
    const path = join(projectRoot, name);
    if (existsSync(path)) hash.update(name).update(readFileSync(path));
  }
  return hash.digest('hex');
}

/** Installs the project's files as a user would. The installation is kept until one of them changes. */
export async function installed(kind: Installation): Promise<BrokerLaunch> {
  if (kind === 'checkout') return odradek(projectRoot);
  const folder = await preparedFolder(join(FOLDER, kind), INSTALLERS[kind], await hashOfSources());
  if (kind === 'clone') return odradek(folder);
  if (kind === 'tarball') return odradek(join(folder, 'node_modules/odradek'));
  const file = fileIn(folder, new RegExp(`-linux-${process.arch}$`));
  return { ...odradek(projectRoot), command: config => ({ file, args: ['server', 'start', config] }) };
}

/** An earlier release for a comparison. It has its addon, as every installation does. */
export async function installedRelease(commit: string): Promise<BrokerLaunch> {
  return odradek(await releaseWithCodecs(commit, FOLDER), `odradek-${commit}`);
}
