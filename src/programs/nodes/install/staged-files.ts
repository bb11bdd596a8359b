import { basename } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import { parsePropertiesFile } from '../../../common/config/properties/properties-file.ts';
import type { Account, Administration } from '../../../common/runtime/administration.ts';
import type { Bundle } from '../bundle/bundle.ts';
import { movedValues } from '../bundle/named-files.ts';
import { CONFIGURATION_FILE, CONFIGURATION_PATH, installedPath, KEY_DIRECTORY } from '../layout.ts';
import type { NodeContext } from '../node-context.ts';
import { withValues } from '../security/secured-configuration.ts';
import { replaceFiles } from '../security/secured-files.ts';
import { succeed } from './installation.ts';

/** /run is in memory, so a killed command leaves no key on a disk. */
const TEMPLATE = '/run/odradek-install.XXXXXX';

/**
 * A running node reads its keys at any moment, so new files are tried elsewhere first. `work` gets the path of a
 * configuration that names temporary copies of `files`, and a context whose messages name their final paths.
 */
export async function withStagedFiles<T>(
  { context, admin, account }: { context: NodeContext; admin: Administration; account: Account },
  files: Bundle['files'],
  work: (context: NodeContext, configuration: string) => Promise<T>,
): Promise<T> {
  const folder = await succeed(admin, 'mktemp', '--directory', TEMPLATE);
  const shown = (message: string): string => message.replaceAll(folder, KEY_DIRECTORY);
  try {
    const bytes = files.get(CONFIGURATION_FILE)!;
    const file = parsePropertiesFile(CONFIGURATION_PATH, bytes);
    const moved = movedValues(file, ({ path }) => {
      const name = basename(path);
      return files.has(name) && installedPath(name) === path ? `${folder}/${name}` : path;
    });
    const staged = new Map(files).set(
      CONFIGURATION_FILE,
      Buffer.from(withValues(bytes.toString(), file, moved)),
    );
    admin.setOwnership(folder, { uid: 0, gid: account.gid, mode: 0o750 });
    replaceFiles(
      context,
      Array.from(staged, ([name, content]) => ({ path: `${folder}/${name}`, content, isPrivate: true })),
      path => admin.setOwnership(path, { uid: 0, gid: account.gid, mode: 0o640 }),
    );
    return await work(
      { ...context, complain: line => context.complain(shown(line)) },
      `${folder}/${CONFIGURATION_FILE}`,
    );
  } catch (error) {
    throw error instanceof ToolError ? new ToolError(shown(error.message)) : error;
  } finally {
    await admin.run('rm', ['--recursive', folder]);
  }
}
