import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The root of the checkout. */
export const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** How long the last output of an ended command may take to arrive. */
const DRAIN_MS = 200;

const LOWEST = '19';

/** Linux may share the cores equally among sessions, whatever the priorities of their processes are. */
function lowerSession(pid) {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, LOWEST);
  } catch {
    // This system does not, or the command has ended.
  }
}

/** Runs the commands of one step, one after the other, and keeps their output. All of them share the step's time limit. */
export class StepCommands {
  output = '';
  #limitMinutes;
  #deadline;
  #env;
  #print;
  #isBackground;
  #child;

  /** `env` is added to the environment of every command. In the background, commands get only idle time. */
  constructor(limitMinutes, env, print, isBackground) {
    this.#print = print;
    this.#isBackground = isBackground;
    this.#limitMinutes = limitMinutes;
    this.#deadline = Date.now() + limitMinutes * 60_000;
    this.#env = { ...process.env, CI: '1', NO_COLOR: '1', FORCE_COLOR: '0', ...env };
  }

  /** Runs a command in a process group of its own and shows its output. Rejects unless it exits with 0 in time. */
  run = (file, args, { cwd = root, env = {} } = {}) =>
    new Promise((resolve, reject) => {
      const fail = reason => reject(new Error(`${[file, ...args].join(' ')}: ${reason}`));
      const stdio = ['ignore', 'pipe', 'pipe'];
      const [program, ...rest] = [...(this.#isBackground ? ['nice', '-n', LOWEST] : []), file, ...args];
      const child = spawn(program, rest, { cwd, env: { ...this.#env, ...env }, stdio, detached: true });
      if (this.#isBackground) lowerSession(child.pid);
      this.#child = child;
      for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', this.show);
      const timer = setTimeout(() => {
        fail(`the step took longer than ${this.#limitMinutes} minutes`);
        this.kill();
      }, this.#deadline - Date.now());
      child.on('error', error => {
        clearTimeout(timer);
        fail(error.message);
      });
      child.on('exit', (code, signal) => {
        clearTimeout(timer);
        // Processes that the command left behind would keep its output open.
        this.kill();
        setTimeout(
          () => (code === 0 ? resolve() : fail(`ended with ${signal ?? `exit code ${code}`}`)),
          DRAIN_MS,
        );
      });
    });

  show = text => {
    this.output += text;
    this.#print(text);
  };

  /** Kills the running command and every process that it has started. */
  kill() {
    if (this.#child?.pid === undefined) return;
    try {
      process.kill(-this.#child.pid, 'SIGKILL');
    } catch (error) {
      if (error.code !== 'ESRCH') throw error;
    }
  }
}
