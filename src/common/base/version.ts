import { createRequire } from 'node:module';

/** The version of this installation. package.json is resolved by package name, which works from any build folder. */
export const VERSION = (createRequire(import.meta.url)('odradek/package.json') as { version: string })
  .version;
