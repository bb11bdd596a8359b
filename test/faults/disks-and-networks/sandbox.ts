import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { rolldown } from 'rolldown';
import { commandOf } from '../../support/traffic/traffic.ts';
import { launchOf, targetName, temporaryFolder } from '../../support/broker-target.ts';
import { buildFranzGo, fetchKcat, installSystemPackages } from '../../support/client-tools.ts';
import { projectRoot } from '../../support/project.ts';
import { runCommand } from '../../support/run-command.ts';
import type { Outcome } from './sandbox-main.ts';
import { SECOND_CLIENTS } from './testbed.ts';

const CASE_MS = 400_000;

/**
 * Runs cases in network, mount and process namespaces of their own. The bridge, the firewall rules, the mounts and the
 * processes of a case exist only there, and the kernel removes them when the case ends, however it ends.
 */
export class Sandbox {
  private readonly folder: string;

  private constructor(folder: string) {
    this.folder = folder;
  }

  /** Fetches and builds all that the cases need: they cannot reach the machine's network. */
  static async prepare(): Promise<Sandbox> {
    await installSystemPackages('libfaketime', 'e2fsprogs', 'bindfs');
    await launchOf(targetName());
    await fetchKcat();
    for (const client of ['franz-go', ...SECOND_CLIENTS] as const) await commandOf(client);
    await buildFranzGo('numbered');
    return Sandbox.prepareNetwork();
  }

  /** As {@link prepare}, for cases without other clients, disks and clocks. */
  static async prepareNetwork(): Promise<Sandbox> {
    await installSystemPackages('iproute2', 'nftables');
    // Inside the project, so that the program finds the project's root and its packages.
    const cache = join(projectRoot, 'node_modules/.cache');
    mkdirSync(cache, { recursive: true });
    const folder = mkdtempSync(join(cache, 'reliability-'));
    const bundle = await rolldown({
      input: join(projectRoot, 'test/faults/disks-and-networks/sandbox-main.ts'),
      platform: 'node',
      external: /^[^./]/,
      logLevel: 'silent',
    });
    await bundle.write({ dir: folder, entryFileNames: 'main.mjs', chunkFileNames: '[name]-[hash].mjs' });
    return new Sandbox(folder);
  }

  /** Runs sandbox-main.ts with `args`. With `KEEP=1` the logs of the nodes stay in the temporary directory. */
  async run(...args: string[]): Promise<Outcome> {
    const work = temporaryFolder('reliability');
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
