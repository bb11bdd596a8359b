import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

const require = createRequire(import.meta.url);

/** The folder of this installation. */
export function packageRoot(): string {
  return dirname(require.resolve('odradek/package.json'));
}

/** A module in the folder of this installation. A program that has bundled this code may have no such folder. */
export function optionalFile<T>(path: string): T | undefined {
  try {
    return require(join(packageRoot(), path)) as T;
  } catch {
    return undefined;
  }
}

/** The module `name`, which must be there. For packages without usable types, and those that are loaded when needed. */
export function requiredModule<T>(name: string): T {
  return require(name) as T;
}
