import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

const require = createRequire(import.meta.url);
// The package's name leads to this file from any build folder.
const manifest = require.resolve('odradek/package.json');

/** The three numbers of the version, which the files of a release have in their names. */
export const RELEASE = (require(manifest) as { version: string }).version;

/** The version of this installation with its commit, such as `0.4.0+1800.g1a2b3c4d`: see bin/build/build-name.mjs. */
export const VERSION = `${RELEASE}+${buildName()}`;

function buildName(): string {
  try {
    return (require(join(dirname(manifest), 'dist', 'build.json')) as { build: string }).build;
  } catch {
    // The sources run without a build.
    return '0.unknown';
  }
}
