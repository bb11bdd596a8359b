import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { projectRoot } from './project.ts';

let isBuilt = false;

/**
 * Builds dist/ if it is older than the sources. `npm test` does not build, because most tests load only the sources. A build
 * blocks for seconds, so call this before the test starts anything, usually at the top of its file.
 */
export function buildProgram(): void {
  if (isBuilt) return;
  execFileSync(process.execPath, [join(projectRoot, 'bin/build/ensure-built.mjs')], {
    stdio: ['ignore', 2, 2],
  });
  isBuilt = true;
}

/** The path of a file in dist/, after {@link buildProgram}. */
export function builtFile(path: string): string {
  buildProgram();
  return join(projectRoot, 'dist', path);
}

/** As {@link builtFile}, for an `import`. */
export function builtUrl(path: string): URL {
  return pathToFileURL(builtFile(path));
}
