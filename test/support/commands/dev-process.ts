import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { projectRoot } from '../checkout/project.ts';
import { type CommandOptions, startCommand } from '../processes/run-command.ts';
import { buildProgram } from '../checkout/built-program.ts';

buildProgram();

export const ODRADEK = join(projectRoot, 'bin/odradek.mjs');

/** A program that starts its arguments with its own streams, and waits: a test runner with a fixture. */
export const PARENT = [
  process.execPath,
  '--eval',
  `require('node:child_process').spawn(process.argv[1], process.argv.slice(2), { stdio: 'inherit' })`,
  '--',
];

/** Starts a program that runs `odradek dev`, with a temporary directory of its own. Any exit code is a result. */
export function startWithDev([file, ...args]: readonly string[], options: CommandOptions = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-dev-'));
  const lines: string[] = [];
  const { child, result } = startCommand(file!, args, {
    ...options,
    env: { ...process.env, ...options.env, TMPDIR: directory },
    allowedExitCodes: Array.from({ length: 256 }, (_, code) => code),
    onLine: line => lines.push(line),
  });
  onTestFinished(() => {
    child.kill('SIGKILL');
    rmSync(directory, { recursive: true, force: true });
  });
  const clusters = (): string[] => readdirSync(directory).filter(name => name.startsWith('odradek-cluster-'));
  return {
    child,
    /** Resolves when every process that shares the program's output has ended. */
    result,
    /** The directories of the clusters that exist. */
    clusters,
    async firstLine(): Promise<string> {
      await expect.poll(() => lines.length).toBeGreaterThan(0);
      return lines[0]!;
    },
    async expectNothingLeft(): Promise<void> {
      await result;
      await expect.poll(clusters).toEqual([]);
    },
  };
}
