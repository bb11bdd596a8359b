import { dirname } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { Ownership } from '../../../common/runtime/administration.ts';
import { type NodeContext, readTextFile } from '../node-context.ts';
import { type Bundle, bundleText, CONFIGURATION_FILE, KEY_DIRECTORY } from '../security/bundle.ts';
import { replaceFiles } from '../security/secured-files.ts';
import type { Installation } from './installation.ts';
import { INSTALLED_BUNDLE } from './layout.ts';

/**
 * Returns the text that each file of `bundle` is to have on this machine. A file that was changed here stays as it is,
 * as long as the bundles do not change it. Throws {@link ToolError} if both have changed it.
 */
export function mergedFiles(
  context: NodeContext,
  bundle: Bundle,
  previous: Bundle | undefined,
): Map<string, string> {
  const conflicts: string[] = [];
  const merged = [...bundle.files].map(([name, text]): [string, string] => {
    const path = `${KEY_DIRECTORY}/${name}`;
    const present =
      context.runtime.disk.statSync(path) === undefined ? undefined : readTextFile(context, path);
    const installed = previous?.files.get(name);
    if (present === undefined || present === text || present === installed) return [name, text];
    if (text !== installed) conflicts.push(path);
    return [name, present];
  });
  if (conflicts.length > 0) {
    throw new ToolError(
      `${conflicts.join(', ')}: changed on this machine, and the bundle has other content, so nothing was changed. To ` +
        "keep your changes, make them in the folder of 'odradek cluster init', and run 'odradek cluster bundle'. " +
        'Then move these files away, and install the bundle',
    );
  }
  return new Map(merged);
}

/** Writes the files that differ, and remembers the bundle. Returns whether the configuration has changed. */
export function placeFiles(installation: Installation, files: ReadonlyMap<string, string>): boolean {
  const { context, account, bundle, previous } = installation;
  context.runtime.disk.makeDirectorySync(KEY_DIRECTORY);
  own(installation, KEY_DIRECTORY, { uid: 0, gid: account.gid, mode: 0o750 });
  const written = [...files].filter(([name, text]) =>
    place(installation, `${KEY_DIRECTORY}/${name}`, text, { uid: 0, gid: account.gid, mode: 0o640 }),
  );
  // The bundle comes last, so that the files of an interrupted run do not count as changed on this machine.
  const isSame =
    previous !== undefined &&
    bundleText({ ...bundle, createdMs: previous.createdMs }) === bundleText(previous);
  if (!isSame) place(installation, INSTALLED_BUNDLE, bundleText(bundle), { uid: 0, gid: 0, mode: 0o600 });
  return written.some(([name]) => name === CONFIGURATION_FILE);
}

/** Gives a file its text and its owner. Returns whether the text has changed. */
export function place(
  installation: Installation,
  path: string,
  content: string,
  ownership: Ownership,
): boolean {
  const { context, admin } = installation;
  const { disk } = context.runtime;
  if (disk.statSync(path) !== undefined && readTextFile(context, path) === content) {
    own(installation, path, ownership);
    return false;
  }
  disk.makeDirectorySync(dirname(path));
  // A running node reads its keys at any moment, so the file has its owner before it has its name.
  replaceFiles(context, [{ path, content, isPrivate: true }], next => admin.setOwnership(next, ownership));
  installation.changed(`wrote ${path}`);
  return true;
}

function own({ admin, changed }: Installation, path: string, wanted: Ownership): void {
  const { uid, gid, mode } = admin.ownershipOf(path)!;
  if (uid === wanted.uid && gid === wanted.gid && mode === wanted.mode) return;
  admin.setOwnership(path, wanted);
  changed(`set the owner and the permissions of ${path}`);
}
