import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { rolldown } from 'rolldown';
import { temporaryFolder } from '../processes/broker-target.ts';
import { installSystemPackages } from '../clients/client-tools.ts';
import { projectRoot } from '../checkout/project.ts';
import { runCommand } from '../processes/run-command.ts';

const CASE_MS = 400_000;

/**
 * Runs a program in network, mount and process namespaces of its own. The devices, the firewall rules, the mounts and the
 * processes of a run exist only there, and the kernel removes them when the run ends, however it ends. The program cannot
 * reach the machine's network, so fetch all that it needs before.
 */
export class Sandbox<Result> {
  private readonly folder: string;

  private constructor(folder: string) {
    this.folder = folder;
  }

  /** `main` is the path, from the project's root, of a program that calls `serveSandbox`. */
  static async of<Result>(main: string): Promise<Sandbox<Result>> {
    await installSystemPackages('iproute2', 'nftables');
    // Inside the project, so that the program finds the project's root and its packages.
    const cache = join(projectRoot, '.sandboxes');
    mkdirSync(cache, { recursive: true });
    const folder = mkdtempSync(join(cache, 'program-'));
    const bundle = await rolldown({
      input: join(projectRoot, main),
      platform: 'node',
      external: /^[^./]/,
      logLevel: 'silent',
    });
    await bundle.write({ dir: folder, entryFileNames: 'main.mjs', chunkFileNames: '[name]-[hash].mjs' });
    return new Sandbox(folder);
  }

  /** Runs the program with `args`. With `KEEP=1` the logs of the nodes stay in the temporary directory. */
  async run(...args: string[]): Promise<Result> {
    const work = temporaryFolder('sandbox');
    const namespaces = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
    try {
      const { stdout } = await runCommand(
        'unshare',
        [...namespaces, process.execPath, join(this.folder, 'main.mjs'), ...args],
        { env: { ...process.env, TMPDIR: work.path }, timeoutMs: CASE_MS, keepInputOpen: true },
      );
      return JSON.parse(stdout);
    } finally {
      work.remove();
    }
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
