import { formatConfigMessage } from '../../../common/config/config-message.ts';
import { isSystemError } from '../../../common/runtime/system-error.ts';
import { namedFilesOf } from '../bundle/named-files.ts';
import { relationOf } from '../bundle/revisions.ts';
import { inspectFile } from '../check/inspect-file.ts';
import { configInput } from '../configuration-files.ts';
import { hiddenAbove, installedPath } from '../layout.ts';
import type { Installation } from './installation.ts';
import type { Finding } from './machine-checks.ts';
import { leftFiles } from './placed-files.ts';

/** A bundle must not undo one that another administrator has installed. */
export function checkHistory(installation: Installation): Finding[] {
  const { bundle, previous } = installation;
  if (previous === undefined) return [];
  const relation = relationOf(bundle, previous);
  if (relation === 'older' || relation === 'diverged') {
    const cause =
      relation === 'older'
        ? 'this bundle is older than the installed one'
        : 'this bundle is from an older copy of the folder, which lacks a change that is installed here';
    const message = `${cause}. Get the folder from which the installed bundle was made, make your change there, and run 'odradek cluster bundle'`;
    return [{ check: 'history', message }];
  }
  return leftFiles(installation).map(name => ({
    check: 'history',
    isWarning: true,
    message: `${installedPath(name)} is no longer in the bundle. Remove it when the node has restarted without it`,
  }));
}

/** Runs `odradek config check` with the rights of the service, and opens each file that the configuration names. */
export function checkConfiguration({
  context,
  admin,
  account,
  config,
  configuration,
}: Installation): Promise<Finding[]> {
  const input = configInput(context, configuration, []);
  const whyUnreadable = (path: string): string | undefined => {
    try {
      context.runtime.disk.readFileSync(path);
      const hidden = hiddenAbove(admin.realPath(path));
      return hidden && `the service cannot see ${hidden}`;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      return (error as Error).message;
    }
  };
  return admin.as(account, async () => {
    const unreadable = namedFilesOf(input.file!).flatMap(({ key, path }) => {
      const reason = whyUnreadable(config.absolutePath(path));
      if (reason === undefined) return [];
      return `${key}: the user ${account.name} cannot read ${path} (${reason}). Provide the file, or let the bundle carry it from the folder`;
    });
    const { problems } = await inspectFile(context, input);
    return [...unreadable, ...problems.map(formatConfigMessage)].map(
      (message): Finding => ({ check: 'config', message }),
    );
  });
}
