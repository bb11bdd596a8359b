/** Why a step needs root. */
export const INSTALLS = 'installs Debian packages';
export const MOUNTS = 'mounts file systems';
export const BOOTS = `${INSTALLS}, and boots machines in namespaces`;

/**
 * The part of a step that runs `*.check.ts` files.
 *
 * @param {import('./steps.mjs').Checks} selection
 * @param {import('./steps.mjs').Step['run']} [afterwards]
 */
export function checks(selection, afterwards) {
  const { paths, without = [], env = {} } = selection;
  const excluded = without.flatMap(path => ['--exclude', path.endsWith('/') ? `${path}**` : path]);
  const args = ['run', 'check', '--', ...paths, ...excluded];
  return {
    checks: selection,
    run: async (run, seed, flags = []) => {
      await run('npm', [...args, ...flags], { env });
      await afterwards?.(run, seed);
    },
  };
}

/** The arguments of `npx` for the tests that need only Node. */
export const VITEST = ['--no-install', 'vitest', 'run', '--config', 'test/vitest.config.ts'];
