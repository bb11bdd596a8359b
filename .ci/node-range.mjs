/* The step for the oldest and the newest Node that the package supports. All other steps run on the Node that it ships. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { fetchNode } from '../bin/build/release-parts.mjs';
import { root } from './command.mjs';

/** @param {import('./steps.mjs').Run} run */
export async function testOnNodeRange(run) {
  const { engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const [oldest] = /\d+\.\d+\.\d+/.exec(engines.node);
  // The newest version is not pinned: the step exists to meet new ones.
  const view = ['view', `node-linux-${process.arch}@latest`, 'version'];
  const newest = execFileSync('npm', view, { encoding: 'utf8', timeout: 120_000 }).trim();
  for (const version of [oldest, newest]) {
    const env = { PATH: dirname(fetchNode(version, process.arch).binary) + delimiter + process.env.PATH };
    await run('node', ['--version'], { env });
    await run('npm', ['test'], { env });
    // `npm run check` would take the pinned Node.
    const check = [
      'vitest',
      'run',
      '--config',
      'test/checks.config.ts',
      'test/interop/clients/kcat.check.ts',
    ];
    await run('npx', ['--no-install', ...check], { env });
  }
}
