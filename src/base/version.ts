import { createRequire } from 'node:module';

/** The version of this installation. The package is asked by its name, which also works from other build folders. */
export const VERSION = (createRequire(import.meta.url)('odradek/package.json') as { version: string })
  .version;
