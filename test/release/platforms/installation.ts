import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { userEnvironment } from '../../support/checkout/fresh-clone.ts';
import { preparedFolder } from '../../support/downloads/prepared-folder.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runIn, type System, unpack } from './systems.ts';

/** The package on another system. Programs run in its folder, so relative paths suit every system. */
export class Installation {
  readonly folder: string;
  private readonly system: System;
  private programs = 0;

  private constructor(system: System, folder: string) {
    this.system = system;
    this.folder = folder;
  }

  /** Packs this checkout with the addons of all systems, unless `TARBALL` names a package. */
  static async on(system: System): Promise<Installation> {
    const lock = fs.readFileSync(join(projectRoot, 'package-lock.json'));
    const install = async (path: string): Promise<void> => {
      for (const name of ['package.json', 'package-lock.json'])
        fs.copyFileSync(join(projectRoot, name), join(path, name));
      await runIn(
        path,
        'npm',
        'ci',
        '--omit=dev',
        '--ignore-scripts',
        '--no-audit',
        '--prefer-offline',
        ...system.npmFlags,
      );
    };
    const packages = await preparedFolder(
      join(system.folder, 'packages'),
      install,
      createHash('sha256').update(lock).digest('hex'),
    );
    const folder = fs.mkdtempSync(join(packages, 'Zoë (new) '));
    await unpack(process.env['TARBALL'] ?? (await pack(folder)), folder);
    return new Installation(system, folder);
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  /** Starts the system's Node until the end of the test. Its output goes to a file: Wine cannot use Linux's pipes. */
  node(...args: string[]) {
    const path = this.path(`output-${++this.programs}`);
    const stdio = ['a+', 'a', 'a'].map(flags => fs.openSync(path, flags));
    const [file, ...before] = this.system.node;
    const env = { ...userEnvironment(), ...this.system.env, XDG_CACHE_HOME: 'cache' };
    const child = spawn(file!, [...before, ...args], { cwd: this.folder, env, stdio });
    for (const fd of stdio) fs.closeSync(fd);
    const output = (): string => fs.readFileSync(path, 'utf8');
    const ended = once(child, 'exit').then(() => ({ exitCode: child.exitCode, output: output() }));
    const kill = async (): Promise<void> => {
      child.kill('SIGKILL');
      await ended;
    };
    onTestFinished(kill);
    const printed = async (text: RegExp): Promise<void> => {
      await expect
        .poll(() => child.exitCode !== null || text.test(output()), { timeout: 280_000, interval: 500 })
        .toBe(true);
      expect(output()).toMatch(text);
    };
    return { child, ended, kill, printed };
  }

  odradek(...args: string[]) {
    return this.node('bin/odradek.mjs', ...args);
  }
}

async function pack(folder: string): Promise<string> {
  await runIn(projectRoot, process.execPath, 'bin/build/install-codecs.mjs', '--all');
  const { stdout } = await runIn(projectRoot, 'npm', 'pack', '--silent', '--pack-destination', folder);
  return join(folder, stdout.trim());
}
