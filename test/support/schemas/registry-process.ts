import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../checkout/project.ts';
import { type ServerCommand, ServerProcess } from '../processes/server-process.ts';
import { buildProgram } from '../checkout/built-program.ts';

/**
 * `odradek registry` in a process of its own, at a free port. `start` returns when it listens. `root` is the
 * folder of the built checkout that runs.
 */
export class RegistryProcess extends ServerProcess {
  /** Each start has another. */
  url = '';
  private readonly args: readonly string[];
  private readonly root: string;
  private starts = 0;

  constructor(logFile: string, args: readonly string[], root = projectRoot) {
    super('odradek registry', logFile);
    this.args = args;
    this.root = root;
    if (root === projectRoot) buildProgram();
  }

  protected command(): ServerCommand {
    this.starts++;
    const program = join(this.root, 'dist/programs/tools/odradek.js');
    return { file: process.execPath, args: [program, 'registry', '--port', '0', ...this.args] };
  }

  protected async isReady(): Promise<boolean> {
    const urls = readFileSync(this.logFile, 'utf8').match(/(?<=The registry is at )\S+(?=\n)/g);
    this.url = urls?.[this.starts - 1] ?? this.url;
    return urls?.length === this.starts;
  }
}
